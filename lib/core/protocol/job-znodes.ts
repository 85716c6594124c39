/**
 * Recognizes the znodes that make up a queue's backlog, for its share of the state
 * (core/tree/leader/queue-share.ts). recipes/queue/znodes/queue-format.ts defines their names.
 */

/** The children of these folders count as the size of a queue. */
export const JOB_FOLDERS: readonly string[] = ['items', 'temporary', 'dead', 'retries']

/** An item's name ends with a sequence number, or with `<zxid>.<count>`. */
const ITEM = String.raw`item-\d{1,4}-(?:[^/@]*[-,])?(?:\d{10,}|\d+\.\d+)`
const DEAD_LETTER = String.raw`dead/${ITEM}-\d+`
const JOB = new RegExp(`/(?:(?:items|temporary)/${ITEM}|${DEAD_LETTER})$`)
/** An error or a retry delay. A delay of 0 is left out, so that `runNow` always works. */
const FAILURE = new RegExp(
  String.raw`/(?:${DEAD_LETTER}/failure|retries/${ITEM}(?:@\d+-0*[1-9]\d*)?)$`,
)

export interface JobZnode {
  /** The path of the queue. */
  readonly queue: string
  /** True for a job or a dead letter, false for the record of a failure. */
  readonly isJob: boolean
  /** True for the retry delay or the error of a job that will be retried. */
  readonly isRetry: boolean
}

export function jobZnodeAt(path: string): JobZnode | undefined {
  const job = JOB.exec(path)
  const match = job ?? FAILURE.exec(path)
  if (match === null) return undefined
  const isRetry = path.startsWith('/retries/', match.index)
  return { queue: path.slice(0, match.index), isJob: job !== null, isRetry }
}
