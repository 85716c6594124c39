/** What `join` and its replica report, while the test plays the replica's thread. */
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { FakeProcess, NEVER, replace } from '../../fake-process.js'
import { joinWith } from '../../../lib/app/join/join.js'
import { OpenReplica } from '../../../lib/app/join/replica-handle.js'
import type { ThreadPort } from '../../../lib/app/join/thread-port.js'
import { ReplicaThread } from '../../../lib/shell/thread/thread.js'
import { FLAGS } from '../../../lib/shell/thread/thread-options.js'
import { temporaryDirectory } from '../../support.js'

const test = ava.serial
const INSTANCE = {
  discover: 'a.invalid:7',
  advertise: 'b.invalid',
  secret: 'the secret of the test',
}

/** Resolves when `join` waits for its session. It gets one only if `voters` is given. */
async function scene(t: ExecutionContext, options: object, voters?: number[]) {
  const dir = temporaryDirectory(t)
  const time = new FakeProcess(t)
  const report = (status?: object) => replace(t, OpenReplica.prototype, 'reported', status)
  const rejected: unknown[] = []
  const thread = { dir, gone: new Int32Array(FLAGS), send() {}, leave() {}, beginShutdown() {} }
  const ended = new Promise((close) => Object.assign(thread, { close }))
  Object.assign(thread, { ended, reject: (error: unknown) => rejected.push(error) })
  let port!: ThreadPort
  replace(
    t,
    ReplicaThread,
    'start',
    async (_: unknown, given: ThreadPort) => (port = given) && thread,
  )
  const session = { state: 'closed', jobs: {}, replica: { status: () => ({ voters }) } }
  const replica = await new Promise<OpenReplica>((resolve, reject) => {
    replace(t, OpenReplica.prototype, 'openJoinedSession', function (this: OpenReplica) {
      resolve(this)
      return voters === undefined ? NEVER : session
    })
    joinWith({ dir, ...options }, {}).catch(reject)
  })
  t.teardown(() => replica.close())
  const next = async () => [
    await time.msUntil(() => time.warnings.length > 0, 100_000),
    ...time.warnings.splice(0),
  ]
  return { dir, replica, port, rejected, report, next }
}

test('a waiting join warns once, after 3 s', async (t) => {
  const { dir, report, next } = await scene(t, {})
  t.deepEqual(await next(), [3000, `the replica in ${dir} waits for the commit of its session`])
  report({ waitingFor: 'a leader' })
  t.deepEqual(await next(), [Infinity])
})

test('a waiting instance warns of each new reason, at growing intervals', async (t) => {
  const { dir, report, next } = await scene(t, INSTANCE)
  for (const ms of [3000, 6000, 12_000, 24_000, 48_000, 60_000]) {
    report({ waitingFor: `reason ${ms}`, stalled: [] })
    t.deepEqual(await next(), [ms, `the replica in ${dir} waits for reason ${ms}`])
  }
  t.deepEqual(await next(), [Infinity])
  report({ waitingFor: 'a voter that has a warning of its own', stalled: [{}] })
  t.deepEqual(await next(), [Infinity])
})

const PEERS = { id: 2, listen: 'tcp://a:1', peers: { 2: 'tcp://a:1', 10: 'tcp://b:1' } }
for (const [title, options, voters, ...warnings] of [
  ['an instance does not warn of its voters', INSTANCE, [5]],
  ['a member does not warn of the voters that it lists', PEERS, [2, 10]],
  [
    'a member warns of voters that it does not list',
    PEERS,
    [2, 3],
    "the voters are 2, 3, and option 'peers' has 2, 10: update the option, which does not change the voters (only `vivarium member` does)",
  ],
] as const) {
  test(title, async (t) => {
    const { next } = await scene(t, options, [...voters])
    t.deepEqual((await next()).slice(1), [...warnings])
  })
}

test('a batch that cannot be decoded stops the replica, and throws nothing', async (t) => {
  const { replica, port, rejected } = await scene(t, {})
  port.batch(Uint8Array.of(0xc1).buffer)
  t.is(rejected.length, 1)
  await replica.close()
  t.throws(() => replica.attach(), { code: 'SESSION_CLOSED' })
})

test('a further join must agree on each option of the replica', async (t) => {
  t.timeout(60_000)
  for (const [first, rows] of [
    [
      {},
      [{ size: 3 }, { observer: true }, { secret: 'the secret of the test' }, { insecure: true }],
    ],
    [{}, [{ maxStateBytes: 2 ** 30 }, { electionTimeout: 4000 }]],
    [{ secret: 'the secret of the test' }, [{ acceptSecret: 'another secret of the test' }]],
    [PEERS, [{ id: 10 }, { listen: 'tcp://a:2' }]],
    [PEERS, [{ peers: { 2: 'tcp://a:1' } }]],
  ] as const) {
    const { dir } = await scene(t, first)
    for (const other of rows) {
      const [name] = Object.keys(other)
      await t.throwsAsync(joinWith({ dir, ...first, ...other } as never, {}), {
        code: 'SLOT_TAKEN',
        message: new RegExp(`another value of the option '${name}': use the same value, or close`),
      })
    }
  }
})

test('a supervisor is asked first if an empty directory can get no data', async (t) => {
  const dir = temporaryDirectory(t)
  const beforeJoin = (path: string, mayFound: boolean) => {
    if (mayFound) throw new Error(`asked of ${path}`)
  }
  replace(t, globalThis, Symbol.for('vivarium.supervision'), { beforeJoin })
  replace(t, ReplicaThread, 'start', () => Promise.reject(new Error('started')))
  for (const [options, message] of [
    [{ size: 3 }, `asked of ${dir}`],
    [{ ...PEERS, peers: { 2: PEERS.listen } }, `asked of ${dir}`],
    [PEERS, 'started'],
    [INSTANCE, 'started'],
  ] as const)
    await t.throwsAsync(joinWith({ dir, ...options }, {}), { message })
})
