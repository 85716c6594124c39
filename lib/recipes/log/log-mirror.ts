/**
 * A client's cache of the znodes of one log (log-znodes.ts).
 *
 * The cached children describe the table only while the cache is consistent, that is, shows one
 * point in time (`isExact`). Otherwise it could lack both a batch that a compaction has deleted and
 * the checkpoint that replaces the batch. If compactions follow each other within a round trip, the
 * cache never becomes consistent. The client then takes the compaction lock until it has caught up.
 * No writer waits for that lock, and a writer deletes the lock if the log grows too long.
 */
import type { Created } from '../../app/api/outcome.js'
import { codeOf } from '../../core/base/kind.js'
import { Deferred } from '../../app/api/deferred.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Mirror } from '../../app/session/state/mirror.js'
import { deleteOwn } from '../common/contender-znodes.js'
import { INTERRUPTED, ignore } from '../../app/api/ignored-errors.js'
import type { Log } from '../../app/api/log.js'
import { debugLogOf } from './debug-log.js'
import { lockPath } from './log-znodes.js'
import type { LogRef } from './log-znodes.js'

/**
 * A client that holds the lock releases it after this many round trips without a consistent cache.
 */
const WAITS_MAX = 3
/**
 * A client leaves compactions to other processes for this long after it could not keep up with
 * them.
 */
const OUTRUN_MS = 2000

/**
 * The data of a compaction lock that a reading client holds. A writer may delete such a lock,
 * because no checkpoint depends on it.
 */
export const HOLD = 'hold'

export class LogMirror {
  readonly #session: Coordinator
  readonly #path: string
  readonly #debugLog: Log
  readonly #lock: string
  readonly #mirror: Mirror
  #change: Deferred<void> | undefined
  #isReleased = false
  #isSeeking = false
  #heldAt = -Infinity

  constructor(log: LogRef) {
    const { session, path } = log
    this.#session = session
    this.#path = path
    this.#debugLog = debugLogOf(log)
    this.#lock = lockPath(log)
    this.#mirror = session.mirror(path, 'atomicSubtree', {
      onState: () => (this.#mirror.isExact ? this.#wake() : undefined),
    })
  }

  /** True if the cache shows one point in time, and all its watch events have fired. */
  get isExact(): boolean {
    return this.#mirror.isExact && this.#mirror.firing === undefined
  }

  /** True if other processes have just been compacting faster than this client can read. */
  get isOutrun(): boolean {
    return !this.#mirror.isExact || this.#session.clock.mono() - this.#heldAt < OUTRUN_MS
  }

  /** Resolves when `isExact` is true, or after `release`. */
  async whenExact(): Promise<void> {
    while (!this.isExact && !this.#isReleased) {
      this.seekExact()
      await this.#change?.promise
    }
  }

  /** Starts working towards a consistent cache, unless it is consistent now. */
  seekExact(): void {
    if (this.isExact || this.#isReleased) return
    this.#change ??= new Deferred()
    if (!this.#isSeeking) void this.#seek()
  }

  release(): void {
    this.#isReleased = true
    this.#mirror.release()
    this.#wake()
  }

  /** Blocks compactions repeatedly until the cache is consistent. Never rejects. */
  async #seek(): Promise<void> {
    this.#isSeeking = true
    try {
      while (await this.#isStillInexact()) await this.#holdCompactions()
    } catch (error) {
      // The session has ended, or may not take the lock. The cache then becomes consistent when the
      // compactions pause.
      ignore(error, 'block the compactions of a log', 'NO_AUTH', 'NO_NODE', INTERRUPTED)
    }
    this.#isSeeking = false
  }

  async #holdCompactions(): Promise<void> {
    const { patient, scope, clock } = this.#session.current
    const create = (): Promise<Created<Coordinator['id']>> =>
      patient.create(this.#lock, HOLD, { ephemeral: true, stat: true })
    let made: Created<Coordinator['id']> | undefined
    // A refused create has already waited for the cache, so the next one follows at once.
    do {
      this.#heldAt = clock.mono()
      made = await scope.held.overtake(create).catch((error: unknown) => {
        if (codeOf(error) !== 'NODE_EXISTS') throw error
        return undefined
      })
    } while (made === undefined && this.#change !== undefined)
    if (made === undefined) return
    this.#debugLog.debug(
      '%s: this client blocks compactions until it has read all batches',
      this.#path,
    )
    try {
      for (let waits = 0; waits < WAITS_MAX && (await this.#isStillInexact());) waits += 1
    } finally {
      this.#heldAt = clock.mono()
      await scope.held.overtake(() => deleteOwn(patient, this.#lock, made.stat.czxid))
    }
  }

  /** Gives the cache one round trip to catch up, unless it has already been consistent. */
  async #isStillInexact(): Promise<boolean> {
    const { patient, scope } = this.#session
    if (this.#change !== undefined) await scope.held.overtake(() => patient.exists(this.#path))
    return this.#change !== undefined
  }

  #wake(): void {
    this.#change?.resolve()
    this.#change = undefined
  }
}
