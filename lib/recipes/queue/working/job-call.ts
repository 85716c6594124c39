/** Calls the program's function for one attempt, with its timeout and its trace. */
import { isTraced, trace } from '../../../app/api/job-channels.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { keepMsOf } from '../../common/ownership.js'
import type { Attempt } from './attempt.js'
import type { QueueItem } from './queue-item.js'
import type { DefaultSession } from '../../../app/session/default-session.js'

type Item = QueueItem<Coordinator>

/**
 * The function that {@link Queue.consume} calls for each item. The item is removed when the
 * function returns or its promise resolves. If it throws or rejects, the attempt has failed. An
 * item can run twice, so make the work idempotent.
 */
export type Consumer<S extends Coordinator = DefaultSession> = (
  data: Buffer,
  item: QueueItem<S>,
) => Promise<void> | void

export interface JobFunction {
  readonly consumer: (data: Buffer, item: Item) => unknown
  readonly timeoutMs: number | undefined
}

export function callJob(job: JobFunction, attempt: Attempt, item: Item): unknown {
  if (!isTraced('job')) return callInTime(job, attempt, item)
  const { session, path } = attempt.holder.queue
  const queue = session.scope.toTreePath(path)
  const carrier = { ...attempt.options?.carrier }
  const { id, key, name } = item
  const context = { queue, id, key, name, attempt: item.attempt, carrier }
  return trace('job', context, async () => callInTime(job, attempt, item))
}

/**
 * After the timeout, rejects when the function has ended, so that the job stays held while it runs.
 * That wait has a limit, because the function may never return.
 */
function callInTime({ consumer, timeoutMs }: JobFunction, attempt: Attempt, item: Item): unknown {
  if (timeoutMs === undefined) return consumer(item.data, item)
  const { session } = attempt.holder
  const { clock, jobs } = session
  return new Promise((resolve, reject) => {
    let timeout: Error | undefined
    const end = (): void => {
      clock.clearTimer(timer)
      endJob()
      if (timeout !== undefined) reject(timeout)
    }
    let timer = clock.setTimer(timeoutMs, () => {
      timeout = timeoutError(timeoutMs)
      timer = clock.setTimer(keepMsOf(session), end)
      attempt.interrupt(timeout)
    })
    // The timer must not keep a process alive that has closed its session.
    const endJob = jobs.begin({ name: `the item ${attempt.path}`, onClose: end })
    const call = async (): Promise<unknown> => consumer(item.data, item)
    call().finally(end).then(resolve, reject)
  })
}

function timeoutError(timeoutMs: number): Error {
  const error = new Error(`the consumer has not finished within its timeout of ${timeoutMs} ms`)
  return Object.assign(error, { name: 'TimeoutError', code: 'ETIMEDOUT' })
}
