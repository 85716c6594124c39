/**
 * The outcomes that one session keeps until its View confirms them, oldest first.
 *
 * Every tree keeps an outcome for each request in flight. As objects, a result and its stat are
 * eleven allocations that survive the collections of the young generation. V8 then allocates all
 * later ones in the old generation. So the common outcomes are stored as numbers.
 */
import { Fifo } from '../base/fifo.js'
import { NumberRing } from '../base/number-ring.js'
import type { OperationResult, Outcome, OutcomeResult } from '../protocol/request.js'
import type { Stat } from '../protocol/stat.js'
import type { KeptOutcome } from './record.js'
import type { Digest } from './txn.js'

// The columns of an outcome's row.
const CXID = 0
const HASH = 1
const ZXID = 2
/** How many of `#numbers` and `#objects` belong to the outcome. */
const NUMBERS = 3
const OBJECTS = 4
const COLUMNS = 5

type Result = OutcomeResult | OperationResult

const KINDS = ['setData', 'create', 'delete', 'check', 'multi', 'none'] as const

export class KeptOutcomes {
  readonly #rows = new NumberRing()
  /**
   * For each result, the index of its kind in `KINDS`, or −1 if it is in `#objects`. Then its stat,
   * or the length and the results of a multi.
   */
  readonly #numbers = new NumberRing()
  /** The paths of creates, the rare results, and the outcomes that are errors. */
  readonly #objects = new Fifo<string | Result | Outcome>()

  get length(): number {
    return this.#rows.length / COLUMNS
  }

  /** @param index 0 is the oldest outcome. It must be below `length`. */
  cxidAt(index: number): number {
    return this.#rows.at(index * COLUMNS + CXID)
  }

  hashAt(index: number): Digest {
    return this.#rows.at(index * COLUMNS + HASH)
  }

  push(cxid: number, hash: Digest, outcome: Outcome): void {
    const numbersBefore = this.#numbers.length
    const objectsBefore = this.#objects.length
    if (outcome.kind === 'ok') this.#write(outcome.result)
    else this.#objects.push(outcome)
    const rows = this.#rows
    rows.push(cxid)
    rows.push(hash)
    rows.push(outcome.zxid)
    rows.push(this.#numbers.length - numbersBefore)
    rows.push(this.#objects.length - objectsBefore)
  }

  /** Drops the oldest outcome. There must be one. */
  shift(): void {
    this.#numbers.drop(Math.trunc(this.#rows.at(NUMBERS)))
    for (let left = this.#rows.at(OBJECTS); left > 0; left--) this.#objects.shift()
    this.#rows.drop(COLUMNS)
  }

  toArray(): KeptOutcome[] {
    let [numberAt, objectAt] = [0, 0]
    const from: Source = {
      number: () => this.#numbers.at(numberAt++),
      object: () => this.#objects.at(objectAt++),
    }
    return Array.from({ length: this.length }, (_, index) => {
      const zxid = this.#rows.at(index * COLUMNS + ZXID)
      const outcome: Outcome =
        this.#rows.at(index * COLUMNS + NUMBERS) === 0
          ? (from.object() as Outcome)
          : { kind: 'ok', zxid, result: readResult(from) as OutcomeResult }
      return { cxid: Math.trunc(this.cxidAt(index)), outcome }
    })
  }

  #write(result: Result): void {
    const numbers = this.#numbers
    const index = (KINDS as readonly string[]).indexOf(result.kind)
    numbers.push(index)
    if (index < 0) this.#objects.push(result)
    if (result.kind === 'create') this.#objects.push(result.path)
    if (result.kind === 'create' || result.kind === 'setData') writeStat(numbers, result.stat)
    else if (result.kind === 'multi') {
      numbers.push(result.results.length)
      for (const each of result.results) this.#write(each)
    }
  }
}

/** Reads the numbers and the objects in the order in which they were written. */
interface Source {
  number(): number
  object(): unknown
}

function readResult(from: Source): Result {
  const kind = KINDS[from.number()]
  if (kind === undefined) return from.object() as Result
  if (kind === 'create') return { kind, path: from.object() as string, stat: readStat(from) }
  if (kind === 'setData') return { kind, stat: readStat(from) }
  if (kind !== 'multi') return { kind }
  const length = from.number()
  return { kind, results: Array.from({ length }, () => readResult(from) as OperationResult) }
}

function writeStat(to: NumberRing, stat: Stat): void {
  to.push(stat.czxid)
  to.push(stat.mzxid)
  to.push(stat.pzxid)
  to.push(stat.ctime)
  to.push(stat.mtime)
  to.push(stat.version)
  to.push(stat.cversion)
  to.push(stat.aversion)
  to.push(stat.ephemeralOwner)
  to.push(stat.dataLength)
  to.push(stat.numChildren)
}

/**
 * `Math.trunc` returns a small integer unboxed. One boxed value would make V8 box that field in
 * every later stat.
 */
function readStat(from: Source): Stat {
  return Object.freeze({
    czxid: from.number(),
    mzxid: from.number(),
    pzxid: from.number(),
    ctime: from.number(),
    mtime: from.number(),
    version: Math.trunc(from.number()),
    cversion: Math.trunc(from.number()),
    aversion: Math.trunc(from.number()),
    ephemeralOwner: Math.trunc(from.number()),
    dataLength: Math.trunc(from.number()),
    numChildren: Math.trunc(from.number()),
  })
}
