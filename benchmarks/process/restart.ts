/**
 * Kills one of three members and starts it again, while the others are idle or write as much as
 * they can. Arguments: numbers of znodes.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { treesFloorMs } from '../rivals/floor.js'
import { Host } from '../harness/host-process.js'
import type { Start } from '../harness/host-process.js'
import { machineLine, median, printTable, spread } from '../harness/report.js'
import { comparisonMissing, startZooKeepers } from '../rivals/zookeeper.js'

const SIZES = [32_000, 200_000, 500_000]
const KILLS = 3
const PAUSE_MS = 1500

/** The rate at which the hosts write until `wait` resolves. */
async function writesPerSecond(
  hosts: readonly Host[],
  wait: () => Promise<unknown>,
): Promise<number> {
  const count = async (): Promise<number> =>
    (await Promise.all(hosts.map((host) => host.ask('loaded')))).reduce((sum, each) => sum + each)
  const first = await count()
  const begun = performance.now()
  await wait()
  return (((await count()) - first) * 1000) / (performance.now() - begun)
}

async function measure(dir: string, znodes: number): Promise<string[][]> {
  const hosts = [1, 2, 3].map(() => new Host(dir, 3))
  const first = await Promise.all(hosts.map((host) => host.joined))
  const at = first.findIndex(({ isLeader }) => !isLeader)
  const others = hosts.filter((_, index) => index !== at)
  const start = (): Promise<Start> => (hosts[at] = new Host(dir, 3)).joined
  const restart = async (name: string, lostFiles: readonly string[] = []): Promise<string[]> => {
    const starts: Start[] = []
    const before: number[] = []
    const during: number[] = []
    for (let kill = 0; kill < KILLS; kill += 1) {
      before.push(await writesPerSecond(others, () => delay(PAUSE_MS)))
      await hosts[at]?.end('SIGKILL')
      for (const suffix of lostFiles) await rm(join(dir, `${first[at]?.id}${suffix}`))
      during.push(await writesPerSecond(others, async () => starts.push(await start())))
    }
    return [
      `${znodes.toLocaleString('en')} znodes, ${name}`,
      spread(starts.map(({ joinMs }) => joinMs / 1000)),
      (median(starts.map(({ cpuMs }) => cpuMs)) / 1000).toFixed(2),
      (treesFloorMs(znodes) / 1000).toFixed(2),
      [before, during].map((rates) => Math.round(median(rates)).toLocaleString('en')).join(' → '),
      starts.map(({ synchronizations }) => synchronizations).join(' '),
      starts.map(({ snapshots }) => snapshots).join(' '),
    ]
  }
  const load = (): void => {
    for (const host of others) void host.ask('load', znodes)
  }
  try {
    await hosts[at]?.ask('fill', znodes)
    const idle = await restart('others idle')
    load()
    return [
      idle,
      await restart('others write'),
      await restart('others write, database lost', ['.db', '.db-wal']),
    ]
  } finally {
    await Promise.all(hosts.map((host) => host.end('SIGKILL')))
  }
}

/**
 * The seconds of the same three restarts for ZooKeeper. It runs afterwards, because each load takes
 * the whole machine.
 */
async function measureZooKeeper(dir: string, znodes: number): Promise<string[]> {
  const members = await startZooKeepers(dir)
  const follower = members.find(({ isLeader }) => !isLeader)!
  const restart = async (isDataLost = false): Promise<string> => {
    const seconds: number[] = []
    for (let kill = 0; kill < KILLS; kill += 1) {
      await delay(PAUSE_MS)
      seconds.push((await follower.restart(isDataLost)) / 1000)
    }
    return spread(seconds)
  }
  try {
    await follower.fill(znodes)
    const idle = await restart()
    for (const member of members) if (member !== follower) member.load(znodes)
    return [idle, await restart(), await restart(true)]
  } finally {
    await Promise.all(members.map((member) => member.close()))
  }
}

console.log(machineLine())
console.log(
  '\nThe join of a killed member. CPU is the processor time of its own process.\nThe floor only builds two Maps, beside all three members.\nThe writes are those of the others, before the kill and during the start.\n',
)
const missing = comparisonMissing()
if (missing !== undefined) console.log(`Without ZooKeeper: ${missing}\n`)
const dir = await mkdtemp(join(tmpdir(), 'vivarium-bench-'))
try {
  const given = process.argv.slice(2).map(Number)
  const rows: string[][] = []
  for (const znodes of given.length > 0 ? given : SIZES) {
    const own = await measure(join(dir, String(znodes)), znodes)
    const rival =
      missing === undefined ? await measureZooKeeper(join(dir, `zookeeper-${znodes}`), znodes) : []
    rows.push(...own.map((row, at) => row.toSpliced(2, 0, rival[at] ?? '')))
  }
  const columns = [
    { title: 'restart', width: 46 },
    { title: 'seconds', width: 18 },
    { title: 'ZooKeeper s', width: 18 },
    { title: 'CPU s', width: 6 },
    { title: 'floor s', width: 7 },
    { title: 'writes/s', width: 15 },
    { title: 'synchronizations', width: 16 },
    { title: 'by snapshot', width: 11 },
  ]
  printTable(columns, rows)
} finally {
  await rm(dir, { recursive: true, force: true })
}
