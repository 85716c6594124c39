/**
 * Implements `result`. A job's id marker exists exactly as long as the job is in the queue. So a
 * call waits for the deletion of that marker, and then reads what the same txn has created: a
 * completed job, a dead letter, or nothing.
 */
import { codeOf } from '../../../core/base/kind.js'
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { onAbort, throwIfAborted } from '../../../app/api/abort.js'
import { describe } from '../../../app/api/arguments.js'
import { withoutContext } from '../../../app/api/caller-context.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { inSessions } from '../../common/session-lifecycle.js'
import { scanDeadLetters } from '../index/item-scan.js'
import { fetchDetails } from '../management/item-details.js'
import type { ListedItem } from '../management/item-details.js'
import { readInOrder } from '../producing/call-order.js'
import type { Target } from '../producing/call-order.js'
import { completedPath } from '../znodes/outcome-format.js'
import type { JobIdentity } from '../znodes/outcome-format.js'
import { TEMPORARY_ITEMS, idMarkerOf, pathIn } from '../znodes/queue-format.js'
import { fetchCompleted } from './completed-jobs.js'
import type { CompletedItem } from './completed-jobs.js'
import { fetchScanned, findEndedOrMarker } from './job-lookup.js'

export async function awaitResult(target: Target, id: string): Promise<unknown> {
  const { queue, signal } = target
  const idMarker = idMarkerOf(id)
  const marker = pathIn(queue, TEMPORARY_ITEMS, idMarker)
  const firstId = target.session.id

  const job = await readInOrder(target, idMarker, () =>
    inSessions(target.session, { signal }, async (session) => {
      const stat = await fetchFreshStat(session, marker, signal)
      if (stat !== null) return stat
      const [found, retried] = await findEndedOrMarker(session, queue, idMarker)
      return retried ?? found
    }),
  )
  const ended = await inSessions(target.session, { signal }, async (session) => {
    if (job === undefined || 'state' in job) return job && fetchScanned(session, queue, job)
    // A new session may be at a server that does not have the marker yet.
    if (session.id !== firstId) await session.patient.sync(queue, { signal })
    await session.context.of(DeletionWaits, session).wait(session, marker, job.czxid, signal)
    return (
      (await fetchCompleted(session, completedPath(queue, idMarker, job))) ??
      fetchDeadLetterOf(session, queue, idMarker, job)
    )
  })
  const wasRemoved = ended === undefined && job !== undefined && 'state' in job
  return wasRemoved ? awaitResult(target, id) : resultOf(ended, id, queue)
}

/** Sends the read together with its sync, so that it precedes the session's later writes. */
async function fetchFreshStat(
  { patient }: Coordinator,
  path: string,
  signal: AbortSignal | undefined,
): Promise<JobIdentity | null> {
  for (;;) {
    // During an outage, the sync waits and the read may be refused.
    const [, stat] = await Promise.all([
      patient.sync(path, { signal }),
      patient.exists(path, { signal }).catch((error: unknown) => {
        if (codeOf(error) !== 'CONNECTION_LOSS') throw error
      }),
    ])
    if (stat !== undefined) return stat
  }
}

async function fetchDeadLetterOf(
  session: Coordinator,
  queue: string,
  idMarker: string,
  job: JobIdentity,
): Promise<ListedItem | undefined> {
  const letters = await scanDeadLetters(session, queue, idMarker)
  const first = letters.find(({ czxid }) => czxid > job.czxid)
  const letter = first && (await fetchDetails(session, queue, first))
  return (letter?.createdAt?.getTime() ?? job.ctime) === job.ctime ? letter : undefined
}

function resultOf(job: ListedItem | CompletedItem | undefined, id: string, path: string): unknown {
  if (job?.state === 'completed' && job.error === undefined) return job.result
  const name = `the job ${describe(id)} of ${path}`
  if (job?.state === 'dead')
    throw new ZooKeeperError('JOB_FAILED', `${name} has failed: ${job.error}`, { path })
  const message = job
    ? `${name} is completed, but its result was not stored: ${job.error}`
    : `${name} has no result: it is unknown, was cancelled or cleared, or is not kept by the option 'keepCompleted' of its worker`
  throw new ZooKeeperError('NO_RESULT', message, { path })
}

/**
 * The calls of one session that wait for the deletion of a znode. They share one listener of the
 * session, so a waiting call needs less than half of the memory that it would with `waitFor`.
 */
class DeletionWaits {
  readonly #session: Coordinator
  readonly #checks = new Set<() => void>()

  constructor(session: Coordinator) {
    this.#session = session
  }

  /** @param session The same session, in the namespace of `path`. */
  wait(session: Coordinator, path: string, czxid: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const check = (): void => {
        if (!this.#checks.has(check)) return
        try {
          throwIfAborted(signal)
          if (session.endReason !== undefined) throw session.endReason
          if (watch.isThere) return watch.renew()
          resolve()
        } catch (error) {
          reject(error)
        }
        this.#checks.delete(check)
        if (this.#checks.size === 0) this.#session.off('state', this.#onState)
        stopListening?.()
        watch.stop()
      }
      const watch = session.access.watchZnode(path, czxid, check)
      const stopListening = signal && onAbort(signal, check)
      if (this.#checks.size === 0) withoutContext(() => this.#session.on('state', this.#onState))
      this.#checks.add(check)
      check()
    })
  }

  readonly #onState = (): void => {
    for (const check of this.#checks) check()
  }
}
