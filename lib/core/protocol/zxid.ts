/**
 * The zxid: the position of a txn in the total order, `epoch × 2³² + counter`, as a safe integer.
 *
 * Zxids are compared as numbers. An epoch is below 2²¹ so that the product is exact. The counter of
 * an epoch runs from 1 to 2³² − 1; a leader that reaches its end resigns, and a new epoch begins
 * (ZOOKEEPER-1277). Counter 0 marks the start of an epoch and never belongs to a txn.
 */
import { assert } from '../base/assert.js'

/**
 * A transaction id: the position of a write in the order of all writes, so a later write has a
 * greater zxid. It is the safe integer `epoch × 2³² + counter`. 0 is the position before the first
 * transaction.
 */
export type Zxid = number

/**
 * The number of a leader's term of office, like a term in Raft. An integer below 2²¹ that never
 * decreases within an ensemble.
 */
export type Epoch = number

const COUNTERS = 2 ** 32

/** The first epoch whose zxids would not be safe integers. */
export const EPOCH_MAX: Epoch = 2 ** 21

/** With fewer epochs left, members warn, and the only voter keeps its epoch whenever it can. */
export const EPOCHS_LOW = 200_000

/** Last counter of an epoch; a leader that reaches it resigns instead of proposing. */
export const COUNTER_MAX: number = COUNTERS - 1

/**
 * The greatest fencing token that a restored ensemble can exceed. It leaves about 65,000 epochs for
 * elections.
 */
export const TOKEN_MAX: Zxid = (EPOCH_MAX - 2 ** 16) * COUNTERS - 1

/**
 * How `clockZxid` maps time to epochs: one epoch per five minutes since 2026, until half of all
 * epochs are used in 2035.
 */
const CLOCK_START_MS = 1_767_225_600_000
const CLOCK_EPOCH_MS = 300_000
/**
 * From this epoch on, epochs that are derived from time advance once an hour, so the remaining ones
 * last over a hundred years.
 */
export const HOURLY_EPOCH_MIN: Epoch = EPOCH_MAX / 2
export const HOURLY_EPOCH_MS = 3_600_000
/** A log that begins with this epoch or a later one may begin with any counter. */
const CLOCK_EPOCH_MIN: Epoch = 2 ** 16
/** A clock that is far ahead must leave epochs for elections. */
const CLOCK_EPOCH_MAX: Epoch = EPOCH_MAX - 2 ** 17

/**
 * Derives from the wall clock the zxid after which a new ensemble of instances (descriptor.ts)
 * starts. Its fencing tokens then exceed those of a lost ensemble, unless the lost one used epochs
 * faster than this clock. Half of each epoch's counters stay free for txns.
 */
export function clockZxid(wall: number, counterMax: number): Zxid {
  const elapsedMs = Math.max(0, wall - CLOCK_START_MS)
  const hours = Math.max(0, elapsedMs - HOURLY_EPOCH_MIN * CLOCK_EPOCH_MS) / HOURLY_EPOCH_MS
  const epochs = Math.min(elapsedMs / CLOCK_EPOCH_MS, HOURLY_EPOCH_MIN + hours, CLOCK_EPOCH_MAX)
  const part = epochs < CLOCK_EPOCH_MIN ? 0 : epochs % 1
  return makeZxid(Math.floor(epochs), Math.floor((part * counterMax) / 2))
}

export function isToken(value: unknown): value is Zxid {
  return Number.isInteger(value) && Number(value) >= 0 && Number(value) <= TOKEN_MAX
}

export function makeZxid(epoch: Epoch, counter: number): Zxid {
  assert(
    Number.isInteger(epoch) && epoch >= 0 && epoch < EPOCH_MAX,
    'the epoch of a zxid must be an integer in [0, 2^21)',
  )
  assert(
    Number.isInteger(counter) && counter >= 0 && counter < COUNTERS,
    'the counter of a zxid must be a uint32',
  )
  return epoch * COUNTERS + counter
}

export function epochOf(zxid: Zxid): Epoch {
  return Math.floor(zxid / COUNTERS)
}

export function counterOf(zxid: Zxid): number {
  return zxid % COUNTERS
}

/** `epoch:counter`, for traces and messages. */
export function formatZxid(zxid: Zxid): string {
  return `${epochOf(zxid)}:${counterOf(zxid)}`
}

/**
 * True if `next` may directly follow `last` in a log: as the next one of its epoch, or the first of
 * a later one. Checked when a log is written, sent or read back (ZOOKEEPER-4925).
 */
export function follows(last: Zxid, next: Zxid): boolean {
  if (epochOf(last) === epochOf(next)) return next === last + 1
  if (last === 0 && epochOf(next) >= CLOCK_EPOCH_MIN) return counterOf(next) > 0
  return next > last && counterOf(next) === 1
}
