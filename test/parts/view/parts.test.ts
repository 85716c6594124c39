// The parts of a View that its sessions, its gateway and its metrics rely on, each by itself.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import test from 'ava'
import { RemoteCore } from '../../../lib/app/view/gateway-session.js'
import { ReplicaTraces, subscribedKinds } from '../../../lib/app/view/replica-traces.js'
import { ViewSessions } from '../../../lib/app/view/session-table.js'
import {
  failoverOf,
  failureCause,
  metricsOf,
  roleMetricsOf,
  silent,
  stopped,
} from '../../../lib/app/view/status.js'
import { Resizes } from '../../../lib/app/view/wanted-size.js'
import { WatchTable } from '../../../lib/core/tree/watches.js'
import { VirtualClock } from '../session/virtual-clock.js'

test('a replica traces a kind of event exactly while its channel has a subscriber', (t) => {
  const traces = new ReplicaTraces()
  for (const kind of ['election', 'snapshot', 'fsync'] as const) {
    const messages: unknown[] = []
    const listener = (message: unknown): void => void messages.push(message)
    subscribe(`vivarium:${kind}`, listener)
    const subscribed = [subscribedKinds(), traces.change(), traces.change()]
    traces.publish(2, [{ kind, durationMs: 5 }] as never)
    unsubscribe(`vivarium:${kind}`, listener)
    t.deepEqual([...subscribed, traces.change()], [[kind], [kind], undefined, []])
    t.deepEqual(messages, [{ replica: 2, durationMs: 5 }])
  }
})

test('a remote session may have 16 MiB of watches at a time, however many it has had', (t) => {
  const watches = new WatchTable(() => Infinity)
  const session = new RemoteCore({ localState: { watches } } as never, 1000, Buffer.of(), {
    auth: [],
  } as never)
  // With the 200 bytes of its entry, each watch takes 4 KiB.
  const pathOf = (number: number): string => `/${number}`.padEnd(3896, 'x')
  for (let number = 0; number < 4096; number++) session.addWatch(pathOf(number), 'data')
  session.addWatch(pathOf(0), 'child')
  t.like(
    t.throws(() => session.addWatch('/a', 'data')),
    { code: 'OVERLOADED', message: 'the session has too many watches', path: '/a' },
  )
  t.true(session.removeWatch(pathOf(1), 'any'))
  session.addWatch(pathOf(4096), 'data')
  t.true(session.hasWatch(pathOf(4096), 'data'))
  t.throws(() => session.addWatch('/a', 'data'), { code: 'OVERLOADED' })
})

test('a remote session is renewed after each sign of life, until the leader has confirmed that', (t) => {
  const clock = new VirtualClock()
  const session = new RemoteCore({ blocks: clock } as never, 1000, Buffer.of(), {
    auth: [],
  } as never)
  const now = (): { mono: number; wall: number } => ({ mono: clock.mono(), wall: clock.wall() })
  const first = now()
  t.deepEqual(
    [session.takeHeartbeatDue(first), session.takeHeartbeatDue(first), session.leaseAgeMs],
    [true, true, Infinity],
  )
  session.confirm(first)
  session.confirm({ mono: 0, wall: 0 })
  clock.advance(30)
  t.deepEqual([session.takeHeartbeatDue(now()), session.leaseAgeMs], [false, 30])
  session.touch()
  // The machine was suspended.
  clock.offset += 500
  t.deepEqual([session.takeHeartbeatDue(now()), session.leaseAgeMs], [true, 530])
})

test('a snapshot keeps, moves or expires each session, and says which outcomes are unknown', (t) => {
  const table = new ViewSessions(
    () => undefined,
    () => undefined,
  )
  const seen: string[] = []
  for (const id of [1, 2, 3]) {
    const end = (why: string, refusal: { code: string; cause?: unknown }, error: Error): unknown =>
      seen.push(`${why}, ${refusal.code}, ${refusal.cause === error}: ${error.message}`)
    table.own.set(id, { id, attached: id, end, onRecord: () => seen.push('kept') } as never)
  }
  table.onSnapshot({
    sessions: new Map([
      [1, { attached: 1 }],
      [2, { attached: 9 }],
    ]),
  } as never)
  t.deepEqual(seen, [
    'kept',
    'moved, SESSION_MOVED, false: another connection has attached the session',
    'expired, SESSION_EXPIRED, true: the outcome of the request is unknown: the session expired before this replica learned the outcome',
  ])
})

const LEADING = {
  id: 1,
  role: 'leading',
  leader: 1,
  epoch: 4,
  established: true,
  connected: [2, 3],
  peers: [
    { id: 1, voter: true },
    { id: 2, voter: true, lagTxns: 7 },
    { id: 3, voter: false, lagTxns: 9 },
  ],
}

test('the metrics show the status under their own names, and the lag only of voters', (t) => {
  const status = {
    ...LEADING,
    ownSessions: 11,
    sessions: 12,
    watches: 13,
    znodes: 14,
    ephemerals: 15,
    bytes: 16,
    bytesLimit: 17,
  }
  t.deepEqual(metricsOf({ status: () => status as never }, { fsyncs: 10 }), {
    fsyncs: 10,
    sessions: 11,
    ensembleSessions: 12,
    watches: 13,
    znodes: 14,
    ephemerals: 15,
    treeBytes: 16,
    treeBytesLimit: 17,
    epoch: 4,
    established: 1,
    leading: 1,
    connected: 2,
    lagTxnsMax: 7,
  })
  t.like(roleMetricsOf({ ...LEADING, established: false } as never), { established: 0, leading: 0 })
  t.like(roleMetricsOf({ ...LEADING, role: 'following' } as never), { established: 1, leading: 0 })
})

test('a replica that has stopped or is silent shows no leader', (t) => {
  const looking = { role: 'looking', leader: undefined, established: false, epoch: 4 }
  t.like(silent(LEADING as never), {
    ...looking,
    waitingFor: 'the thread of this replica, which does not answer (its disk may hang)',
  })
  const last = stopped(LEADING as never)
  t.like(last, looking)
  t.deepEqual(
    [
      last.connected,
      last.stalled,
      last.peers.map(({ connected, lagTxns }) => lagTxns ?? connected),
    ],
    [[], [], [true, false, false]],
  )
  t.deepEqual(failoverOf(undefined), { electionTimeoutMs: 3000, spansMachines: false })
  t.like(failureCause('DAMAGED', 'why'), { code: 'DAMAGED', message: 'why' })
  t.like(failureCause('EIO', 'why'), { code: undefined, message: 'why' })
})

test('the thread is told the greatest size of the resizes in progress', (t) => {
  const sizes: number[] = []
  const resizes = Object.assign(new Resizes(), {
    thread: { wantSize: (size: number) => sizes.push(size) },
  })
  const [endFive, endThree] = [resizes.begin(5), resizes.begin(3)]
  endFive()
  endThree()
  t.deepEqual(sizes, [5, 5, 3, 0])
})
