/**
 * The sliding window of one key of a rate limiter: the points that the key has consumed. Each point
 * counts against the limit for one interval. The functions get the time as an argument, so all
 * processes compute the same results.
 */

/**
 * A flat list of pairs, sorted by time: an expiry time, and the number of points that stop counting
 * at that time.
 */
export type Points = readonly number[]

/**
 * The decision of a rate limiter for one key. It has the numbers for the HTTP headers `RateLimit`
 * and `Retry-After`.
 */
export interface Consumption {
  /** True if the points fit into the limit. A refused call consumes no points. */
  readonly allowed: boolean
  /** The number of points that the key can still consume now. */
  readonly remaining: number
  /**
   * The time in ms until the refused points would fit; 0 if they were allowed, `Infinity` if they
   * exceed the limit itself.
   */
  readonly retryAfter: number
  /**
   * The time in ms until all consumed points have expired, so that the key has its whole limit
   * again.
   */
  readonly resetAfter: number
}

/**
 * Bounds a key's memory: once it has this many pairs, new points may be merged within buckets of
 * 1/`BUCKETS` of the interval.
 */
const BUCKETS = 16
/** Merged points count too long, so a merged pair has at most 1/`PARTS` of the limit. */
const PARTS = 100

/** The points of a blocked key. A block holds also if the limit rises. */
export const BLOCKED_POINTS: number = 2 ** 50

/**
 * Decides whether `wanted` points fit into the limit, without changing `points`. If they fit, the
 * result counts them as consumed.
 */
export function checkPoints(
  points: Points,
  now: number,
  wanted: number,
  limit: number,
  intervalMs: number,
): Consumption {
  const first = firstCounted(points, now)
  let left = limit
  for (let at = first; at < points.length; at += 2) left -= points[at + 1]!
  const resetAfter = first < points.length ? points[points.length - 2]! - now : 0
  if (wanted <= left) {
    const reset = wanted === 0 ? resetAfter : Math.max(resetAfter, intervalMs)
    return { allowed: true, remaining: left - wanted, retryAfter: 0, resetAfter: reset }
  }
  let retryAfter = Infinity
  for (let at = first, free = left; at < points.length && retryAfter === Infinity; at += 2) {
    free += points[at + 1]!
    if (wanted <= free) retryAfter = points[at]! - now
  }
  return { allowed: false, remaining: Math.max(left, 0), retryAfter, resetAfter }
}

/**
 * Adds points in place. In a long list they may be merged into the pair before them. The key's
 * count is then too high for a moment, by less than 1 % of the limit.
 */
export function addPoints(
  points: number[],
  now: number,
  count: number,
  limit: number,
  intervalMs: number,
): void {
  const first = firstCounted(points, now)
  if (first > 0) points.splice(0, first)
  const freeAt = now + intervalMs
  let before = points.length - 2
  while (before >= 0 && points[before]! > freeAt) before -= 2
  const beforeAt = before < 0 ? -Infinity : points[before]!
  const sum = before < 0 ? count : points[before + 1]! + count
  const mayMerge = PARTS * sum <= limit && sharesBucket(points, beforeAt, freeAt, intervalMs)
  if (beforeAt === freeAt || mayMerge) points.splice(before, 2, freeAt, sum)
  else points.splice(before + 2, 0, freeAt, count)
}

/** `addPoints` for a `take` without `format`, which merges any number of points. */
export function addBucketedPoints(
  points: number[],
  now: number,
  count: number,
  intervalMs: number,
): void {
  const first = firstCounted(points, now)
  if (first > 0) points.splice(0, first)
  const last = points.length - 2
  const freeAt = now + intervalMs
  const lastAt = last < 0 ? -Infinity : points[last]!
  if (lastAt < freeAt && !sharesBucket(points, lastAt, freeAt, intervalMs))
    points.push(freeAt, count)
  else {
    points[last] = Math.max(lastAt, freeAt)
    points[last + 1] = points[last + 1]! + count
  }
}

function sharesBucket(points: Points, oneAt: number, otherAt: number, intervalMs: number): boolean {
  const bucketMs = intervalMs / BUCKETS
  return (
    points.length >= 2 * BUCKETS && Math.floor(oneAt / bucketMs) === Math.floor(otherAt / bucketMs)
  )
}

/** Returns a copy in which each point expires `shiftMs` later. */
export function shiftedPoints(points: Points, shiftMs: number): number[] {
  return points.map((each, at) => (at % 2 === 0 ? each + shiftMs : each))
}

/** Returns a copy without the newest `count` points, for a refund. */
export function withoutPoints(points: Points, now: number, count: number): Points {
  const next = points.slice(firstCounted(points, now))
  for (let rest = count; rest > 0 && next.length > 0;) {
    const newest = next[next.length - 1]!
    if (newest > rest) next[next.length - 1] = newest - rest
    else next.length -= 2
    rest -= newest
  }
  return next
}

function firstCounted(points: Points, now: number): number {
  let at = 0
  while (at < points.length && points[at]! <= now) at += 2
  return at
}
