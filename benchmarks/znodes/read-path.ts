/**
 * Reads of the local replica, each beside its floor: `Map.get` of the same keys, and a new result
 * object. The floor of an asynchronous read also awaits a resolved promise. read-path-options.ts
 * has the arguments.
 *
 * A read and its floor take turns over the same keys in the same random order, and the table shows
 * the median of their ratios. The Map holds the very strings that are looked up, which is its best
 * case. Decoded values, and those of the cache and the store, are those of up to 10,000 keys.
 *
 * With writes, each run of reads follows its share of writes of the same keys, up to 100 at
 * a time. A read's time then includes decoding what has changed, and the rate also the writes.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { setImmediate as tick } from 'node:timers/promises'
import type * as Library from '../../lib/index.js'
import type { Session } from '../../lib/index.js'
import type * as Recipes from '../../lib/recipes/index.js'
import { PUBLISHED } from '../harness/host-process.js'
import { machineLine, median, printTable, record } from '../harness/report.js'
import type { LocalRead } from '../harness/report.js'
import { isJson, sizes, valueBytes, writeShare } from './read-path-options.js'

const { open, op }: typeof Library = await import(PUBLISHED)
const { Cache }: typeof Recipes = await import(new URL('recipes.js', PUBLISHED).href)

const CHILDREN_PER_PARENT = 10
const DECODED_KEYS = 10_000
/** The time for one cell. Its first third is a warm-up. */
const CELL_MS = 300
const ROUNDS_MIN = 6
/** A round, and a group of creations, is shorter for large values. */
const WRITES_AT_ONCE = Math.min(100, Math.ceil(1e6 / valueBytes))
const READS_PER_ROUND = Math.ceil(WRITES_AT_ONCE * Math.min(100, 1 / writeShare - 1))
const TEXT = 'x'.repeat(valueBytes - 2)
const VALUE = JSON.stringify(TEXT)

type Read = (path: string) => unknown

interface Contender {
  readonly call: string
  readonly paths: readonly string[]
  readonly read: Read
  readonly floor?: Read
  readonly write?: (path: string) => Promise<unknown>
}

interface Cell extends LocalRead {
  /** The number of different znodes or keys that were read. */
  readonly keys: number
  /** Reads and writes. */
  readonly callsPerSecond: number
}

const dir = await mkdtemp(joinPath(tmpdir(), 'vivarium-bench-'))
const shared = await open({ dir, timeout: 600_000 })
const zk = shared.zk as Session
const store = shared.store('values', { consistency: 'local' })
const leaves: string[] = []
const parents: string[] = []
const map = new Map<string, { readonly version: number }>()

/** Adds parents with ten children each, and the same keys to the Map. */
async function growTo(size: number): Promise<void> {
  while (leaves.length < size) {
    const creations: ReturnType<typeof op.create>[] = []
    const saves: Promise<unknown>[] = []
    for (let made = 0; made < WRITES_AT_ONCE && leaves.length < size; made += 1) {
      const [isHot, child] = [leaves.length < DECODED_KEYS, leaves.length % CHILDREN_PER_PARENT]
      if (child === 0) {
        parents.push(flat(`${isHot ? '/hot' : ''}/parent-${parents.length}`))
        creations.push(op.create(parents.at(-1)!, ''))
      }
      const path = flat(`${parents.at(-1)}/child-${child}`)
      leaves.push(path)
      creations.push(op.create(path, VALUE))
      if (isHot) saves.push(store.set(path, TEXT))
    }
    await Promise.all([zk.multi(creations), ...saves])
    for (const { path } of creations) map.set(path, { version: zk.existsSync(path)!.version })
  }
}

/** Each lookup of a concatenated string would take a detour. */
function flat(text: string): string {
  return Buffer.from(text).toString()
}

function* contenders(): Generator<Contender> {
  const [all, hot] = [shuffled(leaves), shuffled(leaves.slice(0, DECODED_KEYS))]
  const folders = shuffled(parents)
  const [text, json] = [{ encoding: 'utf8' }, { encoding: 'json' }] as const
  const row = (call: string, paths: string[], read: Read): Contender => ({ call, paths, read })
  // A tree's keys were decoded from txns, so `Map.get` must compare their characters.
  const decoded = new Map(Array.from(map, ([path, entry]) => [flat(path), entry]))
  yield row('Map.get, decoded keys', all, (path) => decoded.get(path))
  // Its watch must not slow the writes of other rows.
  const cache = new Cache(zk, '/hot')
  yield { ...row('cache.get', hot, (path) => cache.get(path)), floor: (path) => map.get(path) }
  cache.close()
  yield row('existsSync', all, (path) => zk.existsSync(path))
  yield row('getDataSync (Buffer)', all, (path) => zk.getDataSync(path))
  yield row("getDataSync ('utf8')", hot, (path) => zk.getDataSync(path, text))
  yield row("getDataSync ('json')", hot, (path) => zk.getDataSync(path, json))
  yield row('getChildrenSync (10)', folders, (path) => zk.getChildrenSync(path))
  yield row('await exists', all, (path) => zk.exists(path))
  yield row('await getData (Buffer)', all, (path) => zk.getData(path))
  yield row("await getData ('json')", hot, (path) => zk.getData(path, json))
  yield row('await getChildren (10)', folders, (path) => zk.getChildren(path))
  yield {
    ...row("await store.get ('local')", hot, (key) => store.get(key)),
    write: (key) => store.set(key, TEXT),
  }
}

const floor: Read = (path) => {
  const stat = map.get(path)
  return { data: stat?.version, stat }
}
const awaitedFloor: Read = (path) => Promise.resolve(floor(path))

async function measure({ call, paths, read, write, floor: own = floor }: Contender): Promise<Cell> {
  const [loop, itsFloor] = call.startsWith('await') ? [awaitAll, awaitedFloor] : [readAll, own]
  const rounds: { readMs: number; floorMs: number; writeMs: number; writes: number }[] = []
  // The first read of a key decodes its value.
  await loop(read, paths.slice(0, DECODED_KEYS))
  const endMs = performance.now() + CELL_MS
  for (let owed = 0; rounds.length < ROUNDS_MIN || performance.now() < endMs; owed %= 1) {
    // A blocked thread would lose its session.
    await tick()
    const from = rounds.length * READS_PER_ROUND
    const some = Array.from(
      { length: READS_PER_ROUND },
      (_, at) => paths[(from + at) % paths.length]!,
    )
    owed += (READS_PER_ROUND * writeShare) / (1 - writeShare)
    const [writes, startMs] = [Math.floor(owed), performance.now()]
    const written = Array.from({ length: writes }, (_, at) => some[at % some.length]!)
    await Promise.all(written.map((path) => write?.(path) ?? zk.setData(path, VALUE)))
    const writeMs = performance.now() - startMs
    // The second loop may find the keys in the processor's cache, so the floor has that place.
    const [readMs, floorMs] = [await loop(read, some), await loop(itsFloor, some)]
    rounds.push({ readMs, floorMs, writeMs, writes })
  }
  const warm = rounds.slice(rounds.length / 3)
  const calls = warm.reduce((sum, { writes }) => sum + READS_PER_ROUND + writes, 0)
  const tookMs = warm.reduce((sum, { readMs, writeMs }) => sum + readMs + writeMs, 0)
  return {
    call,
    znodes: leaves.length,
    keys: paths.length,
    ns: (1e6 * median(warm.map(({ readMs }) => readMs))) / READS_PER_ROUND,
    ratio: median(warm.map(({ readMs, floorMs }) => floorMs / readMs)),
    callsPerSecond: Math.round((1000 * calls) / tookMs),
  }
}

/** Returns the time in ms. */
function readAll(read: Read, paths: readonly string[]): number {
  const startMs = performance.now()
  for (const path of paths) if (!read(path)) throw new Error(`${path} is missing`)
  return performance.now() - startMs
}

async function awaitAll(read: Read, paths: readonly string[]): Promise<number> {
  const startMs = performance.now()
  // V8 cannot optimize an iterator away across an `await`.
  for (let at = 0; at < paths.length; at += 1)
    if (!(await read(paths[at]!))) throw new Error(`read ${at} has found nothing`)
  return performance.now() - startMs
}

/** Fisher and Yates, with a fixed seed: the same order on every run. */
function shuffled(paths: readonly string[]): string[] {
  const result = [...paths]
  let seed = 1
  for (let last = result.length - 1; last > 0; last -= 1) {
    seed = (Math.imul(seed, 1664525) + 1013904223) >>> 0
    const other = seed % (last + 1)
    const kept = result[last] ?? ''
    result[last] = result[other] ?? ''
    result[other] = kept
  }
  return result
}

function print(cells: readonly Cell[]): void {
  const table = (title: string, textOf: (cell: Cell) => string): void => {
    console.log(`\n${title}\n`)
    const columns = sizes.map((size) => ({ title: size.toLocaleString('en'), width: 16 }))
    const rows = [...new Set(cells.map(({ call }) => call))].map((call) => [
      call,
      ...cells.filter((cell) => cell.call === call).map(textOf),
    ])
    printTable([{ title: `znodes of ${valueBytes} bytes`, width: 26 }, ...columns], rows)
  }
  console.log(machineLine())
  table(
    'Local reads, and their speed beside Map.get with the same kind of result (1.00 is as fast).',
    ({ ns, ratio }) => `${ns.toFixed(0)} ns, ${ratio.toFixed(2)}`,
  )
  if (sizes.at(-1)! > DECODED_KEYS)
    console.log('\nThe cache, the store and the decoded reads use 10,000 of the keys.')
  if (READS_PER_ROUND < 1000)
    console.log(
      `\nOnly ${READS_PER_ROUND} reads are timed at once, so the clock distorts these figures.`,
    )
  if (writeShare === 0) return
  const percent = Number((100 * writeShare).toPrecision(6))
  table(`Calls per second, of which ${percent}% are durable writes.`, ({ callsPerSecond }) =>
    callsPerSecond.toLocaleString('en'),
  )
}

try {
  const cells: Cell[] = []
  await zk.create('/hot')
  for (const size of sizes) {
    await growTo(size)
    for (const contender of contenders()) cells.push(await measure(contender))
  }
  for (const cell of cells) record(cell)
  const all = { machine: machineLine(), valueBytes, writeShare, reads: cells }
  if (isJson) console.log(JSON.stringify(all, undefined, 2))
  else print(cells)
} finally {
  await shared.close()
  await rm(dir, { recursive: true, force: true })
}
