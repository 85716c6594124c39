/** The rules of one stored schedule. All times are those of the leader's clock. */

export interface Definition {
  /** The cron expressions of the model have the form that `cronOf` returns. */
  readonly when: string | { readonly every: number }
  readonly missed: 'once' | 'skip'
  readonly overlap: boolean
  readonly value: string
}

export interface Schedule extends Definition {
  readonly nextAt: number
  readonly lastAt: number | undefined
  readonly skipped: number
}

/** The ranges of the clock whose times have had their turn, in ascending order. */
export type Settled = readonly (readonly [from: number, to: number])[]

const LATE_MS_MAX = 60_000

/** @param seconds A divisor of 60. */
export function cronOf(seconds: number): string {
  return `*/${seconds} * * * * *`
}

function periodMsOf({ when }: Definition): number {
  return typeof when === 'string' ? 1000 * Number.parseInt(when.slice(2)) : when.every
}

function isSettled(settled: Settled, time: number): boolean {
  return settled.some(([from, to]) => from <= time && time <= to)
}

/** The end of the last range that begins by `now`, or up to a minute later. */
function settledUntil(settled: Settled, now: number): number | undefined {
  return settled.findLast(([from]) => from <= now + LATE_MS_MAX)?.[1]
}

/** The first time after `after` that is not settled. `known` is any time of the schedule. */
function freeTime(times: Definition, settled: Settled, known: number, after: number): number {
  const periodMs = periodMsOf(times)
  let time = known + (Math.floor((after - known) / periodMs) + 1) * periodMs
  while (isSettled(settled, time)) time += periodMs
  return time
}

/** The call `schedule`. Only another `when` changes the times. */
export function define(
  old: Schedule | undefined,
  settled: Settled,
  wanted: Definition,
  now: number,
): Schedule {
  const skipped = wanted.overlap ? 0 : (old?.skipped ?? 0)
  if (old && JSON.stringify(old.when) === JSON.stringify(wanted.when))
    return { ...old, ...wanted, skipped }
  const from = Math.max(now, settledUntil(settled, now) ?? now)
  const nextAt = freeTime(wanted, settled, typeof wanted.when === 'string' ? 0 : from, from)
  return { ...wanted, nextAt, lastAt: old?.lastAt, skipped }
}

/** The txn of a worker that finds the clock set back by more than a minute. It puts no job. */
export function rewind(old: Schedule, settled: Settled, now: number): Schedule {
  if (old.nextAt - periodMsOf(old) <= now + LATE_MS_MAX) return old
  const nextAt = freeTime(old, settled, old.nextAt, settledUntil(settled, now) ?? now)
  return { ...old, nextAt: Math.min(nextAt, old.nextAt) }
}

/**
 * The txn of a worker that has started at `since`. It puts a job for `lastAt` exactly if it changes
 * that field.
 *
 * @param isUnfinished Whether the job of `old.lastAt` is in the queue.
 */
export function advance(
  old: Schedule,
  settled: Settled,
  now: number,
  since: number,
  isUnfinished: boolean,
): Schedule {
  if (now < old.nextAt) return old
  const [lateMs, periodMs] = [now - old.nextAt, periodMsOf(old)]
  const missedMs = lateMs > LATE_MS_MAX ? lateMs : Math.max(Math.min(since, now) - old.nextAt, 0)
  const time = old.nextAt + missedMs - (missedMs % periodMs)
  const next = { ...old, nextAt: freeTime(old, settled, time, time) }
  if (isSettled(settled, time)) return next
  if (old.missed === 'skip' && now - time > LATE_MS_MAX) return next
  if (!old.overlap && isUnfinished) return { ...next, skipped: old.skipped + 1 }
  return { ...next, lastAt: time }
}
