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

const LATE_MS_MAX = 60_000

/** @param seconds A divisor of 60. */
export function cronOf(seconds: number): string {
  return `*/${seconds} * * * * *`
}

function periodMsOf({ when }: Definition): number {
  return typeof when === 'string' ? 1000 * Number.parseInt(when.slice(2)) : when.every
}

/** The call `schedule`. Only another `when` changes the times. */
export function define(old: Schedule | undefined, wanted: Definition, now: number): Schedule {
  const skipped = wanted.overlap ? 0 : (old?.skipped ?? 0)
  if (old && JSON.stringify(old.when) === JSON.stringify(wanted.when))
    return { ...old, ...wanted, skipped }
  const [from, periodMs] = [Math.max(now, old?.lastAt ?? 0), periodMsOf(wanted)]
  const nextAt = from + periodMs - (typeof wanted.when === 'string' ? from % periodMs : 0)
  return { ...wanted, nextAt, lastAt: old?.lastAt, skipped }
}

/**
 * The txn of a worker that has started at `since`. It puts a job for `lastAt` exactly if it changes
 * that field.
 *
 * @param isUnfinished Whether the job of `old.lastAt` is in the queue.
 */
export function advance(
  old: Schedule,
  now: number,
  since: number,
  isUnfinished: boolean,
): Schedule {
  if (now < old.nextAt) return old
  const [lateMs, periodMs] = [now - old.nextAt, periodMsOf(old)]
  const missedMs = lateMs > LATE_MS_MAX ? lateMs : Math.max(Math.min(since, now) - old.nextAt, 0)
  const time = old.nextAt + missedMs - (missedMs % periodMs)
  const next = { ...old, nextAt: time + periodMs }
  if (old.missed === 'skip' && now - time > LATE_MS_MAX) return next
  if (!old.overlap && isUnfinished) return { ...next, skipped: old.skipped + 1 }
  return { ...next, lastAt: time }
}
