/**
 * Requests beside three rivals: Apache ZooKeeper and etcd, where they are installed, and the floor
 * (floor.ts).
 *
 * Each replica has its own process. All contenders take turns, round after round. Ratios are taken
 * within a round, and the table shows their median and range.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { startEtcds } from '../rivals/etcd.js'
import { startFloor } from '../rivals/floor.js'
import { Member } from '../harness/member.js'
import { machineLine, median, printTable, spread } from '../harness/report.js'
import { perSecondOf } from '../harness/run.js'
import type { Run, RunResult, Writer } from '../harness/run.js'
import { comparisonMissing, startZooKeepers } from '../rivals/zookeeper.js'

const ROUNDS = 7
/** The compilers of Java and Node need some ten thousand requests. */
const WARM_UPS = 4
const RUN_MS = 800
const PAUSE_MS = 400
const MANY = 1000

type Ensemble = readonly Writer[]
type Ensembles = Readonly<Record<'one' | 'three' | 'zooKeeper' | 'etcd' | 'floor', Ensemble>>

/** A line of the table. */
interface Line {
  readonly name: string
  readonly run: Run
  /** The members that send requests: those of Vivarium, ZooKeeper, etcd and the floor. */
  readonly contenders: readonly Ensemble[]
}

const PLACES = {
  'the leader': (all: Ensemble): Ensemble => all.filter(({ isLeader }) => isLeader),
  'a follower': (all: Ensemble): Ensemble => all.filter(({ isLeader }) => !isLeader).slice(0, 1),
  each: (all: Ensemble): Ensemble => all,
}

function linesOf({ one, three, zooKeeper, etcd, floor }: Ensembles): Line[] {
  const line = (
    bytes: number,
    outstanding: number,
    place: keyof typeof PLACES,
    all: Ensemble[],
    isRead = false,
  ): Line => ({
    name: `${isRead ? 'read' : 'write'} ${bytes} B, ${outstanding} at ${all[0] === one ? 'the only replica' : place}`,
    run: { bytes, outstanding, isRead, durationMs: RUN_MS },
    contenders: all.map(PLACES[place]),
  })
  return [
    line(1024, 1, 'each', [one]),
    line(1024, 1, 'the leader', [three, zooKeeper, etcd, floor]),
    line(1024, 1, 'a follower', [three, zooKeeper, etcd, floor]),
    line(1024, 1, 'a follower', [three, zooKeeper, etcd], true),
    line(1024, MANY, 'each', [one]),
    ...[1024, 100].flatMap((bytes) => [
      line(bytes, MANY, 'a follower', [three, zooKeeper]),
      line(bytes, MANY, 'each', [three, zooKeeper]),
    ]),
  ]
}

/** For each contender, the results of its members. */
type Round = readonly (readonly RunResult[])[]

async function runRound({ run, contenders }: Line): Promise<Round> {
  const round: RunResult[][] = []
  for (const members of contenders) {
    round.push(await Promise.all(members.map((member) => member.run(run))))
    // Checkpoints and snapshots follow pipelined writes. They must not slow the next contender.
    if (run.outstanding > 1) await delay(PAUSE_MS)
  }
  return round
}

/** Rates are those of all members together, and latencies those of the first. */
function rowOf(name: string, rounds: readonly Round[]): string[] {
  const rates = (contender: number): number[] =>
    rounds.map((round) => perSecondOf(round[contender] ?? []))
  const rate = (contender: number): string => {
    const perSecond = Math.round(median(rates(contender)))
    return perSecond === 0 ? '' : perSecond.toLocaleString('en')
  }
  const ratio = (rival: number): string =>
    rate(rival) && spread(rates(rival).map((perSecond, at) => rates(0)[at]! / perSecond))
  const latency = (which: keyof RunResult): string =>
    median(rounds.map(([own]) => own![0]![which])).toFixed(2)
  return [name, rate(0), latency('medianMs'), latency('p99Ms'), rate(1), ...[1, 2, 3].map(ratio)]
}

async function compare(lines: readonly Line[]): Promise<void> {
  const rounds = lines.map((): Round[] => [])
  for (let round = -WARM_UPS; round < ROUNDS; round += 1) {
    for (const [index, line] of lines.entries()) rounds[index]?.push(await runRound(line))
  }
  console.log(
    '\nCalls of zk.setData and zk.getData per second, and their ratio to each rival (more is faster).\n',
  )
  printTable(
    [
      { title: 'outstanding requests', width: 38 },
      { title: 'per second', width: 10 },
      { title: 'median ms', width: 9 },
      { title: 'p99 ms', width: 7 },
      { title: 'ZooKeeper /s', width: 12 },
      { title: '× ZooKeeper', width: 20 },
      { title: '× etcd', width: 22 },
      { title: '× floor', width: 14 },
    ],
    lines.map(({ name }, index) => rowOf(name, rounds[index]?.slice(WARM_UPS) ?? [])),
  )
}

/**
 * Shows pauses. The first run writes enough for several snapshots. The second one ends the leader.
 */
async function printLongestWrites(name: string, ensemble: Ensemble): Promise<void> {
  const [follower] = PLACES['a follower'](ensemble)
  if (follower === undefined) return
  const steady = await follower.run({ outstanding: 32, bytes: 1024, durationMs: 15_000 })
  const failover = follower.run({ outstanding: 1, bytes: 1024, durationMs: 2000 })
  await delay(1000)
  await PLACES['the leader'](ensemble)[0]?.close()
  console.log(
    `${name}: the longest of ${steady.requests} writes, 32 at a time, took ${steady.longestMs.toFixed(0)} ms; ` +
      `a write while the leader is killed ${(await failover).longestMs.toFixed(0)} ms`,
  )
}

async function startEnsemble(dir: string, size: number): Promise<Ensemble> {
  const members = Array.from({ length: size }, () => new Member({ dir, size }))
  await Promise.all(members.map((member) => member.joined()))
  return members
}

console.log(machineLine())
const dir = await mkdtemp(join(tmpdir(), 'vivarium-bench-'))
const started: Writer[] = []
const keep = (ensemble: Ensemble): Ensemble => {
  started.push(...ensemble)
  return ensemble
}
try {
  const missing = comparisonMissing()
  if (missing !== undefined) console.log(`\nWithout ZooKeeper: ${missing}`)
  const all: Ensembles = {
    one: keep(await startEnsemble(join(dir, 'one'), 1)),
    three: keep(await startEnsemble(join(dir, 'three'), 3)),
    zooKeeper: missing === undefined ? keep(await startZooKeepers(join(dir, 'zookeeper'))) : [],
    etcd: keep(await startEtcds(join(dir, 'etcd'))),
    floor: keep(await startFloor(dir)),
  }
  if (all.etcd.length === 0) console.log('\nWithout etcd: it is not on the path')
  await compare(linesOf(all))
  console.log()
  await printLongestWrites('Vivarium', all.three)
  await printLongestWrites('ZooKeeper', all.zooKeeper)
} finally {
  await Promise.all(started.map((writer) => writer.close()))
  await rm(dir, { recursive: true, force: true })
}
