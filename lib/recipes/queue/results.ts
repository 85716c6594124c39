/** Implements `result`: waits for the end of a job, and reads what it has left. */
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { onAbort, throwIfAborted } from '../../app/api/abort.js'
import { describe } from '../../app/api/arguments.js'
import { INTERRUPTED, handledElsewhere, isOneOf } from '../../app/api/ignored-errors.js'
import { perPath } from '../common/per-path.js'
import { abortable } from '../common/requests.js'
import { fetchListed, foundOf } from './listing.js'
import type { Found, Listed } from './listing.js'
import type { OpenQueue, QueueListener } from './stored/open-queue.js'
import { isHidden } from './table/job-records.js'
import type { JobTable } from './table/job-table.js'
import type { Job } from './table/job.js'

export async function awaitResult(
  queue: OpenQueue,
  id: string,
  signal: AbortSignal | undefined,
): Promise<unknown> {
  const { writes } = queue
  let number = 0
  // The mark must not wait for the read, because the job may end meanwhile.
  throwIfAborted(signal)
  const known = queue.table
  if (known === undefined || isUnfinished(known.find(id)) || queue.lastPut?.isOpen === true)
    writes.send(['await', id]).then((found) => (number = Number(found)), handledElsewhere)
  const ending = queue.read(
    (table) => {
      throwIfAborted(signal)
      // A later call in the mark's batch may have given the id to another job.
      const job = number > 0 ? table.jobs.get(number) : table.find(id)
      return job?.id === id ? Waits.of(queue).forEnd(job, signal) : undefined
    },
    { signal },
  )
  // The caller may reuse the id at once.
  writes.readFirst()
  const ended = await ending
  const [listed] = ended ? await abortable(fetchListed(queue, [ended]), signal) : []
  return resultOf(listed, id, queue.path)
}

function isUnfinished(job: Job | undefined): boolean {
  return job?.state === 'waiting' || job?.state === 'running'
}

/** Like `foundOf`, but it also finds a hidden job. */
function foundFor(queue: OpenQueue, job: Job): Found | undefined {
  if (!isHidden(job)) return foundOf(queue, job, 0)
  return { job, version: job.version, state: 'completed', time: 0, turn: 0 }
}

function resultOf(job: Listed | undefined, id: string, path: string): unknown {
  if (job?.state === 'completed' && job.error === undefined) return job.result
  const name = `the job ${describe(id)} of ${path}`
  if (job?.state === 'dead')
    throw new ZooKeeperError('JOB_FAILED', `${name} has failed: ${job.error}`, { path })
  const message = job
    ? `${name} is completed, but its result was not stored: ${job.error}`
    : `${name} has no result: it is unknown, was cancelled or cleared, or had ended before this call and is not kept by the option 'keepCompleted' of its worker`
  throw new ZooKeeperError('NO_RESULT', message, { path })
}

interface Wait {
  check(table: JobTable): void
  fail(error: unknown): void
}

/** The calls of one session that wait for jobs of one queue. */
class Waits implements QueueListener {
  readonly isWaiting = true
  readonly #queue: OpenQueue
  readonly #close: () => void
  /** By the number of their job. */
  readonly #waits = new Map<number, Set<Wait>>()
  readonly #changed = new Set<number>()
  /** After a reload, all calls are checked. */
  #table: JobTable

  private constructor(queue: OpenQueue, forget: () => void) {
    const stop = queue.listen(this)
    this.#queue = queue
    this.#close = () => {
      forget()
      stop()
    }
    this.#table = queue.copy.table
    queue.updateUrgency()
  }

  static of(queue: OpenQueue): Waits {
    return perPath(queue.session, Waits, 'namespace').ensure(
      queue.path,
      (forget) => new Waits(queue, forget),
    )
  }

  /** Resolves with `undefined` if the job leaves no record. */
  forEnd(awaited: Job, signal: AbortSignal | undefined): Promise<Found | undefined> {
    const { number, id, createdAt } = awaited
    let known = this.#queue.copy.table
    let mayMark = true
    const mark = (): void => {
      mayMark = false
      this.#queue.writes.send(['await', id!]).then(
        () => (mayMark = true),
        // A mark that was lost with its session is sent again at the next update.
        (error: unknown) => (mayMark = isOneOf(error, INTERRUPTED)) && this.#changed.add(number),
      )
    }
    return new Promise((resolve, reject) => {
      const end = (): void => {
        stopListening?.()
        waits.delete(wait)
        if (waits.size === 0) this.#waits.delete(number)
        if (this.#waits.size === 0) this.#close()
      }
      const wait: Wait = {
        check: (table) => {
          const job = table.jobs.get(number)
          const isSame =
            job !== undefined &&
            (table === known ? job === awaited : job.id === id && job.createdAt === createdAt)
          const found = isSame ? foundFor(this.#queue, job) : undefined
          // A long wait must not keep a table that a reload has replaced.
          if (isSame) [known, awaited] = [table, job]
          if (found && mayMark && isUnfinished(job) && !found.job.isAwaited) mark()
          if (found !== undefined && found.state !== 'dead' && found.state !== 'completed') return
          resolve(found)
          end()
        },
        fail: (error) => {
          reject(error)
          end()
        },
      }
      const waits = this.#waits.get(number) ?? new Set()
      this.#waits.set(number, waits.add(wait))
      const stopListening = signal && onAbort(signal, () => wait.fail(signal.reason))
      wait.check(this.#queue.copy.table)
    })
  }

  onChange({ number }: Job): void {
    if (this.#waits.has(number)) this.#changed.add(number)
  }

  onUpdate(): void {
    try {
      this.#queue.session.scope.checkOpen()
      const { table } = this.#queue
      if (table === undefined) return
      const numbers = Array.from(table === this.#table ? this.#changed : this.#waits.keys())
      this.#changed.clear()
      this.#table = table
      for (const number of numbers)
        for (const wait of this.#waits.get(number) ?? []) wait.check(table)
    } catch (error) {
      for (const waits of this.#waits.values()) for (const wait of waits) wait.fail(error)
    }
  }
}
