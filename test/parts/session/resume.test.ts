/**
 * A session with the option `resume` continues in the next one. Calls through `patient` wait for
 * capacity.
 */
import test from 'ava'
import { REQUESTS_PER_SESSION_MAX } from '../../../lib/core/base/limits.js'
import { acl } from '../../../lib/index.js'
import { openScene, tick } from './fake-replica.js'

async function resuming() {
  const scene = await openScene()
  const zk = await scene.handle.openSession({ resume: true })
  const expire = (): void => {
    scene.replica.expire(zk.id)
    scene.replica.deliver()
  }
  return { ...scene, zk, expire }
}

test('unapplied calls move to the next session in their order, but not those of `current`', async (t) => {
  const { zk, replica, expire } = await resuming()
  const first = zk.current
  replica.holdsRequests = true
  const sent = zk.create('/a', '1')
  const bound = first.create('/bound')
  const read = zk.getData('/a', { encoding: 'utf8' })
  await tick()
  const unsent = zk.setData('/a', '2')
  replica.forgetRequests()
  replica.holdsRequests = false
  expire()
  t.is(zk.current, first)
  const between = zk.setData('/a', '3')
  await t.throwsAsync(bound, { code: 'SESSION_EXPIRED' })
  t.deepEqual([await sent, (await read).data], ['/a', '1'])
  t.deepEqual([(await unsent).version, (await between).version], [1, 2])
  t.is(zk.existsSync('/bound'), null)
  t.is(zk.current, await first.nextSession())
  t.is(zk.id, zk.current.id)
})

test('a write that a snapshot may contain is not repeated, unlike a write that was held back without a lease', async (t) => {
  const { zk, replica, clock } = await resuming()
  replica.holdsTxns = true
  const doubtful = zk.create('/a-', '', { sequential: true })
  await tick()
  clock.advance(zk.timeout)
  const held = zk.create('/b-', '', { sequential: true })
  await tick()
  replica.expire(zk.id)
  replica.holdsTxns = false
  replica.snapshot()
  await t.throwsAsync(doubtful, { code: 'OUTCOME_UNKNOWN' })
  await held
  const names = zk.getChildrenSync('/').children.map((name) => name.slice(0, 2))
  t.deepEqual(names.toSorted(), ['a-', 'b-', 'zo'])
})

test('watches, iterators, namespaces and identities last through several sessions, and ephemerals do not', async (t) => {
  const { zk, expire } = await resuming()
  await zk.addAuth('digest', 'ann:secret')
  await zk.create('/app', '', { acl: acl.creatorAll })
  const app = zk.namespace('/app')
  await app.create('/own', '', { ephemeral: true })
  const events = app.watch('/', { recursive: true })
  const told: string[] = []
  await app.exists('/b', { watch: ({ path }) => told.push(path) })
  zk.on('state', (state) => told.push(state)).on('lapse', () => told.push('lapse'))
  zk.on('resume', (session) => told.push(session === zk.current ? 'resume' : 'another'))
  for (const path of ['/a', '/b']) {
    expire()
    await app.create(path)
  }
  await app.current.create('/c')
  const once = ['lapse', 'suspended', 'connected', 'resume']
  t.deepEqual(told, [...once, ...once, '/b'])
  await zk.close()
  const paths = []
  for await (const { type, path } of events) paths.push(`${type} ${path}`)
  t.deepEqual(paths, ['NodeDeleted /own', 'NodeCreated /a', 'NodeCreated /b', 'NodeCreated /c'])
})

test('a read waits for a leader, and does not see a later write', async (t) => {
  const { zk, replica } = await resuming()
  await zk.create('/a', '1')
  replica.look()
  replica.holdsRequests = true
  const read = zk.getData('/a', { encoding: 'utf8' })
  const write = zk.setData('/a', '2')
  await t.throwsAsync(zk.current.getData('/a'), { code: 'CONNECTION_LOSS' })
  replica.lead()
  replica.commit()
  replica.deliver()
  t.is((await read).data, '1')
  await write
})

test('closing between two sessions rejects the waiting calls, and leaves no session and no watch', async (t) => {
  const { zk, replica, view, expire } = await resuming()
  await zk.addWatch('/a', 'persistent', () => undefined)
  replica.holdsRequests = true
  expire()
  const write = zk.create('/a')
  await tick()
  await zk.close()
  await t.throwsAsync(write, { code: 'OUTCOME_UNKNOWN' })
  replica.holdsRequests = false
  replica.commit()
  replica.deliver()
  await tick()
  t.deepEqual([zk.state, replica.tree.sessions.size, view.status().watches], ['closed', 1, 0])
})

test('writes with backpressure beyond the limits wait in their order, and do not make other writes fail', async (t) => {
  const { session, replica, view } = await openScene()
  await session.create('/a')
  replica.holdsRequests = true
  const large = Buffer.alloc(2 ** 20)
  const length = REQUESTS_PER_SESSION_MAX + 100
  const writes = Array.from({ length }, (_, index) =>
    session.patient.setData('/a', index < 70 ? large : ''),
  )
  const abort = new AbortController()
  void session.patient.setData('/a', 'withdrawn', -1, { signal: abort.signal })
  writes.push(session.setData('/a', 'plain'))
  await tick()
  t.true(view.bytesInFlight < 33 * large.length)
  abort.abort()
  replica.holdsRequests = false
  replica.commit()
  replica.deliver()
  const stats = await Promise.all(writes)
  t.true(stats.every(({ version }, index) => version === index + 1))
  t.is(view.bytesInFlight, 0)
})

test('a write with backpressure waits when other writes are refused', async (t) => {
  const { session } = await openScene()
  await session.create('/a')
  const large = Buffer.alloc(2 ** 20)
  const writes = Array.from({ length: 64 }, () => session.setData('/a', large))
  const patient = session.patient.setData('/a', large)
  await t.throwsAsync(Promise.all(writes), { code: 'OVERLOADED' })
  t.is((await patient).version, 64)
})
