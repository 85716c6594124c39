/**
 * The `LogSource` of a client. It combines the cached znodes (log-mirror.ts) with what a writer
 * must fetch from the server: the path's ACL, and its next sequence number (client-sequence.ts).
 */
import type { Acl } from '../../core/protocol/acl.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { createParent } from '../common/parents.js'
import type { Stat } from '../common/persistent-watch.js'
import { peekStat } from '../common/reads.js'
import { maskedAclError, readAcl, throwUnlessUnknown } from '../common/inherited-acl.js'
import { ClientSequence } from './client-sequence.js'
import { LogMirror } from './log-mirror.js'
import type { LogSource } from './log-source.js'
import { storedIdOf } from './log-znodes.js'
import type { LogRef, StoredId } from './log-znodes.js'

export class ClientSource extends LogMirror implements LogSource {
  readonly isRemote = true
  readonly #session: Coordinator
  readonly #path: string
  readonly #sequence: ClientSequence
  #acl: readonly Acl[] | undefined
  /** The path's cached stat at the time when its ACL was requested. */
  #aclStat: Stat | undefined
  /** The session's credentials at that time, if the server has masked the ACL's password hashes. */
  #maskedFor: unknown
  #preparing: Promise<void> | undefined

  constructor(log: LogRef) {
    super(log)
    this.#session = log.session
    this.#path = log.path
    this.#sequence = new ClientSequence(log)
  }

  get stat(): Stat | undefined {
    return peekStat(this.#session, this.#path) ?? undefined
  }

  get isPrepared(): boolean {
    const { stat } = this
    if (stat === undefined || this.#sequence.unconfirmed !== undefined) return false
    if (this.#maskedFor !== undefined && this.#maskedFor !== this.#session.scope.auth) return false
    return stat.czxid === this.#aclStat?.czxid && stat.aversion === this.#aclStat.aversion
  }

  get nextPosition(): number {
    return this.#sequence.nextPosition
  }

  get isExhausted(): boolean {
    return this.#sequence.isExhausted(this.stat)
  }

  childAcl(): readonly Acl[] | undefined {
    const error = this.#acl && maskedAclError(this.#path, this.#acl)
    if (error !== undefined) throw error
    return this.#acl
  }

  hasSession(id: StoredId): true | undefined {
    return id === storedIdOf(this.#session) ? true : undefined
  }

  markExhausted(): boolean {
    this.#sequence.markExhausted(this.stat)
    return true
  }

  checkPosition(position: number): void {
    this.#sequence.checkPosition(position, this.stat)
  }

  async prepare(): Promise<void> {
    while (!this.isPrepared && this.stat !== undefined) {
      this.#preparing ??= this.#fetchAcl().finally(() => (this.#preparing = undefined))
      await this.#preparing
    }
  }

  async create(): Promise<void> {
    const session = this.#session
    if (session.local.existsSync(this.#path) !== null) return
    await Promise.all(createParent(session, this.#path)).catch(throwUnlessUnknown)
    if (this.stat === undefined) await session.patient.sync()
  }

  async #fetchAcl(): Promise<void> {
    const [aclStat, auth] = [this.stat, this.#session.scope.auth]
    const { unconfirmed } = this.#sequence
    const found = await readAcl(this.#session, this.#path)
    if (found === undefined) return
    this.#acl = found.acl
    this.#aclStat = aclStat
    this.#maskedFor = found.acl && maskedAclError(this.#path, found.acl) && auth
    await this.#sequence.confirm(found.stat, unconfirmed)
  }
}
