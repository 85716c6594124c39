/**
 * Handles jobs that finish after their session's lease has lapsed, so that their lock is no longer
 * valid. That happens if a job blocks the thread for long. A success still removes the item if no
 * other process has taken it meanwhile. Otherwise this process remembers the success, so that it
 * does not run the item a second time.
 */
import { op, checkSameZnode } from '../../../app/api/op.js'
import { codeOf } from '../../../core/base/kind.js'
import { SESSION_ENDED, ignoring } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { deleteOwn } from '../../common/contender-znodes.js'
import { isLostWithSession } from '../../common/session-lifecycle.js'
import { withTimeout } from '../../common/timeouts.js'
import { fetchZnode, unlessGone } from '../../common/reads.js'
import { multiInFolders } from '../znodes/queue-folders.js'
import { recordSurvival, markerDeletions, unlockedCheck } from '../znodes/queue-format.js'
import type { LockedItem } from '../dequeuing/locked-item.js'
import type { QueueItem } from '../dequeuing/queue-item.js'
import type { Complete } from '../outcomes/result-writer.js'

/**
 * Limits `#successes`. Other processes finish most of the remembered items, and this process does
 * not learn of that.
 */
const SUCCESSES_MAX = 1000

/** The running attempts of items that have crashed before, by the czxids of the items. */
class Reruns {
  readonly items = new Map<number, QueueItem<Coordinator>>()
}

export class LateResults {
  readonly #queueSession: Coordinator
  /** The items whose job has succeeded here, but which another process had taken by then. */
  readonly #successes = new Map<string, Complete>()

  /** @param queueSession The session of the `Queue`, which may resume after an expiry. */
  constructor(queueSession: Coordinator) {
    this.#queueSession = queueSession
  }

  /** Call it when the job starts, and the returned function when its result is stored. */
  begin(item: QueueItem<Coordinator>): (() => void) | undefined {
    const { claim, stat } = item.place
    if (claim.crashRecords.length === 0) return undefined
    const { items } = claim.session.origin.context.of(Reruns)
    items.set(stat.czxid, item)
    return () => void (items.get(stat.czxid) === item && items.delete(stat.czxid))
  }

  /**
   * True if an earlier attempt has outlived its session in this thread, and may still succeed. Its
   * delivery record looks like a crash.
   */
  isPending({ place: { claim, stat } }: QueueItem<Coordinator>): boolean {
    return claim.session.origin.context.of(Reruns).items.get(stat.czxid)?.lapse() === 'unnoticed'
  }

  /** Returns and forgets the success, if the job has already had one with this item. */
  popSuccess(locked: LockedItem): Complete | undefined {
    if (this.#successes.size === 0) return undefined
    const complete = this.#successes.get(identityOf(locked))
    this.#successes.delete(identityOf(locked))
    return complete
  }

  /** Removes the item, or else remembers its success. Never rejects. */
  onSuccess(locked: LockedItem, complete: Complete): Promise<void> {
    // This consumer's next session may lock the item before the write is answered.
    this.#remember(identityOf(locked), complete)
    return this.#write(locked, async (session) => {
      if (await removeUnlessTaken(session, locked, complete))
        this.#successes.delete(identityOf(locked))
      if (locked.delivery !== undefined) await deleteOwn(session, locked.delivery)
    })
  }

  /**
   * The job may be incomplete, so the item stays. Notes in the delivery record that the process has
   * not crashed. Never rejects.
   */
  async onFailure(locked: LockedItem): Promise<void> {
    const { delivery, hasWill } = locked
    if (delivery === undefined) return
    await this.#write(locked, async (session) => {
      // The local state may still lack the record of a will, which is empty.
      const found = hasWill ? { data: '' } : await fetchZnode(session, delivery)
      if (found !== undefined) await recordSurvival(session, delivery, found.data).catch(unlessGone)
    })
  }

  #remember(identity: string, complete: Complete): void {
    this.#successes.set(identity, complete)
    if (this.#successes.size > SUCCESSES_MAX)
      this.#successes.delete(this.#successes.keys().next().value!)
  }

  /**
   * Runs `write` in the queue's session or, if that has expired for good, in a new one. If the
   * write fails, the item stays in the queue.
   */
  async #write(
    { claim }: LockedItem,
    write: (session: Coordinator) => Promise<void>,
  ): Promise<void> {
    const queueSession = this.#queueSession
    const endJob = queueSession.jobs.begin({ name: `the item ${claim.path}` })
    try {
      await write(queueSession)
    } catch (error) {
      const giveUp = ignoring('store the result of a job that has lost its lock', SESSION_ENDED)
      if (isLostWithSession(queueSession, error)) await write(queueSession).catch(giveUp)
      else if (queueSession.state === 'expired')
        await inOwnSession(queueSession, write).catch(giveUp)
      else giveUp(error)
    } finally {
      endJob()
    }
  }
}

/**
 * The identity includes the marker's version, because an item whose data was replaced must run
 * again.
 */
function identityOf({ stat, marker }: LockedItem): string {
  return `${stat.czxid} ${marker?.version}`
}

/**
 * Runs `write` in a new session, and closes that session afterwards so that it does not keep the
 * process alive.
 */
async function inOwnSession(
  expired: Coordinator,
  write: (session: Coordinator) => Promise<void>,
): Promise<void> {
  const { timeout, origin } = expired
  const session = await withTimeout({ session: expired, path: '/' }, { timeout }, (signal) =>
    origin.openSession({ timeout, signal }),
  )
  try {
    await write(session)
  } finally {
    await session.close()
  }
}

/** @returns false if another process holds the item, or has failed with it. */
async function removeUnlessTaken(
  session: Coordinator,
  { claim: { queue, item, path }, stat }: LockedItem,
  complete: Complete,
): Promise<boolean> {
  const ops = [
    checkSameZnode(path, stat.czxid),
    ...unlockedCheck(queue, item),
    op.delete(path, stat.version),
    ...markerDeletions(queue, item),
  ]
  try {
    await complete((record) => multiInFolders(session, [...ops, ...record], item.isTemporary))
  } catch (error) {
    if (codeOf(error) === 'NODE_EXISTS' || codeOf(error) === 'BAD_VERSION') return false
    if (codeOf(error) !== 'NO_NODE') throw error
  }
  return true
}
