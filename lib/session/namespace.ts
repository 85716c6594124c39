/**
 * A session object's part of the tree. The session itself shows the whole tree. A namespace shows the subtree of a
 * path, with names relative to that path. It has the id, lease, order of requests and identities of its session.
 *
 * @see org.apache.zookeeper.client.Chroot
 */
import type { Identity } from '../protocol/acl.js'
import type { OutcomeResult, RequestBody } from '../protocol/request.js'
import type { WatchEvent } from '../protocol/watch-event.js'
import { payloadBytes } from '../tree/size.js'
import { checkPath } from './arguments.js'
import { Listeners } from './listeners.js'
import { refusalError } from './refusal.js'
import type { SessionCore } from './session-core.js'
import { SESSION_EVENTS } from './session-events.js'
import type { SessionEvents } from './session-events.js'
import type { WatchOwner, SessionWatches } from './session-watches.js'

/** A request of the application. `closeSession` is excluded, because only `close` may request it. */
export type SubmittedBody = Exclude<RequestBody, { readonly kind: 'closeSession' }>

export class Namespace implements WatchOwner {
  readonly core: SessionCore
  /** The path of the namespace's root; empty for the whole tree. */
  readonly prefix: string
  readonly watches: SessionWatches
  /**
   * Listeners of the 'watch' event, which each namespace has for itself. Listeners of the 'state' event belong to the
   * session, in `core.listeners`.
   */
  readonly listeners: Listeners<SessionEvents>

  constructor(core: SessionCore, prefix = '') {
    this.core = core
    this.prefix = prefix
    const isWhole = prefix === ''
    this.listeners = isWhole ? core.listeners : new Listeners<SessionEvents>(SESSION_EVENTS)
    this.watches = isWhole ? core.watches : core.watches.of(this)
  }

  /** Returns the namespace of a subtree of this one. */
  below(path: unknown): Namespace {
    const prefix = this.toTreePath(path)
    return prefix === '/' || prefix === this.prefix ? this : new Namespace(this.core, prefix)
  }

  get auth(): readonly Identity[] {
    return this.core.auth
  }

  /**
   * Converts a path relative to the namespace to the full path in the tree. The path is checked before the prefix is
   * added, so that no name leads out of a namespace.
   *
   * @param sequential The leader will append a number: a trailing slash is valid, and `/` means a child of the root.
   * @throws TypeError (`BAD_ARGUMENTS`) if the path is invalid, or too long together with the prefix.
   */
  toTreePath(path: unknown, sequential = false): string {
    checkPath(path, sequential)
    if (this.prefix === '') return path
    const entered = path === '/' && !sequential ? this.prefix : this.prefix + path
    checkPath(entered, sequential)
    return entered
  }

  /** Converts a full path in the tree to a path relative to the namespace. */
  toClientPath(path: string): string {
    if (this.prefix === '') return path
    return path.length === this.prefix.length ? '/' : path.slice(this.prefix.length)
  }

  onEvent(event: WatchEvent): void {
    this.listeners.emit('watch', event)
  }

  /** @throws ZooKeeperError if the session refuses all calls, because it is closing or has ended. */
  checkOpen(): void {
    const { refusal } = this.core
    if (refusal !== undefined) throw refusalError(refusal)
  }

  /** Submits a request whose paths include the namespace prefix. `convert` must strip the prefix from the result. */
  submit<T>(
    body: SubmittedBody,
    signal: AbortSignal | undefined,
    convert: (result: OutcomeResult) => T,
  ): Promise<T> {
    const bytes = body.kind === 'sync' || body.kind === 'reconfigure' ? 0 : payloadBytes(body)
    return this.core.submit(body, bytes, signal, convert, this)
  }
}
