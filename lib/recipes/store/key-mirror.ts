/**
 * A client's cache of the znodes of one store or rate limiter (key-znodes.ts): the children of its
 * path, the path's ACL, and its next sequence number. A replica needs no such cache, because it
 * reads all that from its tree.
 *
 * The cached children describe the keys only while the cache is consistent, that is, shows one
 * point in time (`isExact`). Otherwise it could lack both a batch that a compaction has deleted and
 * the checkpoint that replaces the batch. If compactions follow each other within a round trip, the
 * cache never becomes consistent. The client then takes the compaction lock until it has caught up.
 * No writer waits for that lock, and a writer deletes the lock if the log grows too long.
 */
import type { Created } from '../../app/api/outcome.js'
import { codeOf } from '../../core/base/kind.js'
import type { Acl } from '../../core/protocol/acl.js'
import {
  SEQUENCE_MODULUS,
  ZOOKEEPER_SEQUENCE_HIGH,
  nextNumberOf,
} from '../../core/protocol/sequence.js'
import { Deferred } from '../../app/api/deferred.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Mirror } from '../../app/session/state/mirror.js'
import { deleteOwn } from '../common/contender-znodes.js'
import { createParent } from '../common/parents.js'
import type { Stat } from '../common/persistent-watch.js'
import { peekStat } from '../common/reads.js'
import { maskedAclError, readAcl, throwUnlessUnknown } from '../common/inherited-acl.js'
import { INTERRUPTED, ignore, ignoring } from '../../app/api/ignored-errors.js'
import { log } from './key-log.js'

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

export class KeyMirror {
  acl: readonly Acl[] | undefined
  /**
   * The position that the next batch gets, if an import has reset it to that of the last batch or
   * lower; otherwise `Infinity`.
   */
  nextPosition: number = Infinity
  readonly #session: Coordinator
  readonly #path: string
  readonly #lock: string
  readonly #mirror: Mirror
  /** The path's cached stat at the time when its ACL was requested. */
  #aclStat: Stat | undefined
  /** The session's credentials at that time, if the server has masked the ACL's password hashes. */
  #maskedFor: unknown
  /**
   * The position of the last batch, while the server has yet to confirm that the next sequence
   * number is greater.
   */
  #unconfirmed: { readonly position: number } | undefined
  /**
   * The czxid of the znode, once it is known to be near the end of Apache ZooKeeper's sequence
   * numbers.
   */
  #exhaustedCzxid: number | undefined
  #preparing: Promise<void> | undefined
  #change: Deferred<void> | undefined
  #isReleased = false
  #isSeeking = false
  #heldAt = -Infinity

  /** @param lock The path of the ephemeral that a compaction holds. */
  constructor(session: Coordinator, path: string, lock: string) {
    this.#session = session
    this.#path = path
    this.#lock = lock
    this.#mirror = session.mirror(path, 'atomicSubtree', {
      onState: () => (this.#mirror.isExact ? this.#wake() : undefined),
    })
  }

  /** True if the cache shows one point in time, and all its watch events have fired. */
  get isExact(): boolean {
    return this.#mirror.isExact && this.#mirror.firing === undefined
  }

  /** `undefined` if the znode is missing, hidden or not loaded. */
  get stat(): Stat | undefined {
    return peekStat(this.#session, this.#path) ?? undefined
  }

  /** True if the znode exists, and `acl` and `nextPosition` are right for it. */
  get isKnown(): boolean {
    const { stat } = this
    if (stat === undefined || this.#unconfirmed !== undefined) return false
    if (this.#maskedFor !== undefined && this.#maskedFor !== this.#session.scope.auth) return false
    return stat.czxid === this.#aclStat?.czxid && stat.aversion === this.#aclStat.aversion
  }

  /**
   * True if the sequence numbers have run out, so that new batches must be unnumbered
   * (key-znodes.ts).
   */
  get isExhausted(): boolean {
    const { stat } = this
    if (stat === undefined || !this.#session.origin.isZooKeeper()) return false
    this.#checkExhaustion(stat)
    return stat.czxid === this.#exhaustedCzxid
  }

  /**
   * Call this if the server has given a batch no usable sequence number. The cached stat may be too
   * old to show that.
   */
  markExhausted(): void {
    this.#exhaustedCzxid = this.stat?.czxid
  }

  #checkExhaustion(stat: Stat): void {
    if (nextNumberOf(stat) >= ZOOKEEPER_SEQUENCE_HIGH) this.#exhaustedCzxid = stat.czxid
  }

  /** True if other processes have just been compacting faster than this client can read. */
  get isOutrun(): boolean {
    return this.#session.clock.mono() - this.#heldAt < OUTRUN_MS
  }

  get aclError(): Error | undefined {
    return this.acl && maskedAclError(this.#path, this.acl)
  }

  /** Resolves when `isExact` is true, or after `release`. */
  async whenExact(): Promise<void> {
    while (!this.isExact && !this.#isReleased) {
      this.seekConsistency()
      await this.#change?.promise
    }
  }

  /** Starts working towards a consistent cache, unless it is consistent now. */
  seekConsistency(): void {
    if (this.isExact || this.#isReleased) return
    this.#change ??= new Deferred()
    if (!this.#isSeeking) void this.#seek()
  }

  /**
   * Checks that the next sequence number is above `position`, that of the last batch. The cached
   * `cversion` can be too low, so only the server can confirm that an import has lost the sequence
   * number.
   */
  checkPosition(position: number): void {
    const { stat } = this
    const isLow = stat !== undefined && nextNumberOf(stat) <= position && !this.isExhausted
    this.nextPosition = Infinity
    this.#unconfirmed = isLow ? { position } : undefined
  }

  /**
   * Fetches the ACL and the sequence number. Resolves when `isKnown` is true, or the cache has no
   * znode at the path.
   */
  async prepare(): Promise<void> {
    while (!this.isKnown && this.stat !== undefined) {
      this.#preparing ??= this.#fetchAcl().finally(() => (this.#preparing = undefined))
      await this.#preparing
    }
  }

  /** Creates the znode if it is missing. */
  async create(): Promise<void> {
    const session = this.#session
    if (session.local.existsSync(this.#path) !== null) return
    await Promise.all(createParent(session, this.#path)).catch(throwUnlessUnknown)
    if (this.stat === undefined) await session.patient.sync()
  }

  release(): void {
    this.#isReleased = true
    this.#mirror.release()
    this.#wake()
  }

  async #fetchAcl(): Promise<void> {
    const [aclStat, unconfirmed, auth] = [this.stat, this.#unconfirmed, this.#session.scope.auth]
    const found = await readAcl(this.#session, this.#path)
    if (found === undefined) return
    this.acl = found.acl
    this.#aclStat = aclStat
    this.#maskedFor = this.aclError && auth
    this.#checkExhaustion(found.stat)
    if (unconfirmed === undefined || unconfirmed !== this.#unconfirmed) return
    let next = this.isExhausted ? Infinity : nextNumberOf(found.stat)
    const mayHaveWrapped =
      unconfirmed.position >= SEQUENCE_MODULUS / 2 && next <= unconfirmed.position
    if (mayHaveWrapped && !this.#session.origin.isZooKeeper()) next = await this.#probeNumber()
    if (unconfirmed !== this.#unconfirmed || Number.isNaN(next)) return
    if (next <= unconfirmed.position) this.nextPosition = next
    this.#unconfirmed = undefined
  }

  /**
   * Finds the next sequence number by creating a sequential child. A gateway's stat has only the
   * low bits of that number, but the name of a new child has all bits.
   *
   * @returns `NaN` if the probe must be repeated; `Infinity` if this session may not write, and so
   *   needs no number.
   */
  async #probeNumber(): Promise<number> {
    const { patient, scope } = this.#session.current
    const stem = `${this.#lock}-probe-`
    try {
      const path = await scope.held.overtake(() =>
        patient.create(stem, '', { ephemeral: true, sequential: true }),
      )
      // If the delete fails, the ephemeral is deleted with its session.
      scope.held
        .overtake(() => deleteOwn(patient, path))
        .catch(ignoring('delete the probe of a sequence number', INTERRUPTED))
      return Number(path.slice(stem.length)) + 1
    } catch (error) {
      if (codeOf(error) === 'NO_AUTH' || codeOf(error) === 'QUOTA_EXCEEDED') return Infinity
      if (
        codeOf(error) === 'NO_NODE' ||
        (this.#session.resumes && codeOf(error) === 'SESSION_EXPIRED')
      )
        return NaN
      throw error
    }
  }

  /** Blocks compactions repeatedly until the cache is consistent. Never rejects. */
  async #seek(): Promise<void> {
    this.#isSeeking = true
    try {
      while (await this.#isStillInexact()) await this.#holdCompactions()
    } catch (error) {
      // The session has ended, or may not take the lock. The cache then becomes consistent when the
      // compactions pause.
      ignore(error, 'block the compactions of a store', 'NO_AUTH', 'NO_NODE', INTERRUPTED)
    }
    this.#isSeeking = false
  }

  async #holdCompactions(): Promise<void> {
    const { patient, scope, clock } = this.#session.current
    this.#heldAt = clock.mono()
    const create = (): Promise<Created<Coordinator['id']>> =>
      patient.create(this.#lock, HOLD, { ephemeral: true, stat: true })
    const made = await scope.held.overtake(create).catch((error: unknown) => {
      if (codeOf(error) !== 'NODE_EXISTS') throw error
    })
    if (made === undefined) return
    log.debug('%s: this client blocks compactions until it has read all batches', this.#path)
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
