/**
 * How long writes pause when the leader's process ends, and how much its successor grows. Three
 * processes share a directory, with one voter and with three. Options: `--rounds 5`,
 * `--znodes 0,200000`, `--sizes 1,3`, and `--checkout DIR` to measure another built checkout as
 * well.
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { machineLine, median, printRow, spread } from '../harness/report.js'
import type { Actions } from './handover-process.js'

/** The time for a new process to catch up, and for snapshots to end. */
const SETTLE_MS = 2000

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '5' },
    znodes: { type: 'string', default: '0,200000' },
    sizes: { type: 'string', default: '1,3' },
    checkout: { type: 'string' },
  },
})

async function call<Name extends keyof Actions>(
  child: ChildProcess,
  name: Name,
  argument?: number,
): Promise<Awaited<ReturnType<Actions[Name]>>> {
  child.send([name, argument])
  const [{ result }] = await once(child, 'message')
  return result
}

async function measure(args: readonly string[], znodes: number): Promise<string[]> {
  const children = new Set<ChildProcess>()
  const start = async (): Promise<void> => {
    const child = fork(new URL('./handover-process.js', import.meta.url), args)
    children.add(child.once('exit', () => children.delete(child)))
    await once(child, 'message')
  }
  const pausesMs = { drain: [] as number[], kill: [] as number[] }
  const growthMib: number[] = []
  let failures = 0
  const replaceLeader = async (way: keyof typeof pausesMs): Promise<void> => {
    await delay(SETTLE_MS)
    const all = [...children]
    const hosts = await Promise.all(all.map((child) => call(child, 'hostsLeader')))
    const leader = all.splice(hosts.indexOf(true), 1)[0]!
    const weigh = (): Promise<number[]> => Promise.all(all.map((each) => call(each, 'residentMib')))
    await call(all[0]!, 'startProbe')
    await delay(200)
    const before = await weigh()
    if (way === 'drain') leader.send(['drain'])
    else leader.kill('SIGKILL')
    await once(leader, 'exit')
    // This includes the snapshot that a successor may take.
    await delay(SETTLE_MS)
    const probe = await call(all[0]!, 'stopProbe')
    pausesMs[way].push(probe.longestMs)
    failures += probe.failures
    growthMib.push(Math.max(...(await weigh()).map((mib, at) => mib - before[at]!)))
    await start()
  }
  try {
    await Promise.all([start(), start(), start()])
    await call([...children][0]!, 'fill', znodes)
    for (let round = 0; round < Number(values.rounds); round++) {
      await replaceLeader('drain')
      await replaceLeader('kill')
    }
    await delay(SETTLE_MS)
    const rate = await call([...children].at(-1)!, 'writesPerSecond', 3000)
    const pauses = [spread(pausesMs.drain, 0), spread(pausesMs.kill, 0)]
    return [...pauses, median(growthMib).toFixed(0), String(failures), rate.toFixed(0)]
  } finally {
    const exits = [...children].map((child) => once(child, 'exit'))
    for (const child of children) child.kill('SIGKILL')
    await Promise.all(exits)
  }
}

const COLUMNS = [
  { title: 'ensemble', width: 44 },
  { title: 'drain ms', width: 20 },
  { title: 'kill ms', width: 20 },
  { title: 'growth MiB', width: 10 },
  { title: 'failed calls', width: 12 },
  { title: 'writes/s afterwards', width: 19 },
]

console.log(`${machineLine()}\n`)
printRow(
  COLUMNS,
  COLUMNS.map(({ title }) => title),
)
for (const znodes of values.znodes.split(',').map(Number)) {
  for (const size of values.sizes.split(',')) {
    for (const checkout of values.checkout === undefined ? [[]] : [[], [values.checkout]]) {
      const dir = await mkdtemp(join(tmpdir(), 'vivarium-bench-'))
      const title = [`size ${size}`, `${znodes.toLocaleString('en')} znodes`, ...checkout]
      try {
        printRow(COLUMNS, [title.join(', '), ...(await measure([dir, size, ...checkout], znodes))])
      } finally {
        await rm(dir, { recursive: true, force: true })
      }
    }
  }
}
