/**
 * The options of one run. All are drawn from the seed. Each kind of fault is on or off (swarm
 * testing).
 */
import { CLEANER_INTERVAL_MS } from '../../../lib/core/base/limits.js'
import { Random } from '../../../lib/core/base/random.js'
import type { ReplicaBounds } from '../../../lib/core/replica/options.js'
import { COUNTER_MAX } from '../../../lib/core/protocol/zxid.js'
import type { Pace } from '../../../lib/core/zab/options.js'
import type { WorldOptions } from '../../../lib/testing/world.js'
import { drawFaults } from './faults/kinds.js'
import type { FaultRates } from './faults/kinds.js'

/** The sets of paths for the workload. The queue and the registers are added to each. */
const PATHS: readonly (readonly string[])[] = [
  ['/a', '/b', '/c', '/a/x', '/a/y', '/q', '/b/z'],
  ['/a', '/a/x', '/a/x/k', '/a/x/k/d', '/ab', '/q'],
  ['/a', '/a/x', '/q'],
  ['/a', '/q'],
]

/** An action of a session. */
export type Act =
  | 'create'
  | 'createSequential'
  | 'setData'
  | 'delete'
  | 'deleteFromQueue'
  | 'multi'
  | 'register'
  | 'syncRead'
  | 'readSync'
  | 'read'
  | 'watchOnce'
  | 'addWatch'
  | 'removeWatches'
  | 'setAcl'
  | 'quota'
  | 'container'

/** The options of the workload. */
export interface WorkloadOptions {
  /** The relative frequency of each action. */
  readonly mix: Readonly<Record<Act, number>>
  /** Fewer paths cause more contention. */
  readonly paths: readonly string[]
  /** Operations of one multi. */
  readonly multiMax: number
  /** Share of the writes that are aborted after they were sent. */
  readonly abort: number
  /** The probability that several sessions open and close before a burst. */
  readonly storm: number
  /** The maximum number of sessions of one View. */
  readonly sessionsMax: number
  /** Persistent watches of one session. */
  readonly persistentMax: number
  /** Listeners of one session that wait for one event. */
  readonly waitingMax: number
  /** Share of the znodes that are created with an ACL. */
  readonly acls: number
  /** Share of the znodes that are created as containers or with a time to live. */
  readonly retained: number
  /** The possible times to live. */
  readonly ttlsMs: readonly number[]
  /** Share of the requests of remote clients that are about quotas. */
  readonly quotas: number
}

/** The options of remote clients. */
export interface RemoteOptions {
  readonly count: number
  /** Mean ms between two bursts of one client. */
  readonly burstEveryMs: number
  /** Probability that a burst is a move. */
  readonly move: number
}

export interface SimOptions extends WorldOptions {
  /** Share of the requests of remote clients that change the voters. */
  readonly voterChanges: number
  readonly faults: FaultRates
  /** The numbers of skipped faults. The other faults do not change. */
  readonly skippedFaults: readonly number[]
  /** True if a majority of the voters loses its data at some moment. */
  readonly losesMajority: boolean
  /** In the end all processes but one are gone permanently, and it hosts every vote. */
  readonly leavesOne: boolean
  /** ms of the phase in which faults happen. */
  readonly faultMs: number
  readonly oneWayPartitions: boolean
  readonly sessionTimeoutsMs: readonly number[]
  readonly sessionsPerView: number
  /** Mean ms between two bursts of one View. */
  readonly burstEveryMs: number
  readonly burstMax: number
  /** The mean time between two syncs of each View's reader; 0 for none. */
  readonly syncEveryMs: number
  readonly dataBytesMax: number
  /** A session with more unsettled requests than this makes no new ones. */
  readonly pipelineMax: number
  readonly workload: WorkloadOptions
  readonly remotes: RemoteOptions
}

/**
 * The maximum drift of monotonic clocks. A lease is a tenth shorter than the session timeout
 * (lib/app/api/lease.ts), so a leader's clock may run 1 / 0.9 times as fast as an owner's: (1 + d)
 * / (1 - d) < 1.11 as long as d < 0.052.
 */
const DRIFTS = [0, 0.001, 0.05]

/** A light workload. */
const CALM = { sessionsPerView: 1, viewsPerProcess: 1, burstEveryMs: 300 } as const

export function drawOptions(seed: number): SimOptions {
  const random = new Random(seed).fork('options')
  const bounds = drawBounds(random.fork('bounds'))
  const tickMs = random.pick([20, 50, 100])
  const silenceMs = tickMs * random.pick([8, 15])
  const changes = random.fork('voter changes')
  const voterChanges = changes.chance(0.2) ? changes.pick([0.02, 0.1, 0.3]) : 0
  // A light workload leaves more time for the events around each change.
  const isCalm = voterChanges > 0 && changes.chance(0.8)
  // This is the default of a shared directory.
  const isAlone = random.fork('alone').chance(0.1)
  const observers =
    voterChanges > 0 || isAlone
      ? changes.range(1, 3)
      : random.fork('observers').pick([0, 0, 0, 0, 0, 0, 1, 1, 2, 3])
  return {
    seed,
    size: isAlone ? 1 : drawSize(random.fork('size')),
    observers,
    hasDirectLinks: observers > 0 && random.fork('direct links').chance(0.7),
    voterChanges,
    // This makes the members listed ones, whose followers can commit before their leader.
    canVotersChange: voterChanges > 0 || changes.chance(0.4),
    timing: {
      tickMs,
      silenceMs,
      initMs: silenceMs * 3,
      finalizeMs: tickMs,
      notificationMs: tickMs,
      notificationMaxMs: tickMs * 8,
      pace: drawPace(random.fork('pace'), tickMs),
    },
    bounds,
    faults: drawFaults(random.fork('faults')),
    skippedFaults: [],
    losesMajority: random.fork('majority').chance(0.04) && voterChanges === 0,
    leavesOne: random.fork('last').chance(0.08),
    faultMs: random.pick([4000, 8000, 15_000]),
    networkLatencyMs: random.pick([0.2, 1, 5]),
    diskLatencyMs: random.pick([0, 0.5, 3, 15]),
    viewLatencyMs: random.pick([0.05, 1, 10]),
    oneWayPartitions: random.chance(0.5),
    sameMachine: random.chance(0.5),
    publishes: random.fork('publishes').chance(0.7),
    throughWire: random.chance(0.25),
    drift: random.pick(DRIFTS),
    sessionTimeoutsMs: random.pick([[400], [1000, 3000], [500, 1000, 2000], [3000, 8000]]),
    sessionsPerView: random.range(1, 3),
    viewsPerProcess: random.pick([1, 1, 2]),
    areViewsWaiting: seed % 3 > 0,
    burstEveryMs: random.pick([10, 30, 100]),
    burstMax: random.pick([3, 10]),
    syncEveryMs: random.fork('syncs').pick([0, 0, 20, 200]),
    dataBytesMax: random.pick([20, 200, 600]),
    // With one proposal at a time, further requests would only wait.
    pipelineMax: bounds.outstandingProposalsMax === 1 ? 5 : random.pick([10, 30, 60]),
    workload: drawWorkload(random.fork('workload')),
    remotes: drawRemotes(random.fork('remotes'), voterChanges > 0),
    ...(isCalm ? CALM : {}),
  }
}

/** Long delays let faults strike while txns wait for their batch. */
function drawPace(random: Random, tickMs: number): Pace | undefined {
  if (random.chance(0.3)) return undefined
  return {
    batchMs: random.pick([5, tickMs / 2]),
    observerMsMax: random.pick([50, tickMs]),
    diskMs: random.pick([50, 200]),
  }
}

/** Mostly three and five; even sizes and the smallest and largest now and then. */
function drawSize(random: Random): number {
  return random.chance(0.8) ? random.pick([3, 3, 5]) : random.pick([1, 2, 4, 6, 7])
}

function drawWorkload(random: Random): WorkloadOptions {
  const weight = (usual: number): number => random.pick([0, usual, usual, usual * 4])
  return {
    mix: {
      // Every workload needs these actions.
      create: random.pick([6, 12]),
      setData: random.pick([6, 12, 30]),
      createSequential: weight(8),
      delete: weight(7),
      deleteFromQueue: random.pick([6, 12]),
      multi: weight(6),
      register: weight(5),
      syncRead: weight(4),
      readSync: weight(8),
      read: weight(8),
      watchOnce: weight(6),
      addWatch: weight(4),
      removeWatches: weight(1),
      setAcl: weight(2),
      quota: weight(1),
      container: weight(2),
    },
    paths: random.pick(PATHS),
    multiMax: random.pick([3, 6]),
    abort: random.pick([0, 0, 0.02]),
    storm: random.pick([0, 0, 0.02, 0.1]),
    sessionsMax: random.pick([4, 8]),
    persistentMax: random.pick([2, 6]),
    waitingMax: random.pick([4, 12]),
    acls: random.pick([0, 0.05, 0.3]),
    retained: random.pick([0, 0.05, 0.3]),
    ttlsMs: random.pick([[100], [300, 1000]]),
    quotas: random.pick([0, 0, 0.1]),
  }
}

function drawRemotes(random: Random, areNeeded: boolean): RemoteOptions {
  const count = random.pick([0, 1, 3, 5])
  return {
    count: areNeeded ? Math.max(3, count) : count,
    burstEveryMs: random.pick([20, 60, 150]),
    move: random.pick([0.02, 0.1, 0.4]),
  }
}

function drawBounds(random: Random): ReplicaBounds {
  return {
    logBytesBeforeSnapshot: random.pick([400, 2000, 8000, 1_000_000]),
    logBytesRetained: random.pick([0, 300, 2000, 20_000]),
    snapshotSliceBytes: random.pick([150, 800, 5000]),
    viewCreditBytes: random.pick([200, 1000, 10_000, 1_000_000]),
    outstandingProposalsMax: random.pick([1, 4, 32, 1000]),
    learnerWindowBytes: random.pick([300, 2000, 1_000_000]),
    counterMax: random.pick([20, 60, 300, COUNTER_MAX, COUNTER_MAX]),
    containerIntervalMs: CLEANER_INTERVAL_MS,
    largeRequestBytes: random.pick([140, 300, 20_000]),
    startsWithNewEpoch: random.pick([0, 0, 2, 10_000]),
    stepRequestBytes: random.pick([1, 500, 65_536]),
  }
}
