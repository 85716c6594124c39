// What the handler reports on members and on its own process, from given statuses and in virtual
// time: the history, hosts and pids, health, durations, and the console's own session.
import { FakeProcess, errorWith, outcomeOf, replace } from '../../fake-process.js'
import { channel } from 'node:diagnostics_channel'
import { hostname } from 'node:os'
import ava from 'ava'
import { ConsoleSession, consoleSessionsOf } from '../../../lib/admin/console/console-session.js'
import { Console } from '../../../lib/admin/console/console.js'
import { History } from '../../../lib/admin/console/history.js'
import { membersReport } from '../../../lib/admin/console/member-report.js'
import { Processes } from '../../../lib/admin/console/processes.js'
import { withWriteTimeout } from '../../../lib/admin/console/znode-writes.js'
import { Directory } from '../../../lib/admin/directory.js'
import { Durations } from '../../../lib/admin/durations.js'
import { JobMetrics } from '../../../lib/admin/job-metrics.js'
import { notReadyReason, notServingReason } from '../../../lib/admin/readiness.js'
import { Jobs } from '../../../lib/app/session/lifecycle/jobs.js'
import { addOpenSession } from '../../../lib/app/session/open-sessions.js'
import { bindView } from '../../../lib/app/view/gateway-sessions.js'
import { unlocked } from './support.js'

/** Serial, because each test has its own process and timers. */
const test = ava.serial

const EPOCH = 2 ** 32
const OWN = {
  id: 1,
  leader: 1,
  adopted: [],
  established: true,
  ownSessions: 1,
  lastZxid: 0,
  peers: [],
}
const REQUEST = { headers: { authorization: 'Bearer key' }, method: 'GET' }

function replicaOf(status: object, view?: object): never {
  const replica = { status: () => ({ ...OWN, ...status }), metrics: () => ({}) } as never
  if (view) bindView(replica, { context: { of: () => ({ count: 0 }) }, ...view } as never)
  return replica
}

test('the history has the rates since the sample before, also across a change of the epoch', async (t) => {
  const [fake, status] = [new FakeProcess(t), {}]
  const history = new History(replicaOf(status), {} as never)
  for (const [lastZxid, established, ...peers] of [
    [EPOCH + 10, true, { id: 2, acked: EPOCH + 4 }, { id: 3 }],
    [
      EPOCH + 15,
      true,
      { id: 2, acked: EPOCH + 5, lagTxns: 10 },
      { id: 3, acked: EPOCH + 15, lagTxns: 0 },
    ],
    [2 * EPOCH + 6, false, { id: 2, acked: EPOCH + 1 }, { id: 3 }],
  ]) {
    Object.assign(status, { lastZxid, established, peers })
    await fake.advance(2000)
  }
  const { intervalMs, samples } = history.since(0)
  const member = (writesPerSecond?: number, lagTxns?: number): object => ({
    writesPerSecond,
    lagTxns,
  })
  t.deepEqual(
    samples.map(({ at: _at, ...rest }) => rest),
    [
      {
        writesPerSecond: 2.5,
        established: true,
        members: { 2: member(0.5, 10), 3: member(undefined, 0) },
      },
      { writesPerSecond: 3, established: false, members: { 2: member(0), 3: member() } },
    ],
  )
  t.deepEqual(
    [intervalMs, history.since(Math.max(...samples.map(({ at }) => at))).samples],
    [2000, []],
  )
  await fake.advance(400_000)
  t.is(history.since(0).samples.length, 150)
})

test('the history asks a leader that this process hosts, and another for five minutes after a read', async (t) => {
  const fake = new FakeProcess(t)
  const rows = [
    [{ leader: 1 }, true, 0],
    [{ leader: 2, adopted: [3] }, false, 0],
    [{ leader: 2 }, true, 149],
    [{ leader: 2, adopted: [2] }, false, 151],
  ] as const
  for (const [status, isRead, expected] of rows) {
    let queries = 0
    const directory = { status: async () => ({ ...OWN, lastZxid: 2 * (queries += 1) }) }
    const history = new History(replicaOf(status), directory as never)
    if (isRead) history.since(0)
    await fake.advance(302_000)
    history.close()
    t.deepEqual(
      [queries, history.since(0).samples[0]?.writesPerSecond],
      [expected, Math.sign(expected)],
    )
  }
})

/** Member 1 is this process, and 2 is in its container. The others differ in one respect. */
function replicaWithMembers(status: object, ...sessionsAt: number[]): never {
  const here = { bootId: 'b', pidNamespace: 'n' }
  const processes = [
    here,
    here,
    { ...here, bootId: 'x' },
    { ...here, pidNamespace: 'x' },
    undefined,
  ]
  const members = processes.map((one, at) => {
    return [
      at + 1,
      { process: one && { ...one, pid: 101 + at }, incarnation: { incarnationKey: 7 } },
    ] as const
  })
  const sessions = sessionsAt.map((replica, at) => {
    return [at + 1, { origin: { replica, incarnationKey: 7 + at }, isRemote: at > 0 }] as const
  })
  const data = Buffer.from(
    `server.3=decided:1:2\nserver.${2 ** 24}=instance:10:20\nserver.6=unix:/a:1`,
  )
  const znodes = new Map([['/zookeeper/config', { data, stat: { version: -1 } }]])
  const tree = { members: new Map(members), sessions: new Map(sessions), znodes }
  return replicaOf(status, { localState: { tree } })
}

test('a host comes from the container, the status, the decided or the listed address, in that order', (t) => {
  const ensemble = { kind: 'listed', peers: [3, 4, 5].map((id) => [id, `tcp://listed-${id}:2888`]) }
  const local = [
    { id: 4, status: { pid: 9, host: 'told' } },
    { id: 1, status: { ensemble } },
    { id: 2 },
  ]
  const processes = new Processes(replicaWithMembers({}), local as never)
  const rows = [
    [2, 102, hostname()],
    [3, 103, 'decided'],
    [4, 9, 'told'],
    [5, undefined, 'listed-5'],
    [6, undefined, undefined],
    [7, undefined, undefined],
    [2 * 65_536 + 5, undefined, 'listed-5'],
    [2 ** 24, undefined, 'instance'],
    [2 ** 24 + 255, undefined, 'instance'],
  ] as const
  for (const [id, pid, host] of rows) t.deepEqual(processes.ofMember(id), { pid, host })
  t.deepEqual(new Processes(replicaWithMembers({ id: 5 }), []).ofMember(2), {
    pid: 102,
    host: undefined,
  })
})

test('a session has the process of its member, unless that was replaced, and costs a query only elsewhere', async (t) => {
  const directory = { members: async () => [{ id: 2, status: { pid: 9 } }] } as never
  for (const [second, pid] of [
    [1, 102],
    [3, 9],
    [4, 9],
  ] as const) {
    const processes = await Processes.of(replicaWithMembers({}, 2, second), directory)
    t.deepEqual(
      [1, 2, 3].map((id) => processes.ofSession(id)),
      [{ member: 2, pid, host: hostname() }, { member: second, isRemote: true }, {}],
    )
  }
})

test('the members are those of an established leader in the directory, or else the own peers', async (t) => {
  const own = [
    { id: 2, connected: true },
    { id: 3, connected: false },
  ]
  const leader = {
    id: 2,
    role: 'leading',
    established: true,
    adopter: 1,
    peers: [...own, { id: 4 }],
  }
  const rows = [
    [2, leader, true, [2, 3, 4]],
    [2, { ...leader, established: false }, false, [2, 3]],
    [2, { ...leader, role: 'following' }, false, [2, 3]],
    [3, leader, false, [2, 3]],
    [1, leader, true, [2, 3]],
  ] as const
  for (const [id, status, isFromLeader, ids] of rows) {
    const directory = { members: async () => [{ id: 3 }, { id: 2, status }] } as never
    const replica = replicaWithMembers({ leader: id, peers: own })
    const report = await membersReport(replica, directory, new Map())
    t.deepEqual([report.isFromLeader, report.members.map((one) => one.id)], [isFromLeader, ids])
    t.like(report.members, [
      { pid: 102, host: hostname(), isSilent: false, adopter: ids.length > 2 ? 1 : undefined },
      { connected: false, isSilent: true, isMissing: false },
    ])
  }
  const directory = new Directory(replicaOf({}))
  const query = directory.members()
  t.is(directory.members(), query)
  await query
  t.not(directory.members(), query)
})

test('a member of another directory is missing only if the leader lacks it, or it has no session', async (t) => {
  const directory = { members: async () => [] }
  for (const [leader, connected, isMissing] of [
    [1, false, true],
    [2, undefined, false],
  ] as const) {
    const replica = replicaWithMembers({ leader }, 3)
    const { members } = await membersReport(replica, directory, new Map([[4, 1000]]))
    t.like(members, [
      { id: 3, pid: 103, connected, isMissing },
      { id: 4, pid: undefined, connected: false, isMissing: true, seenAt: 1000 },
    ])
  }
})

test('a process says why it is not ready, and serves without a leader or a session', (t) => {
  replace(t, globalThis, Symbol.for('vivarium.openSessions'), undefined)
  const [closed, ending] = ['the replica is closed', 'this process is shutting down']
  const unsettled = 'this instance waits until the voters are complete'
  const noSession = 'this process has no living session: it has expired, or is not open yet'
  const shutdown = { needsListeners: () => false }
  const viewWith = (...shutdowns: boolean[]): object => {
    const all = new Jobs()
    for (const isEnding of shutdowns)
      addOpenSession({ jobs: Object.assign(new Jobs(all), isEnding && { shutdown }) } as never)
    return { jobs: all }
  }
  const [error, waitingFor] = [new Error('failed'), 'waits']
  const rows: [status: object, view: object, notReady?: string, notServing?: string][] = [
    [{ settled: true }, viewWith(true, false)],
    [{}, viewWith()],
    [{}, viewWith(true, true), ending, ending],
    [{}, { jobs: Object.assign(new Jobs(), { shutdown }) }, ending, ending],
    [{ ownSessions: 0 }, viewWith(), noSession],
    [{ established: false, waitingFor }, viewWith(), 'waits'],
    [{ established: false, waitingFor, error }, viewWith(), 'failed', 'failed'],
    [{ established: false }, { isOver: true }, closed, closed],
    [{ settled: false, waitingFor }, viewWith(), 'waits', 'waits'],
    [{ settled: false }, viewWith(), unsettled, unsettled],
  ]
  for (const [status, view, notReady, notServing] of rows) {
    const replica = replicaOf(status, view)
    t.deepEqual([notReadyReason(replica), notServingReason(replica)], [notReady, notServing])
  }
})

test('each response has its status, its whole text and its headers, and `close` ends all timers', async (t) => {
  const fake = new FakeProcess(t)
  const status = { settled: true, error: new Error('why') }
  const handler = unlocked({ replica: replicaOf(status) }, { path: '/a/v//' })
  const answerTo = async (path: string, fields?: object, state?: object): Promise<unknown[]> => {
    const parts: unknown[] = []
    const write = (...args: unknown[]): number => parts.push(...args)
    const request = { ...REQUEST, url: `/a/v${path}`, ...fields }
    handler(request as never, { writeHead: write, end: write, ...state } as never)
    await fake.advance()
    return parts
  }
  const json = { 'content-type': 'application/json; charset=utf-8' }
  const paths = ['', 'livez', 'readyz', 'servingz', 'metrics', 'status'].map(
    (name) => `/a/v/${name}`,
  )
  const noSession = 'the console needs a session: pass the result of join() to admin()'
  const rows: [path: string, code: number, text: string, headers?: object][] = [
    ['/livez', 503, 'why'],
    ['/servingz', 503, 'why'],
    ['/status', 200, JSON.stringify({ ...OWN, ...status, error: 'why' }, undefined, 2), json],
    ['?a=/', 308, './v/', { location: './v/' }],
    ['/toString', 404, `not found; the paths are ${paths.join(', ')}`],
    ['/api/history?after=1', 200, '{"intervalMs":2000,"samples":[]}', json],
    ['/api/znode', 400, JSON.stringify({ error: 'BAD_ARGUMENTS', message: noSession }), json],
  ]
  const common = {
    'content-type': 'text/plain; charset=utf-8',
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
  }
  for (const [path, code, text, own] of rows) {
    const headers = { ...common, 'content-length': text.length + 1, ...own }
    t.deepEqual(await answerTo(path), [code, headers, `${text}\n`])
    t.deepEqual(await answerTo(path, { method: 'HEAD' }), [code, headers, undefined])
  }
  for (const path of ['/', '/api/members'])
    t.like(await answerTo(path, { method: 'PUT' }), [405, { allow: 'GET, HEAD' }])
  t.deepEqual([await answerTo('/status', {}, { headersSent: true }), fake.warnings], [[], []])
  handler.close()
  t.is(fake.timers.size, 0)
})

test('each error of a route has its HTTP status, and a write without an answer fails after 10 s', async (t) => {
  const fake = new FakeProcess(t)
  const codes = {
    CONNECTION_LOSS: 503,
    SESSION_EXPIRED: 503,
    REPLICA_FAILED: 503,
    OUTCOME_UNKNOWN: 504,
  }
  const rows: (readonly [unknown, number, string, string])[] = [
    ...Object.entries(codes).map(
      ([code, status]) => [errorWith(code), status, code, code] as const,
    ),
    [new DOMException('late', 'TimeoutError'), 504, 'TIMEOUT', 'late'],
    [{ code: 'NO_NODE' }, 500, 'INTERNAL', 'the console has failed'],
  ]
  for (const [thrown, status, error, message] of rows) {
    const directory = { members: () => Promise.reject(thrown) } as never
    const routes = new Console(
      { replica: replicaOf({}) },
      { token: () => 'key', write: false },
      directory,
    )
    const body = `${JSON.stringify({ error, message })}\n`
    t.like(await routes.answerTo('/api/members', REQUEST as never), { status, body })
  }
  const writing = withWriteTimeout(() => new Promise(() => undefined))
  const failing = t.throwsAsync(writing, {
    code: 'OUTCOME_UNKNOWN',
    message: /no answer came within 10000 ms/,
  })
  t.is(await fake.msOf(failing), 10_000)
})

test('writes, jobs and the delay of the event loop are measured in seconds', async (t) => {
  const fake = new FakeProcess(t)
  const setTimer = fake.setTimer.bind(fake)
  fake.setTimer = (run, ms, repeats) => setTimer(run, ms + 125, repeats)
  const [durations, jobs] = [new Durations(), new JobMetrics()]
  const context = { operation: 'create', queue: '/q' }
  for (const step of ['start', 'asyncStart']) {
    for (const name of ['request', 'job'])
      channel(`tracing:vivarium:${name}:${step}`).publish(context)
    await fake.advance(500)
  }
  durations.close()
  const { write, event_loop_delay: delay } = durations.histograms()
  t.deepEqual([write?.sum, jobs.figures().all.durations.sum, delay?.sum], [0.5, 0.5, 3 * 0.125])
})

test('the console opens one session at a time, waits 2 s for it, and closes one that comes too late', async (t) => {
  const fake = new FakeProcess(t)
  const openings: { timeout: number; settle: (outcome: unknown) => void }[] = []
  const replica = {
    openSession: ({ timeout }: { timeout: number }) =>
      new Promise((settle) => openings.push({ timeout, settle })),
  }
  const expired = { state: 'expired', replica, timeout: 7, scope: { prefix: '' } }
  const [first, second] = ['suspended', 'connected'].map((state) => {
    const own = { state, scope: { core: {} }, close: () => (own.state = 'closed') }
    return own
  })
  const session = new ConsoleSession(expired as never)
  const both = Promise.all([session.current(), session.current()])
  t.is(await fake.msOf(both), 2000)
  t.deepEqual([await both, openings.map(({ timeout }) => timeout)], [[expired, expired], [7]])
  const refused = session.current()
  openings[0]?.settle(Promise.reject(errorWith('CONNECTION_LOSS')))
  t.is<unknown, unknown>(await refused, expired)
  const opened = session.current()
  openings[1]?.settle(first)
  t.deepEqual([await opened, await session.current()], [first, first])
  t.is(consoleSessionsOf(replica as never), 1)
  first!.state = 'expired'
  t.is(consoleSessionsOf(replica as never), 0)
  const late = outcomeOf(session.current())
  session.close()
  openings[2]?.settle(second)
  await fake.advance()
  t.deepEqual([late(), second?.state, openings.length], ['resolved', 'closed', 3])
})
