// The session of a client under virtual time: broken connections, watches, expiries, namespaces and
// credentials.
import test from 'ava'
import { tracingChannel } from 'node:diagnostics_channel'
import { UNKNOWN_NUMBER } from '../../../lib/app/api/names.js'
import { codeOf } from '../../../lib/core/base/kind.js'
import type { UserRequest } from '../../../lib/client/link/link.js'
import { ask, failureOf } from '../../../lib/client/session/wire.js'
import { acl, op, PERMS } from '../../../lib/index.js'
import type { RequestContext, WatchEvent } from '../../../lib/index.js'
import { Lock } from '../../../lib/recipes/index.js'
import { WIRE_ERROR } from '../../../lib/shell/jute/opcodes.js'
import { decodeRequest } from '../../../lib/shell/jute/requests.js'
import { ClientMachine } from '../../simulation/clients/client-machine.js'
import { connectFrom, linkOf, simulated, TIMEOUT_MS } from './simulated.js'
import type { Scene } from './simulated.js'

const READ_ONLY = [{ perms: PERMS.READ, scheme: 'world', id: 'anyone' }]

function outcome(promise: Promise<unknown>): Promise<string | undefined> {
  return promise.then(() => 'OK', codeOf)
}

function shown({ type, path, missed }: WatchEvent): string {
  return `${type} ${path}${missed ? ' (missed)' : ''}`
}

/**
 * Lets the requests of `send` take effect and loses their answers. `meanwhile` runs before the
 * client moves.
 */
async function loseAnswers<T>(
  { world, machine, client }: Scene,
  send: () => T,
  meanwhile?: () => Promise<unknown>,
): Promise<{ readonly sent: T }> {
  machine.silence('down')
  const sent = send()
  await world.advance(200)
  await meanwhile?.()
  linkOf(client).move()
  return { sent }
}

async function deleteReceipts(other: Scene['other']): Promise<void> {
  await other.sync()
  for (const name of other.getChildrenSync('/zookeeper').children)
    if (name.startsWith('vivarium-')) await other.delete(`/zookeeper/${name}`)
}

/** Keeps the client away until its session has expired. */
async function expire(
  { world, machine }: Scene,
  meanwhile?: () => Promise<unknown>,
): Promise<void> {
  machine.isolate()
  await world.advance(2 * TIMEOUT_MS)
  await meanwhile?.()
  machine.heal()
}

test('a plain write whose answer is lost rejects, and is not repeated', async (t) => {
  const scene = await simulated(t)
  const { client, other } = scene
  await client.create('/a')
  const { sent } = await loseAnswers(scene, () =>
    [client.exists('/a'), client.setData('/a', 'x'), client.exists('/a'), client.sync()].map(
      outcome,
    ),
  )
  t.deepEqual(await Promise.all(sent), ['CONNECTION_LOSS', 'OUTCOME_UNKNOWN', 'OK', 'OK'])
  t.is((await other.exists('/a'))?.version, 1)
  t.true(client.alive)
})

test('a plain write does not take effect after an earlier one was lost', async (t) => {
  const { world, machine, client, other } = await simulated(t)
  machine.silence('up')
  const first = outcome(client.create('/config'))
  await world.advance(10)
  const second = outcome(client.create('/ready'))
  linkOf(client).move()
  t.deepEqual([await first, await second], ['OUTCOME_UNKNOWN', 'CONNECTION_LOSS'])
  await client.create('/later')
  await other.sync()
  t.deepEqual(other.getChildrenSync('/').children.sort(), ['later', 'zookeeper'])
})

test('a write with backpressure finds its result although another session has changed the znode', async (t) => {
  const scene = await simulated(t)
  const { client, other } = scene
  for (const path of ['/n', '/q', '/busy']) await client.patient.create(path)
  const put = (path: string): Promise<string> =>
    client.patient.create(path, '', { sequential: true })
  const set = await loseAnswers(
    scene,
    () => client.patient.setData('/n', '1', 0),
    () => other.setData('/n', '2'),
  )
  t.like(await set.sent, { version: 1, dataLength: 1 })
  const alone = await loseAnswers(
    scene,
    () => put('/q/'),
    () => other.delete('/q/0000000000'),
  )
  t.is(await alone.sent, '/q/0000000000')
  const consume = async (): Promise<void> => {
    await other.delete('/busy/0000000000')
    await other.delete(await other.create('/busy/', '', { sequential: true }))
  }
  const crowded = await loseAnswers(scene, () => put('/busy/'), consume)
  t.is(await crowded.sent, `/busy/${UNKNOWN_NUMBER}`)
  t.is((await client.exists('/busy'))?.cversion, 4)
})

test('a refused write with backpressure whose answer is lost is not repeated after a later write', async (t) => {
  const scene = await simulated(t)
  const { patient } = scene.client
  await patient.create('/first')
  const { sent } = await loseAnswers(scene, () =>
    [patient.delete('/a'), patient.create('/a')].map(outcome),
  )
  t.deepEqual(await Promise.all(sent), ['NO_NODE', 'OK'])
  t.not(await patient.exists('/a'), null)
})

test('receipts need no rights at the root, and the application does not see them', async (t) => {
  const scene = await simulated(t)
  const { client, other } = scene
  await other.create('/app')
  await other.setACL('/', READ_ONLY)
  await client.patient.create('/app/a', '', { ephemeral: true })
  const { sent } = await loseAnswers(scene, () => client.patient.setData('/app', 'x'))
  t.is((await sent).version, 1)
  t.deepEqual(await client.getEphemerals(), ['/app/a'])
  t.deepEqual((await client.getChildren('/app')).children, ['a'])
})

test('a write that needs a receipt is refused if ACLs forbid receipts everywhere', async (t) => {
  const { client, other } = await simulated(t)
  await other.create('/app', 'old')
  for (const path of ['/zookeeper', '/']) await other.setACL(path, READ_ONLY)
  await t.throwsAsync(client.patient.setData('/app', 'new'), {
    code: 'NO_AUTH',
    message: /receipt in \/zookeeper or \/,/,
  })
  t.is((await client.setData('/app', 'plain')).version, 1)
})

test('receipts move into the chroot if /zookeeper is closed', async (t) => {
  const scene = await simulated(t, { chroot: '/app' })
  const { client, other } = scene
  await other.setACL('/zookeeper', READ_ONLY)
  await other.create('/app')
  await client.patient.create('/a')
  const { sent } = await loseAnswers(scene, () => client.patient.setData('/a', 'x'))
  t.is((await sent).version, 1)
})

test('a write with backpressure goes on if somebody has deleted the receipts', async (t) => {
  const { client, other } = await simulated(t)
  await client.patient.create('/a')
  await deleteReceipts(other)
  const stats = await Promise.all([1, 2, 3].map(() => client.patient.setData('/a', '')))
  t.deepEqual(
    stats.map(({ version }) => version),
    [1, 2, 3],
  )
})

test('a read stays behind a write with backpressure that has lost its receipt', async (t) => {
  const { client, other } = await simulated(t)
  await client.patient.create('/a')
  await deleteReceipts(other)
  const [, stat] = await Promise.all([client.patient.setData('/a', ''), client.exists('/a')])
  t.is(stat?.version, 1)
})

test('a first try that arrives after the second takes no effect', async (t) => {
  const { world, machine, client, other } = await simulated(t)
  await client.patient.create('/a')
  // The refusal of the second try leaves the receipt as it is, so only the fence can stop the
  // first.
  const tries: Uint8Array[] = []
  machine.silence('up')
  machine.onWrite = (direction, bytes) => void (direction === 'up' && tries.push(bytes))
  const creating = outcome(client.patient.create('/later/b'))
  await world.advance(10)
  const { request } = decodeRequest(tries[0]!.subarray(4))
  linkOf(client).move()
  t.is(await creating, 'NO_NODE')
  await other.create('/later')
  const late = await ask(linkOf(client), request as UserRequest)
  t.deepEqual(failureOf(late), { err: WIRE_ERROR.BAD_VERSION, index: 0 })
  t.is(await client.exists('/later/b'), null)
})

test('a lock leaves no orphan if a lost answer has no receipt', async (t) => {
  const scene = await simulated(t)
  const { world, machine, client, other } = scene
  const lock = new Lock(client, '/lock')
  const names = async (): Promise<string[]> => {
    await other.sync()
    return other.getChildrenSync('/lock').children
  }
  await other.create('/lock')
  const first = await lock.acquire()
  const { sent } = await loseAnswers(
    scene,
    () => lock.acquire(),
    () => deleteReceipts(other),
  )
  await world.advance(1000)
  t.is((await names()).length, 2)
  t.true(first.held)
  machine.silence('up')
  const releasing = first.release()
  await deleteReceipts(other)
  linkOf(client).move()
  await releasing
  await (await sent).release()
  t.deepEqual(await names(), [])
})

test('an expiry leaves only the sent writes in doubt, and a client that resumes sends the others', async (t) => {
  const scene = await simulated(t, { resume: true })
  const { world, machine, client } = scene
  await client.patient.create('/e', '', { ephemeral: true })
  const { current, id } = client
  const resumed: unknown[] = []
  client.on('resume', (next) => resumed.push(next))
  machine.isolate()
  const sent = outcome(client.patient.create('/sent'))
  await world.until(() => client.state === 'suspended')
  const waiting = [client.create('/next'), client.exists('/e'), current.create('/never')].map(
    outcome,
  )
  await expire(scene)
  await world.until(() => client.state === 'connected')
  t.deepEqual(await Promise.all([sent, ...waiting]), [
    'OUTCOME_UNKNOWN',
    'OK',
    'OK',
    'SESSION_EXPIRED',
  ])
  t.not(client.id, id)
  t.deepEqual([current.state, resumed.length, resumed[0] === client.current], ['expired', 1, true])
  t.deepEqual((await client.getChildren('/')).children.sort(), ['next', 'zookeeper'])
})

test('without a server, alive ends before the session, and then reads reject with the cause', async (t) => {
  const { world, machine, client, other } = await simulated(t)
  await client.create('/e', '', { ephemeral: true })
  const events: string[] = []
  client.on('state', (state) => events.push(state)).on('lapse', () => events.push('lapse'))
  machine.isolate()
  const reading = client.exists('/e')
  await world.until(() => events.includes('lapse'))
  t.not(other.existsSync('/e'), null)
  await t.throwsAsync(reading, { code: 'CONNECTION_LOSS', message: /no server answers: .*answer/ })
  await world.until(() => client.state === 'expired')
  t.deepEqual(events, ['suspended', 'lapse', 'expired'])
  machine.heal()
  const next = client.nextSession()
  await world.advance(TIMEOUT_MS)
  t.is(await (await next).exists('/e'), null)
})

test('watches that resume report what has changed between two sessions', async (t) => {
  const scene = await simulated(t, { resume: true })
  const { world, client, other } = scene
  const events: string[] = []
  const watch = (event: WatchEvent): void => void events.push(shown(event))
  for (const path of ['/set', '/same', '/gone', '/folder', '/lasting']) await client.create(path)
  for (const path of ['/set', '/same', '/gone', '/new', '/absent'])
    await client.exists(path, { watch })
  await client.getChildren('/folder', { watch })
  await client.addWatch('/lasting', 'persistent', watch)
  await expire(scene, () =>
    other.multi([
      op.setData('/set', 'x'),
      op.delete('/gone'),
      op.create('/new'),
      op.create('/folder/a'),
      op.setData('/lasting', 'x'),
    ]),
  )
  await world.until(() => client.state === 'connected')
  await client.sync()
  t.deepEqual(events.splice(0).sort(), [
    'NodeChildrenChanged /folder (missed)',
    'NodeCreated /new (missed)',
    'NodeDataChanged /lasting (missed)',
    'NodeDataChanged /set (missed)',
    'NodeDeleted /gone (missed)',
  ])
  await client.multi([
    op.delete('/same'),
    op.create('/absent'),
    op.delete('/lasting'),
    op.delete('/set'),
  ])
  t.deepEqual(events, ['NodeDeleted /same', 'NodeCreated /absent', 'NodeDeleted /lasting'])
})

test('a recursive watch hears of each move, and goes on', async (t) => {
  const { client } = await simulated(t, { chroot: '/app' })
  await client.createPath('/a')
  const events = client.watch('/a', { recursive: true })
  await client.sync()
  linkOf(client).move()
  await client.create('/a/b')
  await client.close()
  const seen: string[] = []
  for await (const event of events) seen.push(shown(event))
  t.deepEqual(seen, ['NodeChildrenChanged /a (missed)', 'NodeCreated /a/b'])
})

test('subtrees, quotas and multiRead give the results of a replica', async (t) => {
  const { client, other } = await simulated(t, { chroot: '/app' })
  const same = other.namespace('/app')
  await Promise.all(['/a/b/c', '/a/b/d', '/a/e'].map((path) => client.createPath(path, '{"n":1}')))
  await client.setQuota('/a', { hardCount: 5, bytes: 100 })
  await other.sync()
  t.deepEqual(await client.getQuota('/a'), await same.getQuota('/a'))
  const reads = [
    op.getChildren('/a/b'),
    op.getData('/a/e', { encoding: 'json' }),
    op.getChildren('/x'),
  ]
  t.deepEqual(await client.multiRead(reads), await same.multiRead(reads))
  const refused = [
    client.create('/a/f'),
    client.setQuota('/a/b', { count: 1 }),
    client.setQuota('/', { count: 1 }),
  ]
  t.deepEqual(await Promise.all(refused.map(outcome)), [
    'QUOTA_EXCEEDED',
    'BAD_ARGUMENTS',
    'BAD_ARGUMENTS',
  ])
  await client.removeQuota('/a')
  await client.deleteRecursive('/a')
  t.deepEqual([await client.getQuota('/a'), await client.getAllChildrenNumber('/')], [undefined, 0])
  t.is(await outcome(client.deleteRecursive('/a')), 'NO_NODE')
  t.deepEqual((await other.getChildren('/zookeeper/quota')).children, [])
})

test('credentials hold across moves and sessions, and a refused one names its cause', async (t) => {
  const scene = await simulated(t, { auth: 'ann:secret', resume: true })
  const { world, gateways, client, other } = scene
  await other.create('/ann', '', { acl: acl.digest('ann', 'secret') })
  await other.create('/bob', '', { acl: acl.digest('bob', 'word') })
  await client.sync()
  t.is(await outcome(client.getData('/bob')), 'NO_AUTH')
  await client.addAuth('digest', 'bob:word')
  t.is(await outcome(client.addAuth('unknown', 'x')), 'AUTH_FAILED')
  await expire(scene)
  await world.until(() => client.state === 'connected')
  await Promise.all([client.getData('/ann'), client.getData('/bob')])
  t.deepEqual(
    (await client.whoAmI()).map(({ id }) => id),
    ['ann', 'bob'],
  )
  const auth = { scheme: 'unknown', auth: 'x' }
  const connecting = connectFrom(new ClientMachine(gateways, 'two'), gateways.connectString, {
    auth,
  })
  await t.throwsAsync(connecting, { code: 'AUTH_FAILED', message: /unknown/ })
})

test('a credential that is added while the session expires holds in the next one', async (t) => {
  const scene = await simulated(t, { size: 1, resume: true })
  const { machine, client, other } = scene
  await other.create('/bob', '', { acl: acl.digest('bob', 'word') })
  machine.isolate()
  const adding = outcome(client.addAuth('digest', 'bob:word'))
  await expire(scene)
  t.is(await adding, 'OK')
  t.is(await outcome(client.getData('/bob')), 'OK')
})

test('a request that is too large is refused without a loss of the connection', async (t) => {
  const { client } = await simulated(t)
  const large = Buffer.alloc(2 ** 20)
  const calls = [
    client.create('/a', large),
    client.patient.create('/b', large),
    client.patient.create('/c'),
  ]
  t.deepEqual(await Promise.all(calls.map(outcome)), ['DATA_TOO_LARGE', 'DATA_TOO_LARGE', 'OK'])
})

test('drain waits for the writes, and ends the sessions that recipes have opened', async (t) => {
  const { client, other } = await simulated(t)
  const own = await client.origin.openSession()
  await own.create('/e', '', { ephemeral: true })
  void client.patient.create('/last')
  t.true(await client.drain())
  await other.sync()
  t.deepEqual(other.getChildrenSync('/').children.sort(), ['last', 'zookeeper'])
  t.deepEqual(
    [client.state, own.state, await outcome(client.exists('/'))],
    ['closed', 'closed', 'SESSION_CLOSED'],
  )
})

test.serial('the requests of a client are traced with its session id', async (t) => {
  const { client } = await simulated(t)
  const seen: unknown[] = []
  const onEnd = (context: unknown): void => {
    const { operation, path, session, error } = context as RequestContext
    seen.push([operation, path, session, codeOf(error)])
  }
  const { asyncEnd } = tracingChannel('vivarium:request')
  asyncEnd.subscribe(onEnd)
  await Promise.allSettled([client.create('/a'), client.getData('/b')])
  asyncEnd.unsubscribe(onEnd)
  t.deepEqual(seen, [
    ['create', '/a', client.id, undefined],
    ['getData', '/b', client.id, 'NO_NODE'],
  ])
})

test('connect opens another session if the first one expires before it is ready', async (t) => {
  const { world, gateways } = await simulated(t)
  const machine = new ClientMachine(gateways, 'late')
  let answers = 0
  machine.onWrite = (direction) => {
    answers += direction === 'down' ? 1 : 0
    if (answers === 1 && direction === 'up') machine.isolate()
  }
  const connecting = machine.connect({ sessionTimeout: TIMEOUT_MS })
  await world.advance(3 * TIMEOUT_MS)
  machine.onWrite = undefined
  machine.heal()
  t.true((await connecting).alive)
})
