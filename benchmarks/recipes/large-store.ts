/**
 * A `Store` with many keys: how long its first reading and its checkpoints block the event loop,
 * and the bytes that a write costs the disk.
 *
 *   node dist/benchmarks/recipes/large-store.js [--checkout <a built checkout>] [numbers of keys]
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { PerformanceObserver } from 'node:perf_hooks'
import type { PerformanceEntry } from 'node:perf_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import type * as Library from 'vivarium'
import type * as Recipes from 'vivarium/recipes'
import { machineLine, printRow, printTable, quantile } from '../harness/report.js'

const CALLERS = 200
/** The measured writes replace each key this often, but there are at least `WRITES_MIN`. */
const REWRITES = 2
const WRITES_MIN = 500_000
const VALUE = 'x'.repeat(50)
const COLUMNS = [
  { title: 'keys', width: 9 },
  { title: 'ready(), ms', width: 11 },
  { title: 'its pauses, ms', width: 18 },
  { title: 'pauses of writes, ms', width: 20 },
  { title: 'bytes a write', width: 13 },
  { title: 'in snapshots', width: 12 },
]

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { checkout: { type: 'string' } },
})
const checkout = resolve(values.checkout ?? fileURLToPath(new URL('../../..', import.meta.url)))
const urlOf = (name: string): string => pathToFileURL(join(checkout, 'dist/module', name)).href
const library = (await import(urlOf('index.js'))) as typeof Library
const { Store } = (await import(urlOf('recipes.js'))) as typeof Recipes

const collections: PerformanceEntry[] = []
new PerformanceObserver((list) => collections.push(...list.getEntries())).observe({ type: 'gc' })

/**
 * Returns the 99th percentile and the longest of the event loop's pauses, and the longest without
 * garbage collection.
 */
async function pausesOf(work: () => Promise<unknown>): Promise<string> {
  const times = [performance.now()]
  const timer = setInterval(() => times.push(performance.now()), 1)
  await work()
  await delay(20)
  clearInterval(timer)
  const pauses = times.slice(1).map((time, at) => time - times[at]!)
  const own = [...pauses]
  let at = 0
  for (const { startTime, duration } of collections.splice(0)) {
    while (at < own.length - 1 && times[at + 1]! <= startTime) at += 1
    if (startTime >= times[0]!) own[at]! -= duration
  }
  return [quantile(pauses, 0.99), quantile(pauses, 1), quantile(own, 1)].map(Math.round).join(' / ')
}

async function write(store: Recipes.Store, keys: number, writes: number): Promise<void> {
  let next = 0
  const caller = async (): Promise<void> => {
    while (next < writes) await store.set(`key-${next++ % keys}`, VALUE)
  }
  await Promise.all(Array.from({ length: CALLERS }, caller))
}

/** The bytes that this process has passed to the disk. */
function writtenBytes(): number {
  return Number(/^write_bytes: (\d+)/m.exec(readFileSync('/proc/self/io', 'utf8'))?.[1])
}

async function cellsOf(dir: string, keys: number): Promise<string[]> {
  const writer = await library.join({ dir, sessionTimeout: 60_000 })
  const store = new Store(writer, '/keys')
  await write(store, keys, keys)
  let snapshotBytes = 0
  const onSnapshot = (trace: unknown): void => {
    snapshotBytes += (trace as { bytes: number }).bytes
  }
  subscribe('vivarium:snapshot', onSnapshot)
  const [writes, before] = [Math.max(REWRITES * keys, WRITES_MIN), writtenBytes()]
  const writing = await pausesOf(() => write(store, keys, writes))
  const bytes = [writtenBytes() - before, snapshotBytes].map((all) => Math.round(all / writes))
  unsubscribe('vivarium:snapshot', onSnapshot)
  await writer.close()

  const reader = await library.join({ dir, sessionTimeout: 60_000 })
  const begun = performance.now()
  const reading = await pausesOf(() => new Store(reader, '/keys').ready())
  const readyMs = Math.round(performance.now() - begun)
  await reader.close()
  return [keys, readyMs, reading, writing, ...bytes].map((cell) => cell.toLocaleString('en'))
}

if (process.platform === 'linux') {
  console.log(machineLine())
  console.log(
    '\nPauses: the 99th percentile / the longest / the longest without garbage collection.',
  )
  console.log('In snapshots: the size of the state in all snapshots, for each write.\n')
  printTable(COLUMNS, [])
  for (const keys of positionals.length > 0 ? positionals.map(Number) : [1e4, 1e5, 1e6]) {
    const dir = mkdtempSync(join(tmpdir(), 'vivarium-bench-'))
    try {
      printRow(COLUMNS, await cellsOf(dir, keys))
    } finally {
      rmSync(dir, { recursive: true, force: true })
    }
  }
} else console.log('Skipped the large store: it needs /proc.')
