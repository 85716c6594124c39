/**
 * The zxid: the position of a txn in the total order, `epoch × 2³² + counter`, as a safe integer.
 *
 * Zxids are compared as numbers. An epoch is below 2²¹ so that the product is exact. The counter of an epoch runs from
 * 1 to 2³² − 1; a leader that reaches its end resigns, and a new epoch begins (ZOOKEEPER-1277). Counter 0 marks the
 * start of an epoch and never belongs to a txn.
 */
import { assert } from '../base/assert.js'

/** `epoch × 2³² + counter`; 0 is the position before the first txn. */
export type Zxid = number

/** The number of a leader's term; a safe integer below {@link EPOCH_MAX}. */
export type Epoch = number

const COUNTERS = 2 ** 32

/** The first epoch whose zxids would not be safe integers. */
export const EPOCH_MAX: Epoch = 2 ** 21

/** Last counter of an epoch; a leader that reaches it resigns instead of proposing. */
export const COUNTER_MAX: number = COUNTERS - 1

/** The greatest fencing token that a restored ensemble can exceed. It leaves about 65,000 epochs for elections. */
export const TOKEN_MAX: Zxid = (EPOCH_MAX - 2 ** 16) * COUNTERS - 1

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
 * True if `next` may directly follow `last` in a log: as the next one of its epoch, or the first of a later one.
 * Checked when a log is written, sent or read back (ZOOKEEPER-4925).
 */
export function follows(last: Zxid, next: Zxid): boolean {
  if (epochOf(last) === epochOf(next)) return next === last + 1
  return next > last && counterOf(next) === 1
}
