/** The options of groups, barriers and ephemerals, and what they do when a write is refused. */
import { getEventListeners } from 'node:events'
import test from 'ava'
import { op } from '../../../../lib/app/api/op.js'
import { codeOf } from '../../../../lib/core/base/kind.js'
import { Barrier } from '../../../../lib/recipes/groups/barrier.js'
import { DoubleBarrier } from '../../../../lib/recipes/groups/double-barrier.js'
import { GroupMembership } from '../../../../lib/recipes/groups/group-membership.js'
import { PersistentEphemeral } from '../../../../lib/recipes/groups/persistent-ephemeral.js'
import { Rendezvous } from '../../../../lib/recipes/groups/rendezvous.js'
import { WaitingMembers } from '../../../../lib/recipes/groups/waiting-members.js'
import { SimpleLock } from '../../../../lib/recipes/locks/simple-lock.js'
import { oneVoter } from '../one-voter.js'
import { ScriptedSession, outcomeOf, tick } from '../scripted-session.js'
import { namesIn, watchesOf } from '../support.js'
import { warningsLike } from '../../../support.js'
import { Queue } from '../../../../lib/recipes/queue/queue.js'

const READ_ONLY = [{ scheme: 'world', id: 'anyone', perms: 1 }]

test('`join` waits for a name, until an abort or a close, and never for a persistent znode', async (t) => {
  const { world, zk } = await oneVoter(t)
  const [group, ending] = [new GroupMembership(zk, '/g'), new AbortController()]
  const options = { name: 'a', signal: ending.signal }
  const first = await group.join(1, options)
  await zk.create('/g/fixed')
  await t.throwsAsync(group.join(2, { name: 'fixed' }), { code: 'NODE_EXISTS' })
  await Promise.all([
    group.join(2, options),
    world.advance(50).then(() => first[Symbol.asyncDispose]()),
  ])
  t.deepEqual(
    [group.members.get('a')?.metadata, getEventListeners(ending.signal, 'abort')],
    [2, []],
  )
  const [aborted, closed] = [
    group.join(3, options),
    group.join(4, { ...options, signal: undefined }),
  ]
  await world.advance(50)
  ending.abort('stop')
  t.is(await outcomeOf(aborted), 'stop')
  await group[Symbol.asyncDispose]()
  await t.throwsAsync(closed, { code: 'SESSION_CLOSED', message: 'the group is closed' })
})

test('`join` warns when it has waited a minute for a name, and goes on waiting', async (t) => {
  const { world, zk } = await oneVoter(t)
  const warnings = warningsLike(t, /waited a minute for the name \/slow\/a/)
  const group = new GroupMembership(zk, '/slow')
  const first = await group.join(1, { name: 'a' })
  const joining = group.join(2, { name: 'a' })
  await world.advance(59_000)
  t.deepEqual(await warnings(), [])
  await world.advance(2000)
  t.is((await warnings()).length, 1)
  await first[Symbol.asyncDispose]()
  await joining
})

test('a group at the root lists its members by age, and a removed listener hears nothing', async (t) => {
  const { zk } = await oneVoter(t)
  const group = new GroupMembership(zk, '/')
  const events: unknown[] = []
  const removed = (): void => void events.push('removed')
  for (const name of ['join', 'end'] as const) group.on(name, removed).off(name, removed)
  group.on('end', (error) => events.push(codeOf(error)))
  for (const name of ['b', 'c', 'a']) await group.join(1, { name })
  t.deepEqual([...(await new GroupMembership(zk, '/').ready()).members.keys()], ['b', 'c', 'a'])
  await zk.close()
  t.deepEqual(events, ['SESSION_CLOSED'])
})

test('a member that rejoins waits for a chosen name, replaces a generated one, and leaves at `close`', async (t) => {
  const { world, zk, other } = await oneVoter(t)
  const group = new GroupMembership(zk, '/g')
  const paths = [(await group.join(1, { name: 'a' })).path, (await group.join(2)).path]
  const renewed: string[] = []
  group.on('resume', (_, membership) => membership && renewed.push(membership.name))
  await other.exists('/g/a', {
    watch: () => void other.multi(paths.map((path) => op.create(path))),
  })
  await world.expire(zk)
  await world.advance(200)
  t.deepEqual(renewed, ['member-0000000004'])
  await other.multi(paths.map((path) => op.delete(path)))
  await world.until(() => renewed[1] === 'a')
  group.close()
  await world.until(() => namesIn(other, '/g').length === 0)
})

test('a join replaces a lost membership only if the program has looked at the loss', async (t) => {
  const { world, other } = await oneVoter(t)
  const groups = ['/lost', '/held', '/unaware'].map((path) => new GroupMembership(other, path))
  const [lost, held, unaware] = await Promise.all(groups.map((group) => group.join(1)))
  t.deepEqual([lost!.lost.aborted, unaware!.held], [false, true])
  await world.expire(other)
  await world.advance(200)
  t.false(held!.held)
  for (const group of groups) await group.join(1)
  t.deepEqual(
    groups.map(({ members }) => members.size),
    [1, 1, 2],
  )
})

test.serial('a refused rejoin or create gets a warning if nobody else learns of it', async (t) => {
  const warnings = warningsLike(t, /\/barred\//)
  const { world, zk } = await oneVoter(t)
  await new GroupMembership(zk, '/barred').join(1, { name: 'member' })
  await zk.setACL('/barred', READ_ONLY)
  const [unheard, awaited, heard, closed] = ['a', 'b', 'c', 'd'].map(
    (name) => new PersistentEphemeral(zk, `/barred/${name}`, ''),
  )
  heard!.on('failed', () => undefined)
  await closed!.on('failed', () => t.fail())[Symbol.asyncDispose]()
  t.is(await outcomeOf(awaited!.ready()), 'NO_AUTH')
  await t.throwsAsync(closed!.ready(), { code: 'SESSION_CLOSED', message: /barred\/d was closed$/ })
  await world.expire(zk)
  await world.advance(200)
  t.deepEqual([await outcomeOf(unheard!.ready()), unheard!.session?.state], ['NO_AUTH', 'closed'])
  t.deepEqual(
    (await warnings()).map((text) => text.split(':')[0]),
    [
      'the PersistentEphemeral /barred/a has ended',
      'this process has not become a member again, at /barred/member',
    ],
  )
})

test('a persistent ephemeral has its own timeout and its latest data, and resumes only after an expiry', async (t) => {
  const { world, zk } = await oneVoter(t)
  const [znode, events] = [
    new PersistentEphemeral(zk, '/p', 'a', { sessionTimeout: 7000 }),
    [] as string[],
  ]
  for (const name of ['created', 'resume'] as const) znode.on(name, () => events.push(name))
  await znode.update('b')
  await znode.ready()
  t.deepEqual([znode.session?.timeout, (await zk.getData('/p')).stat.version], [7000, 0])
  await Promise.all([znode.session!.delete('/p'), znode.update('c')])
  await znode.update('d')
  await znode.ready()
  t.is((await zk.getData('/p')).data.toString(), 'd')
  await world.expire(znode.session!)
  await znode.ready()
  t.deepEqual(events, ['created', 'created', 'created', 'resume'])
  await zk.setACL('/p', READ_ONLY)
  t.is(await outcomeOf(znode.update('e')), 'NO_AUTH')
  await znode.close()
})

test('barriers, offers and joins pass on the refusal of an ACL', async (t) => {
  const { zk } = await oneVoter(t)
  await new Barrier(zk, '/a/closed').close({ ephemeral: true })
  await zk.setACL('/a', [{ ...READ_ONLY[0]!, perms: 1 + 4 + 16 }])
  for (const method of ['open', 'close'] as const)
    t.is(await outcomeOf(new Barrier(zk, '/a/closed')[method]()), 'NO_AUTH')
  await zk.setACL('/a', READ_ONLY)
  await zk.createPath('/d/ready', '[]')
  await zk.setACL('/d/ready', READ_ONLY)
  const calls = [
    new Barrier(zk, '/a/b').close(),
    new Rendezvous(zk, '/a/b').offer('x'),
    new GroupMembership(zk, '/a').join(1),
    new DoubleBarrier(zk, '/d', 1).enter(),
    new SimpleLock(zk, '/a/b').acquire(),
  ]
  for (const code of await Promise.all(calls.map(outcomeOf))) t.is(code, 'NO_AUTH')
})

test('only an ephemeral offer or barrier belongs to its session, and a second close changes nothing', async (t) => {
  const { zk } = await oneVoter(t)
  for (const ephemeral of [true, false]) {
    const [rendezvous, barrier] = [
      new Rendezvous(zk, `/r-${ephemeral}`),
      new Barrier(zk, `/b-${ephemeral}`),
    ]
    await Promise.all([
      rendezvous.offer('x', { ephemeral }),
      barrier.open(),
      barrier.close({ ephemeral }),
    ])
    const stat = zk.existsSync(barrier.path)
    await barrier.close({ ephemeral })
    t.deepEqual(zk.existsSync(barrier.path), stat)
    for (const { path } of [rendezvous, barrier])
      t.like(zk.existsSync(path), {
        ephemeralOwner: ephemeral ? zk.id : 0,
        dataLength: Number(path === rendezvous.path),
      })
  }
})

test('a client infers an opening from a replaced barrier, unless that has only become persistent', async (t) => {
  for (const [hasWholeTree, before, czxid, after, isOpen] of [
    [false, 0, 1, 0, false],
    [false, 0, 2, 0, true],
    [false, 5, 2, 6, true],
    [false, 5, 2, 0, false],
    [true, 0, 2, 0, false],
  ] as const) {
    const fake = Object.assign(new ScriptedSession().put('/b', { ephemeralOwner: before }), {
      hasWholeTree,
    })
    const waiting = new Barrier(fake.session, '/b').wait().then(() => true)
    await tick()
    fake.put('/b', { czxid, ephemeralOwner: after }).emit('state')
    t.is(await Promise.race([waiting, tick().then(() => false)]), isOpen)
  }
})

test('groups, double barriers and queues leave no znodes, with and without `resume`', async (t) => {
  const { world, zk, other } = await oneVoter(t)
  for (const [index, session] of [zk, other].entries()) {
    const members = [1, 2].map(() => new DoubleBarrier(session, `/all/d${index}`, 2))
    await Promise.all(members.map((member) => member.enter()))
    await t.throwsAsync(members[0]!.enter(), { message: /again: await leave\(\) first$/ })
    await Promise.all(members.map((member) => member.leave()))
    await members[0]![Symbol.asyncDispose]()
    await (await new GroupMembership(session, `/all/g${index}`).join(1)).leave()
    const queue = new Queue(session, `/all/q${index}`)
    await queue.put('job')
    await queue.take()
  }
  await world.advance(120_000)
  t.deepEqual(namesIn(zk, '/all'), [])
})

test('a waiting member of a double barrier rejects if its znodes are changed by hand', async (t) => {
  const { world, zk } = await oneVoter(t)
  const member = new DoubleBarrier(zk, '/d', 2)
  const entering = t.throwsAsync(member.enter(), {
    code: 'NO_NODE',
    message: /of this double barrier member was deleted$/,
  })
  await world.advance(50)
  await zk.multi([op.delete(`/d/${namesIn(zk, '/d')[0]}`)])
  await entering
  for (const data of ['{}', '["a",1]']) {
    const refused = t.throwsAsync(member.enter(), {
      code: 'BAD_DATA',
      message: /\/d\/ready must hold a JSON array/,
    })
    await world.advance(50)
    await Promise.all([zk.create('/d/ready', data), refused])
    await zk.delete('/d/ready')
  }
  t.deepEqual([namesIn(zk, '/d'), watchesOf(zk)], [[], 0])
})

test('a round takes the first 990 waiting members', (t) => {
  const fake = new ScriptedSession().put('/d', { numChildren: 991 })
  for (let index = 990; index >= 0; index -= 1) fake.put(`/d/member-${1e9 + index}`)
  t.is(WaitingMembers.of(fake.session, '/d', 2).nextRound()?.at(-1), 'member-1000000989')
})
