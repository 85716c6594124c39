/** Answers reads from a process's copy of a log, once that copy is new enough. */
import { INTERRUPTED, ignoring } from '../../app/api/ignored-errors.js'
import { rejectCall } from '../common/call-lifecycle.js'
import { abortable } from '../common/requests.js'
import { SharedRequest } from '../common/timeouts.js'
import type { Read } from './log-calls.js'
import type { LogCopy } from './log-copy.js'
import { syncAhead } from './log-znodes.js'
import type { ReadableLog } from './log-znodes.js'

/**
 * Answers reads that have reached the front of the queue of writes. Never rejects.
 *
 * @param sending The batch that was sent with them.
 */
export function answerInOrder(
  log: ReadableLog,
  copy: LogCopy,
  reads: readonly Read[],
  sending: Promise<boolean> | undefined,
): Promise<void> {
  // A client's sync also refreshes its other caches.
  if (sending === undefined || log.source.isRemote)
    return answerReads(log, copy, reads, (signal) => syncAhead(log, signal), sending)
  // The batch is committed after the reads were called, so it does the work of a sync.
  return answerReads(log, copy, reads, async (signal) => {
    if (!(await abortable(sending, signal))) await syncAhead(log, signal)
  })
}

/** Settles the reads after one shared sync. Never rejects. */
export async function answerReads(
  { session, source }: ReadableLog,
  copy: LogCopy,
  reads: readonly Read[],
  sync: (signal: AbortSignal | undefined) => Promise<void>,
  sending?: Promise<unknown>,
): Promise<void> {
  const answers = reads.map(({ answer }) => answer)
  const request = new SharedRequest(answers, false)
  try {
    const syncing = request.send(sync)
    // The batch may need a retry, so the sync alone does not prove that the batch was written.
    await (sending === undefined ? syncing : Promise.all([sending, syncing]))
    copy.checkAccess()
    const loading = copy.catchUp()
    if (loading !== undefined) await loading
    if (!source.isExact || !copy.isLoaded) session.scope.checkOpen()
    // The next write then need not wait for the ACL.
    if (!source.isPrepared)
      await source.prepare()?.catch(ignoring('fetch the ACL of a log', 'NO_AUTH', INTERRUPTED))
    if (copy.failure !== undefined) throw copy.failure
    for (const read of reads) read.settle()
  } catch (error) {
    if (request.isAbandoned) return
    for (const answer of answers) rejectCall(answer, session, undefined, error)
  }
}
