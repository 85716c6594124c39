/**
 * Shows a worker of `open` to the command, the console and the metrics
 * (../znodes/worker-format.ts).
 *
 * No job depends on that, so it must take nothing from the program. It is omitted where it could
 * use the space of items or locks, or would reveal a name that an ACL hides. A program with a queue
 * for each user gets it only for some.
 */
import { onAbort } from '../../../app/api/abort.js'
import { INTERRUPTED, ignore } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { PERMS } from '../../../core/protocol/acl.js'
import { codeOf } from '../../../core/base/kind.js'
import { parentOf } from '../../../core/protocol/path.js'
import { isStateAbove } from '../../common/budgets.js'
import { deleteOwn } from '../../common/contender-znodes.js'
import { withParent } from '../../common/parents.js'
import { sleep } from '../../common/wait-for.js'
import { workersFolderOf } from '../znodes/worker-format.js'

/** The most workers that one session shows. The metrics name as many queues. */
const WORKERS_MAX = 100
/** If the tree uses more than this share of its size limit, a new worker is not shown. */
const STATE_SHARE = 0.75
const CONNECTION_CHECK_MS = 1000

/** Counts the workers that a session shows. */
class ShownWorkers {
  count = 0
}

/**
 * Keeps the worker's znode until the signal is aborted. Never rejects.
 *
 * @param session A session that does not resume.
 */
export async function showPresence(
  session: Coordinator,
  queue: string,
  signal: AbortSignal,
): Promise<void> {
  const shown = session.context.of(ShownWorkers)
  if (shown.count >= WORKERS_MAX) return
  shown.count += 1
  try {
    // Without a leader, the write would hold back the session's later reads.
    while (session.state !== 'connected') await sleep(session, CONNECTION_CHECK_MS, signal)
    if (!(await mayAnybodyList(session, parentOf(queue)))) return
    if (signal.aborted || isStateAbove(session, STATE_SHARE)) return
    const { whole } = session
    const folder = workersFolderOf(session, queue)
    const path = `${folder}/${session.uniqueId().join('-')}`
    await withParent(whole, folder, () => whole.create(path, '', { ephemeral: true }))
    if (!signal.aborted) await new Promise<void>((resolve) => void onAbort(signal, resolve))
    await deleteOwn(whole, path)
  } catch (error) {
    ignore(error, 'show a worker', 'NO_AUTH', 'QUOTA_EXCEEDED', INTERRUPTED, signal)
  } finally {
    shown.count -= 1
  }
}

async function mayAnybodyList(session: Coordinator, path: string): Promise<boolean> {
  try {
    const { acl } = await session.patient.getACL(path)
    return acl.some(({ scheme, perms }) => scheme === 'world' && (perms & PERMS.READ) !== 0)
  } catch (error) {
    if (codeOf(error) !== 'NO_NODE') throw error
    return true
  }
}
