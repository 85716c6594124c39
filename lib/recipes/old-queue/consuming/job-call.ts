/**
 * Calls the program's job function for one item, enforces the option `timeout`, and publishes the
 * call to tracing channels.
 */
import { isTraced, trace } from '../../../app/api/job-channels.js'
import type { DefaultSession } from '../../../app/session/default-session.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { keepMsOf } from '../../common/ownership.js'
import type { QueueItem } from '../dequeuing/queue-item.js'
import { logJob } from '../queue-log.js'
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

/**
 * After the timeout, rejects when the job function has ended, so that the item stays locked while
 * it runs. That wait has a limit, because the function may never return.
 */
function callInTime({ consumer, timeoutMs }: Job, item: QueueItem<Coordinator>): unknown {
  if (timeoutMs === undefined) return consumer(item.data, item)
  const { claim } = item.place
  const { clock, jobs } = claim.session
  return new Promise((resolve, reject) => {
    let timeout: Error | undefined
    const end = (): void => {
      clock.clearTimer(timer)
      endJob()
      if (timeout === undefined) return
      item.endOverrun()
      reject(timeout)
    }
    let timer = clock.setTimer(timeoutMs, () => {
      logJob(claim, 'is told to stop, because its timeout of %d ms is over', timeoutMs)
      timeout = timeoutError(timeoutMs)
      timer = clock.setTimer(keepMsOf(claim.session), end)
      item.beginOverrun(timeout)
    })
    // The timer must not keep a process alive that has closed its session.
    const endJob = jobs.begin({ name: `the item ${claim.path}`, onClose: end })
    const call = async (): Promise<unknown> => {
      try {
        return await consumer(item.data, item)
      } finally {
        end()
      }
    }
    call().then(resolve, reject)
  })
}

export function timeoutError(timeoutMs: number): Error {
  const error = new Error(`the consumer has not finished within its timeout of ${timeoutMs} ms`)
  return Object.assign(error, { name: 'TimeoutError', code: 'ETIMEDOUT' })
}
