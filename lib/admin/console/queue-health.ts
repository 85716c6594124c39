/**
 * Determines whether a queue lacks a worker. Not every worker has a znode, and one that has may
 * hang. So a missing worker must be inferred: an item has been available for `NO_WORKER_AFTER_MS`,
 * no item is running, and the head of the queue has not changed between the console's requests in
 * that time.
 */
import type { Session } from '../../app/session/session.js'
import { wholeState } from '../../app/view/whole-state.js'
import { joinPath } from '../../core/protocol/path.js'
import type { QueueFigures, Survey } from '../queue-figures.js'

/**
 * How long an item must be available before the queue lacks a worker. Workers leave a failed item
 * to each other for half of this time.
 */
const NO_WORKER_AFTER_MS = 10_000
/**
 * An older observation is ignored, because it does not show whether the queue makes progress now.
 */
const OBSERVATION_AGE_MS_MAX = 120_000
const OBSERVATIONS_MAX = 10_000

export interface QueueHealth extends QueueFigures {
  readonly isPaused: boolean
  /** The end of a pause with a `duration`, in ms since 1970. */
  readonly pausedUntil?: number | undefined
  readonly lacksWorker: boolean
  /** The number of delayed items that have an error. */
  readonly retrying: number
}

/**
 * What the latest check saw of a queue. Two observations show whether a consumer that holds no
 * locks (`take`) makes progress.
 */
interface Observation {
  readonly at: number
  /** Identifies the job that would be taken next. */
  readonly next: string | undefined
  /** When a check last saw `next` change; -Infinity if none has. */
  readonly movedAt: number
}

const observations = new WeakMap<Session, Map<string, Observation>>()

export function healthOf(session: Session, survey: Survey): QueueHealth {
  const { figures, isPaused, pausedUntil, retrying, isBusy, availableMs } = survey
  const known = observations.get(session) ?? new Map<string, Observation>()
  if (known.size > OBSERVATIONS_MAX) known.clear()
  observations.set(session, known)
  // This znode exists only while recently taken permits count against the queue's rate limit, which
  // may be what holds items back.
  const hasRate = wholeState(session.replica).znodes.has(joinPath(figures.path, 'rate'))
  const job = isPaused || isBusy || hasRate ? undefined : survey.next
  const next = job && `${job.number} ${job.createdAt}`
  const [at, last] = [session.clock.wall(), known.get(figures.path)]
  let movedAt = -Infinity
  if (last !== undefined && at - last.at < OBSERVATION_AGE_MS_MAX)
    movedAt = last.next === next ? last.movedAt : at
  known.set(figures.path, { at, next, movedAt })
  const lacksWorker = job !== undefined && Math.min(availableMs, at - movedAt) >= NO_WORKER_AFTER_MS
  return { ...figures, isPaused, pausedUntil, lacksWorker, retrying }
}
