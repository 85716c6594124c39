// What a session does in states that are rare: at its limits, during a repair, and at its end.
import test from 'ava'
import { LocalState } from '../../../lib/app/session/state/local-state.js'
import { REQUESTS_PER_SESSION_MAX } from '../../../lib/core/base/limits.js'
import { IMPLICIT_PARENT } from '../../../lib/core/protocol/retention.js'
import { Session, acl } from '../../../lib/index.js'
import { create } from '../tree/leader.js'
import { openScene, tick } from './fake-replica.js'

test('a txn that cannot be applied still fires the watches of the znodes that it names', (t) => {
  const operations = ['check', 'create', 'setData'].map((kind) => ({ kind, path: '/a' }))
  const closed = { kind: 'closeSession', paths: ['/a', '/b'] }
  for (const [body, expected] of [
    [{ kind: 'multi', operations }, 'NodeCreated /a,NodeDataChanged /a'],
    [{ kind: 'delete', path: '/a' }, 'NodeDeleted /a'],
    [closed, 'NodeDeleted /a,NodeDeleted /b'],
    [{ kind: 'register', closed: [closed] }, 'NodeDeleted /a,NodeDeleted /b'],
    [{ kind: 'reconfigure' }, 'NodeDataChanged /zookeeper/config'],
    ...['error', 'sync', 'createSession', 'attachSession', 'setAcl'].map((kind) => [{ kind }, '']),
  ]) {
    const state = new LocalState()
    const events: string[] = []
    state.watches.add('/', 'persistentRecursive', {
      isBuffer: true,
      owner: { auth: [] },
      notify: ({ type, path }) => void events.push(`${type} ${path}`),
    })
    state.fireTxn({ zxid: 1, txn: { body } } as never)
    t.is<unknown, unknown>(events.join(), expected)
  }
})

test('too many waiting reads are refused, except those with backpressure', async (t) => {
  const { session, replica } = await openScene()
  replica.holdsRequests = true
  void session.create('/a')
  const { scope } = session
  for (let count = 1; count < REQUESTS_PER_SESSION_MAX; count++)
    void scope.read('exists', '/', () => count, undefined)
  const admitted = [
    session.patient.exists('/a'),
    session.exists('/a'),
    session.patient.exists('/a'),
  ]
  const message = 'too many reads in flight; nothing was sent'
  await t.throwsAsync(session.exists('/a'), { code: 'OVERLOADED', message })
  replica.holdsRequests = false
  replica.commit()
  replica.deliver()
  t.false((await Promise.all(admitted)).includes(null))
  t.not((await Promise.all([session.create('/b'), session.exists('/b')]))[1], null)
})

test('the reads behind a withdrawn write are answered at once, unless they were aborted', async (t) => {
  const { session } = await openScene()
  const [write, read] = [new AbortController(), new AbortController()]
  void session.create('/a', '', { signal: write.signal })
  void session.exists('/a', { signal: read.signal, watch: () => t.fail() })
  const reading = session.exists('/a')
  for (const controller of [read, write]) controller.abort()
  t.is(await reading, null)
  await session.create('/a')
})

test('during a repair, no call works from the wrong state', async (t) => {
  const { session, handle, replica } = await openScene()
  const zk = await handle.openSession({ resume: true })
  const watch = session.access.watchZnode('/a', 1, () => undefined)
  replica.holdsTxns = true
  replica.otherSession()
  replica.deliverCorrupted()
  const controller = new AbortController()
  void zk.create('/a', '', { signal: controller.signal })
  const calls = [
    zk.exists('/a'),
    session.deleteRecursive('/a'),
    session.setQuota('/a', { count: 1 }),
  ]
  controller.abort()
  const repair = { code: 'CONNECTION_LOSS', message: /is being repaired$/ }
  await Promise.all(calls.map((call) => t.throwsAsync(call, repair)))
  t.notThrows(() => watch.renew())
  t.false(await session.scope.syncUnordered())
})

test('a read behind a write in doubt is answered only if it resumes', async (t) => {
  const { handle, replica } = await openScene()
  const zk = await handle.openSession({ resume: true })
  replica.holdsTxns = true
  void zk.create('/a')
  const [resuming, bound] = [zk.exists('/a'), zk.current.exists('/a')]
  await tick()
  replica.expire(zk.id)
  replica.snapshot()
  await t.throwsAsync(bound, { code: 'SESSION_EXPIRED' })
  t.not(await resuming, null)
})

test('an unordered sync passes earlier writes, and gives up when its session ends', async (t) => {
  const { session, replica, clock } = await openScene()
  replica.holdsRequests = true
  void session.create('/a')
  const passing = session.scope.syncUnordered()
  clock.advance(0)
  await tick()
  replica.answerSyncs()
  t.deepEqual([await passing, session.scope.pending], [true, 1])
  const waiting = session.scope.syncUnordered()
  replica.expire(session.id)
  replica.deliver()
  t.deepEqual([await waiting, await session.scope.syncUnordered()], [false, false])
})

test('a quota needs room in one multi, and takes over the stats znode of another tool', async (t) => {
  const { session } = await openScene()
  const stats = '/zookeeper/quota/a/zookeeper_stats'
  await session.create('/a')
  await session.createPath(stats, 'count=0,bytes=0')
  for (const count of [1, 2]) await session.setQuota('/a', { count })
  t.is(session.existsSync(stats)?.version, 1)
  await t.throwsAsync(session.setQuota('/b'.repeat(996), { count: 1 }), { code: 'NO_NODE' })
  await t.throwsAsync(session.setQuota('/b'.repeat(997), { count: 1 }), {
    code: 'BAD_ARGUMENTS',
    message: 'a quota may need at most 1000 operations, not 1001: its path has too many components',
  })
})

test('a session that resumes has its own watch event, and passes its namespace on', async (t) => {
  const { handle } = await openScene()
  const zk = await handle.openSession({ resume: true })
  const paths: string[] = []
  zk.on('watch', ({ path }) => paths.push(path)).existsSync('/a', { watch: true })
  await (await zk.namespace('/a').origin.openSession()).create('/')
  t.deepEqual(paths, ['/a'])
  class Special extends Session {}
  t.deepEqual(
    [zk, Object.create(Special.prototype)].map((one) => one instanceof Special),
    [false, true],
  )
})

test.serial('the warning of a drain names five jobs, and counts the others', async (t) => {
  const original: unknown = Reflect.get(process, 'emitWarning')
  const warnings: string[] = []
  Reflect.set(process, 'emitWarning', (message: string) => warnings.push(message))
  t.teardown(() => void Reflect.set(process, 'emitWarning', original))
  for (const names of ['abcde', 'abcdefg']) {
    const { session, clock } = await openScene()
    for (const name of names) session.jobs.begin({ name })
    const draining = session.drain({ timeout: 10 })
    clock.advance(10)
    t.false(await draining)
  }
  const text = 'drain() ends the session while these still run: a, b, c, d, e'
  t.deepEqual(warnings, [text, `${text} and 2 more`])
})

test('an implicit parent is kept if another request has kept it, but not if it is gone', async (t) => {
  for (const [other, isKept] of [
    [{ kind: 'setAcl', path: '/a', acl: acl.open, version: -1 }, true],
    [{ kind: 'delete', path: '/a', version: -1 }, false],
  ] as const) {
    const { scope } = (await openScene()).session
    const submit = (body: object) => scope.submit(body as never, undefined, () => true)
    await submit(create('/a', { retention: IMPLICIT_PARENT }))
    void submit(other)
    t.is(await scope.keep('/a'), isKept)
  }
})
