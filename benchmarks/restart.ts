/** Kills one of three members and starts it again, while the others are idle or write as much as they can. Arguments: numbers of znodes. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { treesFloorMs } from './floor.js'
import { Host } from './host-process.js'
import type { Start } from './host-process.js'
import { machineLine, median, printTable, spread } from './report.js'

const SIZES = [32_000, 200_000, 500_000]
const KILLS = 3
const PAUSE_MS = 1500

async function measure(dir: string, znodes: number): Promise<string[][]> {
  const hosts = [1, 2, 3].map(() => new Host(dir, 3))
  const first = await Promise.all(hosts.map((host) => host.joined))
  const at = first.findIndex(({ isLeader }) => !isLeader)
  const restart = async (name: string, lostFiles: readonly string[] = []): Promise<string[]> => {
    const starts: Start[] = []
    for (let kill = 0; kill < KILLS; kill += 1) {
      await delay(PAUSE_MS)
      await hosts[at]?.end('SIGKILL')
      for (const suffix of lostFiles) await rm(join(dir, `${first[at]?.id}${suffix}`))
      hosts[at] = new Host(dir, 3)
      starts.push(await hosts[at].joined)
    }
    return [
      `${znodes.toLocaleString('en')} znodes, ${name}`,
      spread(starts.map(({ joinMs }) => joinMs / 1000)),
      (median(starts.map(({ cpuMs }) => cpuMs)) / 1000).toFixed(2),
      (treesFloorMs(znodes) / 1000).toFixed(2),
      starts.map(({ synchronizations }) => synchronizations).join(' '),
      starts.map(({ snapshots }) => snapshots).join(' '),
    ]
  }
  try {
    await hosts[at]?.ask('fill', znodes)
    const idle = await restart('others idle')
    for (const [index, host] of hosts.entries()) if (index !== at) void host.ask('load', znodes)
    return [
      idle,
      await restart('others write'),
      await restart('others write, database lost', ['.db', '.db-wal']),
    ]
  } finally {
    await Promise.all(hosts.map((host) => host.end('SIGKILL')))
  }
}

console.log(machineLine())
console.log(
  '\nThe join of a killed member. CPU is the processor time of its own process.\nThe floor only builds two Maps, beside all three members.\n',
)
const dir = await mkdtemp(join(tmpdir(), 'vivarium-bench-'))
try {
  const given = process.argv.slice(2).map(Number)
  const rows: string[][] = []
  for (const znodes of given.length > 0 ? given : SIZES)
    rows.push(...(await measure(join(dir, String(znodes)), znodes)))
  const columns = [
    { title: 'restart', width: 44 },
    { title: 'seconds', width: 18 },
    { title: 'CPU s', width: 6 },
    { title: 'floor s', width: 7 },
    { title: 'synchronizations', width: 16 },
    { title: 'by snapshot', width: 11 },
  ]
  printTable(columns, rows)
} finally {
  await rm(dir, { recursive: true, force: true })
}
