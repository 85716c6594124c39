/**
 * The property: while a majority of the voters is healthy and connected, one slow or vanished
 * machine costs the others a pause and nothing else. The real replicas, gateways, clients and
 * `open` run with their default timeouts. A seed chooses the fault, its victim and its moment, the
 * number of voters and the delay of the network.
 */
import { Random } from '../../../lib/core/base/random.js'
import { DEFAULT_TIME_BUDGET, timeBudgetOf } from '../../../lib/core/base/time-budget.js'
import { DEFAULT_REPLICA_TIMING } from '../../../lib/core/replica/options.js'
import { timingOf } from '../../../lib/core/zab/options.js'
import { connectIn } from '../../../lib/client/session/connect.js'
import { checkEnsembleOptions } from '../../../lib/testing/ensemble-options.js'
import { startEnsemble } from '../../../lib/testing/ensemble.js'
import type { Ensemble } from '../../../lib/testing/ensemble.js'
import type { World } from '../../../lib/testing/world.js'
import { ClientMachine } from '../clients/client-machine.js'
import { Gateways } from '../clients/gateways.js'
import { FAULTS, HANGS_AFTER_MS_MAX } from './faults.js'
import type { FaultName } from './faults.js'
import { CONTENDED_LOCK, Service } from './service.js'

export interface Case {
  readonly seed: number
  readonly fault: FaultName
  readonly hits: 'leader' | 'follower'
  readonly size: number
  /** The greatest one-way delay between two machines. */
  readonly delayMs: number
  /** The option `electionTimeout` of each voter. */
  readonly electionTimeoutsMs: readonly number[]
  readonly fsyncMs?: number
  /** No sessions and no fault, so only the leader's own pings keep the followers. */
  readonly isIdle?: boolean
  /** Default: that of the longest election timeout. */
  readonly sessionTimeoutMs?: number
}

export interface Verdict {
  readonly violation: string | undefined
  /** The longest wait of a healthy service for a write. */
  readonly pauseMs: number
  /** The same, without the clients. */
  readonly replicaPauseMs: number
}

/** A service, and the machine of its replica or of its first server. */
interface Placed {
  readonly service: Service
  readonly server: number
  readonly isClient: boolean
}

const NAMES = Object.keys(FAULTS) as FaultName[]
const WORKLOADS = ['idle', 'busy', 'plain'] as const
/** The simulated network varies its latency by half of it. */
const JITTER = 1.5
/** The defaults of the real gateway. */
const GATEWAY = { tickTime: 2000, minSessionTimeout: 500, maxSessionTimeout: 200_000 }

/** @param given Replaces parts of what the seed would choose. */
export function caseOf(seed: number, given: Partial<Case> = {}): Case {
  const random = new Random(seed).fork('case')
  const { size = random.pick([3, 5]), fault = NAMES[seed % NAMES.length]! } = given
  const { electionTimeoutMs } = DEFAULT_TIME_BUDGET
  const isTuned = !fault.startsWith('all disks') && random.chance(0.2)
  const electionTimeoutsMs = Array.from({ length: size }, () =>
    isTuned ? random.pick([1000, electionTimeoutMs, 6000]) : electionTimeoutMs,
  )
  const delayMs = random.pick([1, 20, 50, 80])
  return {
    seed,
    fault,
    hits: random.pick(['leader', 'follower']),
    size,
    delayMs,
    electionTimeoutsMs,
    ...given,
  }
}

export async function simulate(given: Case, trace?: (line: string) => void): Promise<Verdict> {
  const { seed, size, delayMs, electionTimeoutsMs } = given
  const ensemble = await startEnsemble({
    ...checkEnsembleOptions({
      seed,
      time: 'virtual',
      size,
      networkLatency: delayMs / JITTER,
      trace,
    }),
    blocksOnDisk: true,
    timingOf: (id) => {
      return { ...DEFAULT_REPLICA_TIMING, ...timingOf(timeBudgetOf(electionTimeoutsMs[id - 1]!)) }
    },
  })
  try {
    return await run(ensemble, given)
  } finally {
    await ensemble.close()
  }
}

async function run(ensemble: Ensemble, given: Case): Promise<Verdict> {
  const gateways = new Gateways(ensemble, GATEWAY)
  const { world } = gateways.inside
  const random = world.random('failover')
  const budget = timeBudgetOf(Math.max(...given.electionTimeoutsMs))
  world.network.isCalm = true
  await ensemble.until(() => world.processes.every(({ replica }) => replica.status?.established))
  await ensemble.advance(10)
  if (given.isIdle === true) return idle(ensemble, world)
  const leader = ensemble.leader!
  const followers = world.voterIds.filter((id) => id !== leader)
  const victim = given.hits === 'leader' ? leader : random.pick(followers)
  const other = random.pick(world.voterIds.filter((id) => id !== victim))
  const { placed, clients } = await startServices(ensemble, gateways, given, [victim, other])
  const holder = placed.find(
    ({ server, service }) => server !== victim && service.workload === 'idle',
  )
  await holder!.service.hold(CONTENDED_LOCK)
  for (const { service } of placed) service.waitForLock()
  // Long enough for every phase of the heartbeats, the pings and the clients' lease requests.
  await ensemble.advance(3000 + random.integer(5000))

  const { epoch } = world.machine(leader).process!.replica.status!
  const elections = electionsOf(world)
  const faultAt = ensemble.now
  const areAllSlow = given.fault.startsWith('all disks')
  FAULTS[given.fault]({ world, clients, random, leader, victim, fsyncMs: given.fsyncMs })
  const isLeaderLost = given.fault.endsWith('the leader vanishes')
  const slowMs = isLeaderLost ? 75_000 : 45_000
  // A disk that begins to hang stops its member only after the timeout of a call.
  const onsetMs = given.fault.endsWith('then hangs') ? HANGS_AFTER_MS_MAX + budget.callTimeoutMs : 0
  const settledMs = onsetMs + budget.sessionTimeoutMs
  await ensemble.advance(areAllSlow ? slowMs : settledMs + budget.callTimeoutMs)

  const epochs = Math.max(...world.processes.map(({ replica }) => replica.status!.epoch)) - epoch
  // The two ends of a broken link are equally unhealthy, and the leader keeps its majority.
  const isOneLink = given.fault === 'loses one direction of one link'
  const bad = isOneLink && victim === leader ? (leader % given.size) + 1 : victim
  const healthy = placed.filter(({ server, isClient }) => isClient || server !== bad)
  // A checkpoint as the first slow write looks like a failure. Clients then reconnect, and their
  // attempts time out while a txn takes that long.
  const mayElect =
    isLeaderLost ||
    world.machines.some(({ blockedMsMax, fsyncMs = 0 }) => blockedMsMax > 2 * fsyncMs)
  const crawling = mayElect ? replicasWithout(placed, isLeaderLost ? leader : 0) : placed
  const violations = areAllSlow
    ? slowViolations(crawling, ensemble.now)
    : healthy.flatMap((each) => violationsOf(each, bad, faultAt + settledMs, given))
  if (given.fault === 'none' && electionsOf(world) > elections)
    violations.push('a healthy member began an election')
  if (epochs > (areAllSlow && !mayElect ? 0 : 2)) violations.push(`there were ${epochs} elections`)
  const [first] = violations
  const scene = `${victim} is hit at ${faultAt.toFixed(0)}, and ${leader} led`
  return {
    violation: first && `${first} (${scene})`,
    pauseMs: pauseOf(healthy),
    replicaPauseMs: pauseOf(replicasWithout(placed, bad)),
  }
}

async function idle(ensemble: Ensemble, world: World): Promise<Verdict> {
  const elections = electionsOf(world)
  await ensemble.advance(30_000)
  const violation = electionsOf(world) > elections ? 'an idle member began an election' : undefined
  return { violation, pauseMs: 0, replicaPauseMs: 0 }
}

function replicasWithout(placed: readonly Placed[], id: number): Placed[] {
  return placed.filter(({ server, isClient }) => !isClient && server !== id)
}

function pauseOf(placed: readonly Placed[]): number {
  const writes = placed.flatMap(({ service }) => service.writes)
  return Math.max(...writes.map(({ begunAt, endedAt }) => endedAt - begunAt))
}

function electionsOf({ processes }: World): number {
  return processes.reduce((sum, { replica }) => sum + replica.status!.counters['elections']!, 0)
}

/** Each machine gets a replica's service, and each of `servers` a client with each workload. */
async function startServices(
  ensemble: Ensemble,
  gateways: Gateways,
  given: Case,
  servers: readonly number[],
): Promise<{ placed: Placed[]; clients: ClientMachine[] }> {
  const { world } = gateways.inside
  const budget = timeBudgetOf(Math.max(...given.electionTimeoutsMs))
  const { sessionTimeoutMs: sessionTimeout = budget.sessionTimeoutMs } = given
  const options = { resume: true, sessionTimeout }
  const clients: ClientMachine[] = []
  const start = async (server: number, isClient: boolean, workload: Service['workload']) => {
    const name = `${isClient ? 'client' : 'replica'}-${server}-${workload}`
    const random = world.random(name)
    const service = new Service(name, workload, () => ensemble.now, random)
    await ensemble.advance(random.integer(2000))
    if (!isClient) {
      await service.start(await ensemble.join(server, options), budget)
      return { service, server, isClient }
    }
    const machine = new ClientMachine(gateways, name)
    clients.push(machine)
    machine.distanceMs = given.delayMs * random.pick([0, 0.5, 1])
    // The client tries its servers in the given order, because all get the same random number.
    const order = gateways.servers.map(({ name: address, port }) => {
      return { address, rank: port === server ? -1 : random.next() }
    })
    const addresses = order.sort((a, b) => a.rank - b.rank).map(({ address }) => address)
    const environment = { clock: machine, network: machine, random: { next: () => 0 } }
    await service.start(await connectIn(environment, addresses.join(), options), budget)
    return { service, server, isClient }
  }
  const starting = [
    ...world.voterIds.map((id) => start(id, false, id === servers[1] ? 'busy' : 'plain')),
    ...servers.flatMap((id) => WORKLOADS.map((workload) => start(id, true, workload))),
  ]
  let isStarted = false
  const all = Promise.all(starting).finally(() => (isStarted = true))
  await ensemble.until(() => isStarted)
  return { placed: await all, clients }
}

function violationsOf(
  { service, server, isClient }: Placed,
  bad: number,
  settledAt: number,
  { delayMs, electionTimeoutsMs }: Case,
): string[] {
  const { name, workload, lostAt, failures, writes } = service
  if (lostAt !== undefined) return [`${name} lost its lock at ${lostAt.toFixed(0)}`]
  // ZooKeeper's protocol cannot tell the outcome of a plain write after a reconnect. A gateway that
  // waits for members with a longer election timeout closes its connections after `tickTime`, and
  // its clients may then try the bad server.
  const mayFail = (workload === 'plain' && server === bad) || new Set(electionTimeoutsMs).size > 1
  if (isClient && mayFail && failures.length > 0) return []
  if (failures.length > 0) return [`${name}: ${failures[0]}`]
  if (workload === 'idle') return []
  const late = writes.filter(({ begunAt }) => begunAt > settledAt)
  const times = late.map(({ begunAt, endedAt }) => endedAt - begunAt).sort((a, b) => a - b)
  const medianMs = times[times.length >> 1] ?? Infinity
  // A write crosses the network six times, and may wait for earlier ones.
  return medianMs < 16 * delayMs + 100 ? [] : [`${name}: a write still takes ${medianMs} ms`]
}

/** If all disks are slow, calls may time out, but the ensemble must keep a leader and crawl. */
function slowViolations(placed: readonly Placed[], now: number): string[] {
  const stuck = placed.find(({ service: { workload, writes } }) => {
    return workload === 'plain' && !writes.some(({ endedAt }) => endedAt > now - 20_000)
  })
  return stuck === undefined ? [] : [`${stuck.service.name} has stopped writing`]
}
