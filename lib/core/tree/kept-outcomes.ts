/**
 * The outcomes that one session keeps until its View confirms them, oldest first.
 *
 * Every tree keeps an outcome for each request in flight. As objects, an outcome and its stat are
 * eleven allocations that survive the collections of the young generation. So the common outcomes
 * are stored as rows of numbers in one array.
 */
import type { Outcome, OutcomeResult } from '../protocol/request.js'
import type { Stat } from '../protocol/stat.js'
import type { KeptOutcome } from './record.js'
import type { Digest } from './txn.js'

// The columns of a row.
const CXID = 0
const HASH = 1
const ZXID = 2
/** The index of the result's kind in `KINDS`, or −1 if the outcome is kept as an object. */
const KIND = 3
const STAT = 4
const COLUMNS = STAT + 11

const KINDS: readonly OutcomeResult['kind'][] = ['none', 'setData', 'create']
/** A ring is halved after this many pushes in a row that left three quarters of it empty. */
const SPARSE_PUSHES_MAX = 1024

export class KeptOutcomes {
  /** A ring of rows. Its capacity is 0 or a power of two. */
  #rows: number[] = []
  /** For each row: the path of a create, or an outcome that does not fit into a row. */
  #objects: (string | Outcome | undefined)[] = []
  #first = 0
  #length = 0
  #sparsePushes = 0

  get length(): number {
    return this.#length
  }

  /** @param index 0 is the oldest outcome. It must be below `length`. */
  cxidAt(index: number): number {
    return this.#rows[this.#slotOf(index) * COLUMNS + CXID]!
  }

  hashAt(index: number): Digest {
    return this.#rows[this.#slotOf(index) * COLUMNS + HASH]!
  }

  push(cxid: number, hash: Digest, outcome: Outcome): void {
    this.#fit()
    const slot = this.#slotOf(this.#length++)
    const rows = this.#rows
    const at = slot * COLUMNS
    const result = outcome.kind === 'ok' ? outcome.result : undefined
    rows[at + CXID] = cxid
    rows[at + HASH] = hash
    rows[at + ZXID] = outcome.zxid
    rows[at + KIND] = result === undefined ? -1 : KINDS.indexOf(result.kind)
    if (result?.kind === 'none') return
    if (result?.kind === 'setData' || result?.kind === 'create') {
      writeStat(rows, at + STAT, result.stat)
      if (result.kind === 'create') this.#objects[slot] = result.path
    } else this.#objects[slot] = outcome
  }

  /** Drops the oldest outcome. There must be one. */
  shift(): void {
    this.#objects[this.#first] = undefined
    this.#first = this.#slotOf(1)
    this.#length -= 1
  }

  toArray(): KeptOutcome[] {
    const kept: KeptOutcome[] = []
    for (let index = 0; index < this.#length; index++) {
      const outcome = this.#outcomeIn(this.#slotOf(index))
      kept.push({ cxid: Math.trunc(this.cxidAt(index)), outcome })
    }
    return kept
  }

  #outcomeIn(slot: number): Outcome {
    const object = this.#objects[slot]
    if (typeof object === 'object') return object
    const rows = this.#rows
    const at = slot * COLUMNS
    const zxid = rows[at + ZXID]!
    if (KINDS[rows[at + KIND]!] === 'none') return { kind: 'ok', zxid, result: { kind: 'none' } }
    const stat = readStat(rows, at + STAT)
    if (object === undefined) return { kind: 'ok', zxid, result: { kind: 'setData', stat } }
    return { kind: 'ok', zxid, result: { kind: 'create', path: object, stat } }
  }

  #slotOf(index: number): number {
    return (this.#first + index) & (this.#objects.length - 1)
  }

  /**
   * Ensures capacity for one more row. The ring shrinks slowly, because each batch of a busy
   * session fills and empties it.
   */
  #fit(): void {
    const capacity = this.#objects.length
    this.#sparsePushes = 4 * (this.#length + 1) <= capacity ? this.#sparsePushes + 1 : 0
    if (this.#length === capacity) this.#resize(Math.max(1, 2 * capacity))
    else if (this.#sparsePushes > SPARSE_PUSHES_MAX) this.#resize(capacity / 2)
  }

  #resize(capacity: number): void {
    const rows = filled(capacity * COLUMNS, Number.NaN)
    const objects = filled<string | Outcome | undefined>(capacity, undefined)
    for (let index = 0; index < this.#length; index++) {
      const slot = this.#slotOf(index)
      objects[index] = this.#objects[slot]
      for (let column = 0; column < COLUMNS; column++)
        rows[index * COLUMNS + column] = this.#rows[slot * COLUMNS + column]!
    }
    this.#rows = rows
    this.#objects = objects
    this.#first = 0
    this.#sparsePushes = 0
  }
}

function filled<T>(length: number, value: T): T[] {
  const array: T[] = []
  array.length = length
  return array.fill(value)
}

function writeStat(rows: number[], at: number, stat: Stat): void {
  rows[at] = stat.czxid
  rows[at + 1] = stat.mzxid
  rows[at + 2] = stat.pzxid
  rows[at + 3] = stat.ctime
  rows[at + 4] = stat.mtime
  rows[at + 5] = stat.version
  rows[at + 6] = stat.cversion
  rows[at + 7] = stat.aversion
  rows[at + 8] = stat.ephemeralOwner
  rows[at + 9] = stat.dataLength
  rows[at + 10] = stat.numChildren
}

/**
 * `Math.trunc` returns a small integer unboxed. One boxed value would make V8 box that field in
 * every later stat.
 */
function readStat(rows: readonly number[], at: number): Stat {
  return Object.freeze({
    czxid: rows[at]!,
    mzxid: rows[at + 1]!,
    pzxid: rows[at + 2]!,
    ctime: rows[at + 3]!,
    mtime: rows[at + 4]!,
    version: Math.trunc(rows[at + 5]!),
    cversion: Math.trunc(rows[at + 6]!),
    aversion: Math.trunc(rows[at + 7]!),
    ephemeralOwner: Math.trunc(rows[at + 8]!),
    dataLength: Math.trunc(rows[at + 9]!),
    numChildren: Math.trunc(rows[at + 10]!),
  })
}
