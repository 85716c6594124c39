/** This process's own membership of a group. */
import { checkSameZnode, op } from '../../app/api/op.js'
import { nameOf } from '../../core/protocol/path.js'
import type { RequestOptions } from '../../app/api/arguments.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { DefaultSession } from '../../app/session/any-session.js'
import { quiet } from '../common/endings.js'
import { toJson } from '../common/requests.js'
import type { Ownership } from '../common/ownership.js'
import type { PersistentMembership } from './persistent-membership.js'

/** The result of `GroupMembership.join`. */
export class Membership<S extends Coordinator = DefaultSession> {
  readonly name: string
  readonly path: string
  readonly #ownership: Ownership
  readonly #persistent: PersistentMembership
  #leaving: Promise<void> | undefined

  /** Called only by `GroupMembership`. */
  constructor(ownership: Ownership, persistent: PersistentMembership) {
    this.name = nameOf(ownership.path)
    this.path = ownership.path
    this.#ownership = ownership
    this.#persistent = persistent
  }

  /** The session that owns the member's znode. It does not resume. */
  get session(): S {
    return this.#ownership.session as S
  }

  /** The czxid of the member's znode. Later members have greater tokens. */
  get token(): number {
    return this.#ownership.token
  }

  /**
   * True while no other process can have seen this member leave. Once false, it stays false: when the process joins
   * again by itself, it gets another `Membership`.
   */
  get held(): boolean {
    const { held } = this.#ownership
    if (!held) this.#persistent.markLossKnown()
    return held
  }

  /**
   * Aborted when the membership is lost: the session ended, its lease lapsed, or the znode was deleted. `leave` does
   * not abort it.
   */
  get lost(): AbortSignal {
    this.#persistent.markLossKnown()
    return this.#ownership.lost
  }

  /**
   * Replaces the metadata. Two calls take effect in their order.
   *
   * @param metadata Any value that JSON can express.
   * @throws ZooKeeperError if `held` is false. The code gives the reason, such as `NO_NODE` after `leave` or after the
   *   znode was deleted.
   */
  update(metadata: unknown, options?: RequestOptions): Promise<void> {
    return quiet(this.session, options?.signal, this.#update(metadata, options))
  }

  async #update(metadata: unknown, options?: RequestOptions): Promise<void> {
    const data = toJson(metadata)
    // Do not write after a loss, because the path may belong to another member by now.
    if (!this.held) throw this.#ownership.whyNotHeld()
    const ops = [checkSameZnode(this.path, this.token), op.setData(this.path, data)]
    await this.session.patient.multi(ops, options)
    this.#persistent.data = data
  }

  /**
   * Resolves when the process is not a member any more. Also ends the membership that replaced this one after a loss.
   * Every call returns the same promise.
   */
  leave(): Promise<void> {
    this.#leaving ??= Promise.all([this.#ownership.release(), this.#persistent.end()]).then(
      () => undefined,
    )
    return this.#leaving
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.leave()
  }
}
