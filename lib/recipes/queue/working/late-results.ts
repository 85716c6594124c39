/**
 * Handles jobs that end after their session's lease has lapsed, as when a job blocks the thread for
 * long. A success still counts if no other process has taken the job meanwhile.
 */
import type { Coordinator } from '../../../app/session/coordinator.js'
import { isLostWithSession } from '../../common/session-lifecycle.js'
import { withTimeout } from '../../common/timeouts.js'
import type { JobWrite } from '../stored/job-writes.js'
import { OpenQueue } from '../stored/open-queue.js'
import type { Attempt, Ending } from './attempt.js'
import { Suspects } from './suspects.js'

/** The running attempts of this thread whose jobs have crashed before. */
class Reruns {
  readonly attempts = new Set<Attempt>()
}

/** Call this when the function of a job with crashes starts, and the result when it has ended. */
export function beginRerun(attempt: Attempt): () => void {
  const { attempts } = attempt.holder.session.origin.context.of(Reruns)
  attempts.add(attempt)
  return () => void attempts.delete(attempt)
}

/** A job that may have noticed its loss may have returned early, so that is no success. */
export function isLostUnnoticed(attempt: Attempt): boolean {
  return attempt.isLost && attempt.wasBlocked && !attempt.mayKnow && !attempt.hasSignal
}

/** True if an earlier attempt has outlived its session in this thread, and may still succeed. */
export function maySucceedLate(attempt: Attempt): boolean {
  const { attempts } = attempt.holder.session.origin.context.of(Reruns)
  return [...attempts].some(
    (earlier) =>
      earlier.job.number === attempt.job.number &&
      earlier.version === attempt.version &&
      isLostUnnoticed(earlier),
  )
}

/**
 * Writes a command of a lost attempt in the queue's session or, if that has expired for good, in a
 * new one. Resolves when the write has its result.
 */
export async function writeLate(
  { job, path: name, holder }: Attempt,
  ...[command, note, withNote]: Ending
): Promise<JobWrite> {
  const { session, path } = holder.queue
  const writeIn = async (one: Coordinator): Promise<JobWrite> => {
    const write = OpenQueue.of(one, path).writes.submit(command, note)
    write.withNote = withNote
    if ((await write.result) === true && command[0] === 'complete')
      new Suspects(one, path).clear(job)
    return write
  }
  const endJob = session.jobs.begin({ name: `the item ${name}` })
  try {
    return await writeIn(session)
  } catch (error) {
    if (isLostWithSession(session, error)) return await writeIn(session)
    if (session.state === 'expired') return await inOwnSession(session, writeIn)
    throw error
  } finally {
    endJob()
  }
}

/** Closes the new session afterwards, so that it does not keep the process alive. */
async function inOwnSession<T>(
  expired: Coordinator,
  write: (session: Coordinator) => Promise<T>,
): Promise<T> {
  const { timeout, origin } = expired
  const session = await withTimeout({ session: expired, path: '/' }, { timeout }, (signal) =>
    origin.openSession({ timeout, signal }),
  )
  try {
    return await write(session)
  } finally {
    await session.close()
  }
}
