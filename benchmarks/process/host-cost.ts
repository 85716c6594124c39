/**
 * What a process pays for being a replica: loading, joining, idling, following writes of others,
 * memory, and how long it waits after the leader was killed. Every measured process is a new one;
 * medians are shown.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { startFloorMs } from '../rivals/floor.js'
import { Host, IDLE_MS } from '../harness/host-process.js'
import type { Start } from '../harness/host-process.js'
import { machineLine, median, printTable } from '../harness/report.js'
import { comparisonMissing, startZooKeepers } from '../rivals/zookeeper.js'

const STARTS = 11
const KILLS = 5
/** After its start a process compiles code and collects garbage for some time. */
const SETTLE_MS = 40_000
const ZNODES = 200_000

async function measure(dir: string): Promise<readonly (readonly string[])[]> {
  const starts: Start[] = []
  const floors: number[] = []
  for (let start = 0; start < STARTS; start += 1) {
    const host = new Host(joinPath(dir, `start-${start}`), 1)
    starts.push(await host.joined)
    await host.end()
    floors.push(startFloorMs())
  }
  const at = (name: 'importMs' | 'joinMs'): number => median(starts.map((start) => start[name]))

  const three = [1, 2, 3].map(() => new Host(joinPath(dir, 'three'), 3))
  const ids = await Promise.all(three.map((host) => host.joined))
  await delay(SETTLE_MS)
  const idle = await Promise.all(three.map((host) => host.ask('idle')))
  const leader = ids.findIndex(({ isLeader }) => isLeader)
  const [writer, follower] = [three[leader], three[(leader + 1) % 3]]
  await writer?.ask('write')
  const [written, followed] = await Promise.all([writer?.ask('write'), follower?.ask('follow')])
  const followUs = ((followed ?? 0) * 1000) / (written ?? 1)
  await Promise.all(three.map((host) => host.end()))

  const single = new Host(joinPath(dir, 'single'), 1)
  await single.joined
  const bytes = await single.ask('fill', ZNODES)
  await single.end()
  return [
    ['import', `${at('importMs').toFixed(0)} ms`],
    ['join, on an empty directory', `${at('joinMs').toFixed(0)} ms`],
    ['  its floor: a thread that only loads the dependencies', `${median(floors).toFixed(0)} ms`],
    ['idle, one of three', `${median(idle.map((share) => share * 100)).toFixed(2)} % of a core`],
    ['your event loop, for each 100 B write of another process', `${followUs.toFixed(1)} µs`],
    ['memory, for each znode with 100 B', `${(bytes / ZNODES).toFixed(0)} B`],
    ['a write that waits while the leader is killed', `${(await failover(dir)).toFixed(0)} ms`],
  ]
}

async function measureZooKeeper(dir: string): Promise<readonly (readonly string[])[]> {
  if (comparisonMissing() !== undefined) return []
  const members = await startZooKeepers(joinPath(dir, 'zookeeper'))
  try {
    await delay(SETTLE_MS)
    const before = members.map(({ cpuMs, residentBytes }) => ({ cpuMs, residentBytes }))
    const growthOf = (name: 'cpuMs' | 'residentBytes'): number =>
      median(members.map((member, at) => member[name] - before[at]![name]))
    await delay(IDLE_MS)
    const idlePercent = (100 * growthOf('cpuMs')) / IDLE_MS
    await members[0]?.fill(ZNODES)
    return [
      ['ZooKeeper: an idle server, one of three', `${idlePercent.toFixed(2)} % of a core`],
      [
        'ZooKeeper: memory, for each znode with 100 B',
        `${(growthOf('residentBytes') / ZNODES).toFixed(0)} B`,
      ],
    ]
  } finally {
    await Promise.all(members.map((member) => member.close()))
  }
}

/** Kills the leader while another process writes: the longest time that one of its writes took. */
async function failover(dir: string): Promise<number> {
  const gaps: number[] = []
  for (let kill = 0; kill < KILLS; kill += 1) {
    const hosts = [1, 2, 3].map(() => new Host(joinPath(dir, `kill-${kill}`), 3))
    const ids = await Promise.all(hosts.map((host) => host.joined))
    const leader = ids.findIndex(({ isLeader }) => isLeader)
    const waiting = hosts[(leader + 1) % 3]?.ask('wait')
    await delay(1000)
    await hosts[leader]?.end('SIGKILL')
    gaps.push((await waiting) ?? Number.NaN)
    await Promise.all(hosts.filter((_, index) => index !== leader).map((host) => host.end()))
  }
  return median(gaps)
}

console.log(machineLine())
console.log('\nWhat a process pays for being a replica.\n')
const dir = await mkdtemp(joinPath(tmpdir(), 'vivarium-bench-'))
try {
  const columns = [
    { title: 'what', width: 58 },
    { title: 'median', width: 16 },
  ]
  printTable(columns, [...(await measure(dir)), ...(await measureZooKeeper(dir))])
} finally {
  await rm(dir, { recursive: true, force: true })
}
