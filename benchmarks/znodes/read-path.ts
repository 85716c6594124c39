/**
 * Reads of the local replica, each beside its floor: `Map.get` of the same keys, and a new result
 * object. The floor of an asynchronous read also awaits a resolved promise.
 *
 * A read and its floor take turns over the same keys in the same random order, and the table shows
 * the median of their ratios. The Map holds the very strings that are looked up, which is its best
 * case. Decoded values ('utf8', 'json') are those of 10,000 keys, and are decoded before the
 * rounds, as in a cache of configuration.
 *
 * `--short` measures only the two smallest sizes.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { setImmediate as tick } from 'node:timers/promises'
import { types } from 'node:util'
import type * as Library from '../../lib/index.js'
import type { Session } from '../../lib/index.js'
import { PUBLISHED } from '../harness/host-process.js'
import { machineLine, median, printTable, record } from '../harness/report.js'

const { join, op }: typeof Library = await import(PUBLISHED)

const SIZES = process.argv.includes('--short')
  ? [1_000, 10_000]
  : [1_000, 10_000, 100_000, 1_000_000]
const CHILDREN_PER_PARENT = 10
const ROUNDS = 15
const READS_PER_ROUND = 50_000
const WARM_UPS = 5
const DECODED_KEYS = 10_000
const OPERATIONS_PER_MULTI = 1000
const MULTIS_IN_FLIGHT = 8

interface Entry {
  readonly version: number
}

type Read = (path: string) => unknown

interface Contender {
  readonly name: string
  readonly paths: readonly string[]
  readonly read: Read
  readonly floor: Read
}

async function benchReads(): Promise<void> {
  const dir = await mkdtemp(joinPath(tmpdir(), 'vivarium-bench-'))
  const zk = await join({ dir })
  try {
    const rows: string[][] = []
    const forest = new Forest(zk)
    for (const size of SIZES) {
      await forest.growTo(size)
      for (const [index, contender] of contenders(zk, forest).entries()) {
        const row = (rows[index] ??= [contender.name])
        const { ns, ratio } = await measure(contender)
        record({ call: contender.name, znodes: size, ns, ratio })
        row.push(`${ns.toFixed(0)} ns, ${ratio.toFixed(2)}`)
      }
    }
    console.log(
      '\nLocal reads of a session (zk), and their speed beside Map.get with a result object (1.00 is as fast).\n',
    )
    const sizes = SIZES.map((size) => ({ title: size.toLocaleString('en'), width: 15 }))
    printTable([{ title: 'znodes', width: 24 }, ...sizes], rows)
  } finally {
    await zk.close()
    await rm(dir, { recursive: true, force: true })
  }
}

/** Parents with ten children each, and the same keys in a Map. */
class Forest {
  readonly map = new Map<string, Entry>()
  leaves: string[] = []
  parents: string[] = []
  readonly #zk: Session

  constructor(zk: Session) {
    this.#zk = zk
  }

  async growTo(size: number): Promise<void> {
    const operations: ReturnType<typeof op.create>[] = []
    const paths: string[] = []
    while (this.map.size + paths.length < size) {
      const parent = `/parent-${this.parents.length}`
      this.parents.push(parent)
      operations.push(op.create(parent, '{}'))
      paths.push(parent)
      for (let child = 0; child < CHILDREN_PER_PARENT; child += 1) {
        const path = `${parent}/child-${child}`
        operations.push(op.create(path, JSON.stringify({ child, text: 'x'.repeat(80) })))
        paths.push(path)
        this.leaves.push(path)
      }
    }
    await this.#create(operations)
    for (const [index, path] of paths.entries()) {
      this.map.set(path, { version: 0 })
      // A stat is made when it is first asked for: not in the rounds.
      this.#zk.existsSync(path)
      if (index % READS_PER_ROUND === 0) await tick()
    }
    this.leaves = shuffled(this.leaves)
    this.parents = shuffled(this.parents)
  }

  async #create(operations: readonly ReturnType<typeof op.create>[]): Promise<void> {
    let from = 0
    const createOn = async (): Promise<void> => {
      while (from < operations.length) {
        const some = operations.slice(from, from + OPERATIONS_PER_MULTI)
        from += some.length
        await this.#zk.multi(some)
      }
    }
    await Promise.all(Array.from({ length: MULTIS_IN_FLIGHT }, createOn))
  }
}

function contenders(zk: Session, { map, leaves, parents }: Forest): Contender[] {
  const hot = leaves.slice(0, DECODED_KEYS)
  const text = { encoding: 'utf8' } as const
  const json = { encoding: 'json' } as const
  const floor: Read = (path) => {
    const stat = map.get(path)
    return { data: stat?.version, stat }
  }
  const sync = (name: string, paths: readonly string[], read: Read): Contender => ({
    name,
    paths,
    read,
    floor,
  })
  const awaited = (name: string, paths: readonly string[], read: Read): Contender => ({
    name,
    paths,
    read,
    floor: (path) => Promise.resolve(floor(path)),
  })
  // A tree's keys were decoded from txns, so `Map.get` must compare their characters. No read can
  // be faster than this.
  const decoded = new Map(Array.from(map, ([path, entry]) => [Buffer.from(path).toString(), entry]))
  return [
    sync('Map.get, decoded keys', leaves, (path) => decoded.get(path)?.version),
    sync('existsSync', leaves, (path) => zk.existsSync(path)),
    sync('getDataSync (Buffer)', leaves, (path) => zk.getDataSync(path)),
    sync("getDataSync ('utf8')", hot, (path) => zk.getDataSync(path, text)),
    sync("getDataSync ('json')", hot, (path) => zk.getDataSync(path, json)),
    sync('getChildrenSync (10)', parents, (path) => zk.getChildrenSync(path)),
    awaited('await exists', leaves, (path) => zk.exists(path)),
    awaited('await getData (Buffer)', leaves, (path) => zk.getData(path)),
    awaited("await getData ('json')", hot, (path) => zk.getData(path, json)),
  ]
}

async function measure({ paths, read, floor }: Contender): Promise<{ ns: number; ratio: number }> {
  const ratios: number[] = []
  const nanos: number[] = []
  for (let round = 0; round < WARM_UPS + ROUNDS; round += 1) {
    // A blocked thread would lose its session.
    await tick()
    // The second loop may find the keys in the processor's cache, so the floor has that place.
    const took = await nanosPerRead(read, paths, round)
    ratios.push((await nanosPerRead(floor, paths, round)) / took)
    nanos.push(took)
  }
  return { ns: median(nanos.slice(WARM_UPS)), ratio: median(ratios.slice(WARM_UPS)) }
}

async function nanosPerRead(read: Read, paths: readonly string[], round: number): Promise<number> {
  const loop = types.isPromise(read(paths[0]!)) ? awaitAll : readAll
  const start = performance.now()
  const last = await loop(read, paths, round * READS_PER_ROUND)
  if (last === null) throw new Error('a znode is missing')
  return ((performance.now() - start) * 1e6) / READS_PER_ROUND
}

function readAll(read: Read, paths: readonly string[], from: number): unknown {
  let last: unknown
  for (let at = from; at < from + READS_PER_ROUND; at += 1) last = read(paths[at % paths.length]!)
  return last
}

async function awaitAll(read: Read, paths: readonly string[], from: number): Promise<unknown> {
  let last: unknown
  for (let at = from; at < from + READS_PER_ROUND; at += 1)
    last = await read(paths[at % paths.length]!)
  return last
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

console.log(machineLine())
await benchReads()
