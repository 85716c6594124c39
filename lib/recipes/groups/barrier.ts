/**
 * A barrier at which processes wait while it is closed. It is closed while its znode exists.
 *
 * @see org.apache.curator.framework.recipes.barriers.DistributedBarrier
 */
import { codeOf } from '../../core/base/kind.js'
import { parentOf } from '../../core/protocol/path.js'
import { checkOptions } from '../../app/api/arguments.js'
import { sessionName } from '../../app/api/session-name.js'
import { Log } from '../../app/api/log.js'
import { checkSameZnode, op } from '../../app/api/op.js'
import type { RequestOptions } from '../../app/api/arguments.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { mirrored } from '../common/reads.js'
import type { Stat } from '../common/persistent-watch.js'
import { withParent } from '../common/parents.js'
import { awaitState } from '../common/wait-for.js'
import { checkRecipeArgs, quiet, publicWrite } from '../common/call-lifecycle.js'
import { checkArgumentCount, refuseSurplusArguments } from '../../app/api/surplus-arguments.js'

const log = new Log('group')

/** The options of {@link Barrier.close}. */
export interface BarrierCloseOptions extends RequestOptions {
  /**
   * Open the barrier when this session ends. Has no effect if the barrier was already closed, and a
   * later `close` without this option cancels it.
   *
   * A barrier may still be closed by a killed predecessor whose session has not ended yet. So a
   * process that may be restarted should `await barrier.wait()` before it closes the barrier with
   * this option.
   *
   * @default false
   */
  readonly ephemeral?: boolean | undefined
}

/**
 * A distributed barrier (a gate): while one process keeps it closed, the others wait. It is open
 * until somebody closes it.
 *
 * Guarantees: a `wait` that is called after `close` has resolved, in any process, does not resolve
 * before the barrier is opened. `wait` reads the znode in a state at least as new as the call. So
 * it does not resolve early because of a changed state of the session, a new leader or a snapshot.
 *
 * Not guaranteed: that the barrier is still open when `wait` has resolved.
 * @example
 * ```ts
 * import { join } from 'vivarium'
 * import { Barrier } from 'vivarium/recipes'
 *
 * const zk = await join({ dir: './data', resume: true })
 * const migration = new Barrier(zk, '/migration')
 *
 * await migration.close()
 * const waiting = migration.wait() // usually in another process
 * await migration.open()
 * await waiting
 * console.log('the barrier is open') // prints: the barrier is open
 * await zk.close()
 * ```
 */
export class Barrier {
  /** The path of the znode that exists while the barrier is closed. */
  readonly path: string
  readonly #session: Coordinator

  /**
   * Creates the object, and sends no request. All processes that use the same path share the
   * barrier.
   *
   * @throws TypeError (`BAD_ARGUMENTS`) if the session or the path is invalid.
   */
  constructor(session: Coordinator, path: string) {
    checkArgumentCount('new Barrier(session, path)', arguments)
    checkRecipeArgs(session, path)
    this.path = path
    this.#session = session
  }

  /**
   * Closes the barrier, so that `wait` blocks in all processes. It stays closed until `open`, even
   * across restarts, unless `ephemeral` is set. An already closed barrier is no error. Creates
   * missing ancestors.
   */
  close(options?: BarrierCloseOptions): Promise<void> {
    const closing = mirrored(this.#session, this.path, 'znode', () => this.#close(options))
    return publicWrite(this.#session, this.path, options?.signal, closing)
  }

  async #close(options?: BarrierCloseOptions): Promise<void> {
    checkOptions(options, { ephemeral: true, signal: true })
    const { ephemeral, signal } = options ?? {}
    for (;;) {
      try {
        await withParent(this.#session, parentOf(this.path), () =>
          this.#session.patient.create(this.path, '', { ephemeral, signal }),
        )
        return
      } catch (error) {
        if (codeOf(error) !== 'NODE_EXISTS') throw error
        if (await this.#keepClosed(ephemeral, signal)) return
      }
    }
  }

  /**
   * Opens the barrier, and so releases the waiting calls of all processes. Any process may call
   * this. An already open barrier is no error.
   */
  open(options?: RequestOptions): Promise<void> {
    return publicWrite(this.#session, this.path, options?.signal, this.#open(options))
  }

  async #open(options?: RequestOptions): Promise<void> {
    checkOptions(options, { signal: true })
    try {
      await this.#session.patient.delete(this.path, -1, options)
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE') throw error
    }
  }

  /**
   * Resolves once the barrier is open. Waits without a time limit.
   *
   * @throws `signal.reason` if the signal is aborted.
   * @throws ZooKeeperError `SESSION_CLOSED` or `REPLICA_FAILED` if the session ends first; also
   *   `SESSION_EXPIRED`, unless the session resumes.
   */
  wait(options?: RequestOptions): Promise<void> {
    const waiting = mirrored(this.#session, this.path, 'znode', () => this.#wait(options))
    return quiet(this.#session, options?.signal, waiting)
  }

  async #wait(options: RequestOptions | undefined): Promise<void> {
    checkOptions(options, { signal: true })
    // Without a sync, this process might not know yet that the barrier was closed.
    await this.#session.patient.sync(this.path, options)
    let lastStat: Stat | undefined
    const isOpen = (): true | undefined => {
      const stat = this.#session.local.existsSync(this.path)
      // A client can miss the moment between an `open` and the next `close`.
      if (stat === null || (!this.#session.hasWholeTree && wasOpenBetween(lastStat, stat)))
        return true
      if (log.isEnabled && stat.czxid !== lastStat?.czxid) logWaiting(this.path, stat)
      lastStat = stat
      return undefined
    }
    await awaitState(this.#session, this.path, isOpen, options?.signal)
    if (lastStat !== undefined) log.debug('%s: the barrier was opened', this.path)
  }

  /**
   * Replaces an ephemeral znode by a persistent one, so that the barrier stays closed when the
   * session that closed it ends. Both operations are one txn, so the barrier is not open in
   * between.
   *
   * @param ephemeral The option of `close`. If true, the znode stays as it is.
   * @returns false if that znode is gone by now.
   */
  async #keepClosed(
    ephemeral: boolean | undefined,
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    const stat = this.#session.local.existsSync(this.path)
    if (stat === null) return false
    if (ephemeral === true || stat.ephemeralOwner === 0) return true
    try {
      // Without the check, a client could mistake a second replacement for an opening
      // (`wasOpenBetween`).
      const ops = [
        checkSameZnode(this.path, stat.czxid),
        op.delete(this.path),
        op.create(this.path),
      ]
      await this.#session.patient.multi(ops, { signal })
      return true
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE') throw error
      return false
    }
  }
}

/**
 * True if the barrier must have been open between two stats of its znode. The only replacement of
 * the znode that does not open the barrier is that of an ephemeral by a persistent znode
 * (`#keepClosed`).
 */
function wasOpenBetween(before: Stat | undefined, after: Stat): boolean {
  if (before === undefined || before.czxid === after.czxid) return false
  return before.ephemeralOwner === 0 || after.ephemeralOwner !== 0
}

function logWaiting(path: string, { ephemeralOwner }: Stat): void {
  const orEnd = ephemeralOwner === 0 ? '' : `, or for the end of ${sessionName(ephemeralOwner)}`
  log.debug('%s: the barrier is closed, so a call waits for open()%s', path, orEnd)
}

refuseSurplusArguments(Barrier.prototype, {
  rejecting: ['close(options)', 'open(options)', 'wait(options)'],
})
