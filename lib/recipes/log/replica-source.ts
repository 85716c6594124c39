/** The `LogSource` of a replica. Its tree is always consistent, so there is nothing to wait for. */
import { OPEN_ACL } from '../../core/protocol/acl.js'
import type { Acl } from '../../core/protocol/acl.js'
import type { LogSource } from './log-source.js'
import type { LogRef, StoredId } from './log-znodes.js'

export class ReplicaSource implements LogSource {
  readonly isRemote = false
  readonly isExact = true
  readonly isOutrun = false
  readonly isPrepared = true
  readonly isExhausted = false
  readonly #scope: LogRef['session']['scope']
  readonly #path: string

  constructor({ session, path }: LogRef) {
    this.#scope = session.scope
    this.#path = path
  }

  get stat(): LogSource['stat'] {
    return this.#scope.peek(this.#path)
  }

  get nextPosition(): number {
    return this.#scope.peek(this.#path)?.created ?? Infinity
  }

  childAcl(): readonly Acl[] | undefined {
    const acl = this.#scope.peek(this.#path)?.acl
    return acl === OPEN_ACL ? undefined : acl
  }

  hasSession(id: StoredId): boolean {
    return typeof id === 'number' && this.#scope.state.hasSession(id)
  }

  markExhausted(): boolean {
    return false
  }

  seekExact(): void {}
  whenExact(): undefined {}
  create(): undefined {}
  prepare(): undefined {}
  checkPosition(): void {}
  release(): void {}
}
