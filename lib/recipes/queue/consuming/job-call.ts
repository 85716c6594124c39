/**
 * Calls the program's job function for one item, enforces the option `timeout`, and publishes the
 * call to tracing channels.
 */
import { codeOf } from '../../../core/base/kind.js'
import { isTraced, trace } from '../../../app/api/job-channels.js'
import type { DefaultSession } from '../../../app/session/default-session.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { QueueItem } from '../dequeuing/queue-item.js'
import { idAndKeyOf } from '../znodes/queue-format.js'

/**
 * The function that {@link Queue.consume} calls for each item. The item is removed when the
 * function returns or its promise resolves. If it throws or rejects, the attempt has failed. An
 * item can run twice, so make the work idempotent.
 */
export type Consumer<S extends Coordinator = DefaultSession> = (
  data: Buffer,
  item: QueueItem<S>,
) => Promise<void> | void

export interface Job {
  readonly consumer: (data: Buffer, item: QueueItem<Coordinator>) => unknown
  readonly timeoutMs: number | undefined
}

export function callJob(job: Job, item: QueueItem<Coordinator>): unknown {
  if (!isTraced('job')) return callInTime(job, item)
  const { attempt, place } = item
  const { id, key } = idAndKeyOf(place.claim.item, place.metadata)
  const queue = place.claim.session.scope.toTreePath(place.claim.queue)
  const context = { queue, id, key, attempt, carrier: { ...place.metadata.carrier } }
  return trace('job', context, async () => callInTime(job, item))
}

/** Rejects at the timeout without waiting for the job function, which may never return. */
function callInTime({ consumer, timeoutMs }: Job, item: QueueItem<Coordinator>): unknown {
  if (timeoutMs === undefined) return consumer(item.data, item)
  const { clock } = item.place.claim.session
  return new Promise((resolve, reject) => {
    const timer = clock.setTimer(timeoutMs, () => {
      const error = timeoutError(timeoutMs)
      reject(error)
      item.interrupt(error)
    })
    // The timer must not keep a process alive that has closed its session.
    item.onLost((reason) => {
      if (codeOf(reason) === 'SESSION_CLOSED') clock.clearTimer(timer)
    })
    const call = async (): Promise<unknown> => consumer(item.data, item)
    void call()
      .then(resolve, reject)
      .finally(() => clock.clearTimer(timer))
  })
}

function timeoutError(timeoutMs: number): Error {
  const error = new Error(`the consumer has not finished within its timeout of ${timeoutMs} ms`)
  return Object.assign(error, { name: 'TimeoutError', code: 'ETIMEDOUT' })
}
