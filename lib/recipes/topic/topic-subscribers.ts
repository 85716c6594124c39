/**
 * What a client must know before it publishes to a topic: whether any client subscribes, and the
 * ACL of the messages. While a client subscribes, each write must be *kept* as a child znode with
 * that ACL (topic-messages.ts). A replica finds both facts in its tree.
 */
import { codeOf } from '../../core/base/kind.js'
import type { Acl } from '../../core/protocol/acl.js'
import { parentOf } from '../../core/protocol/path.js'
import { ZOOKEEPER_SEQUENCE_HIGH, nextNumberOf } from '../../core/protocol/sequence.js'
import { op } from '../../app/api/op.js'
import type { Op } from '../../app/api/op.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { createParent } from '../common/parents.js'
import { Users, perPath } from '../common/per-path.js'
import { persistentWatch } from '../common/persistent-watch.js'
import type { Stat } from '../common/persistent-watch.js'
import { peekStat } from '../common/reads.js'
import { maskedAclError, readAcl, throwUnlessUnknown } from '../common/inherited-acl.js'
import { IDLE_MS, subscribersPath } from './topic-messages.js'

/**
 * A client caches this information for this long after its last message. The znode of the messages
 * lives longer.
 */
const LINGER_MS = IDLE_MS / 3

export class TopicSubscribers {
  readonly hasTtl: boolean
  readonly #session: Coordinator
  readonly #path: string
  readonly #users: Users
  /**
   * The subscriptions of this session that have not started yet. The session's messages wait for
   * them.
   */
  readonly #starting = new Set<Promise<void>>()
  /**
   * The ACL of the messages, if this client can copy it, and the czxid that the znode `subscribers`
   * had when the ACL was fetched.
   */
  #known: { readonly acl: readonly Acl[] | undefined; readonly czxid: number } | undefined
  /** The next number for a kept write, as far as this client has seen. */
  #nextNumber = 0

  private constructor(session: Coordinator, path: string, forget: () => void) {
    this.#session = session
    this.#path = path
    this.hasTtl = !session.origin.isZooKeeper()
    const stop = persistentWatch(session, subscribersPath(path), 'znode', {
      onEnd: () => this.#users.end(),
    })
    this.#users = new Users(session, () => {
      stop()
      forget()
    })
  }

  /** @param path The znode of the messages. */
  static of(session: Coordinator, path: string): TopicSubscribers {
    return perPath(session, TopicSubscribers).ensure(
      path,
      (forget) => new TopicSubscribers(session.patient, path, forget),
    )
  }

  get isKnown(): boolean {
    if (this.#known === undefined || this.#starting.size > 0) return false
    const subscribers = this.#subscribersStat
    return subscribers === undefined || subscribers.czxid === this.#known.czxid
  }

  /** `undefined` if writes are not kept. */
  get aclToKeep(): readonly Acl[] | undefined {
    return (this.#subscribersStat?.numChildren ?? 0) > 0 ? this.#known?.acl : undefined
  }

  /**
   * True if the sequence numbers have run out, so that kept writes must be unnumbered
   * (topic-messages.ts).
   */
  get isExhausted(): boolean {
    return this.#nextNumber >= ZOOKEEPER_SEQUENCE_HIGH && this.#session.origin.isZooKeeper()
  }

  /**
   * @param number The sequence number of a kept write of this client; `undefined` if the server had
   *   no usable number.
   */
  onKept(number: number | undefined): void {
    this.#nextNumber = Math.max(this.#nextNumber, (number ?? Infinity) + 1)
  }

  /** Keeps this object and its watch alive. Returns the function that releases them. */
  use(): () => void {
    const release = this.#users.add()
    return () => {
      const mayLinger = this.#known !== undefined && this.#session.endReason === undefined
      this.#users.lingerMs = mayLinger ? LINGER_MS : 0
      release()
    }
  }

  /**
   * Makes this session's messages wait until a subscription has started. `started` must not reject.
   */
  waitFor(started: Promise<void>): void {
    const stop = this.use()
    this.#starting.add(started)
    void started.then(() => {
      this.#starting.delete(started)
      return stop()
    })
  }

  async prepare(): Promise<void> {
    while (!this.isKnown) {
      await Promise.all(this.#starting)
      const czxid = this.#subscribersStat?.czxid ?? 0
      const found = await readAcl(this.#session, this.#path).catch((error: unknown) => {
        // A publisher needs no permission to read.
        if (codeOf(error) === 'NO_AUTH') return { acl: undefined, stat: undefined }
        throw error
      })
      const acl = found?.acl && maskedAclError(this.#path, found.acl) ? undefined : found?.acl
      this.#nextNumber = found?.stat === undefined ? 0 : nextNumberOf(found.stat)
      if (found === undefined && this.hasTtl) await createMessages(this.#session, this.#path)
      else this.#known = { acl, czxid }
    }
  }

  /**
   * Call this when a write has failed with `NO_NODE`. Returns `again` if the write must be retried.
   * At Apache ZooKeeper all subscribers are clients, which create the znode, so a missing znode
   * means that `nobody` subscribes.
   */
  onMissing(): 'nobody' | 'again' {
    if (!this.hasTtl) return 'nobody'
    this.#known = undefined
    return 'again'
  }

  get #subscribersStat(): Stat | undefined {
    return peekStat(this.#session, subscribersPath(this.#path)) ?? undefined
  }
}

/**
 * Creates the znode of the messages from a client, with the ACL of the topic's path. The caller
 * must check that it exists afterwards.
 */
export async function createMessages(
  session: Coordinator,
  path: string,
  reserving: readonly Op[] = [],
): Promise<void> {
  const parent = parentOf(path)
  const found = await readAcl(session, parent)
  if (found === undefined)
    return void (await Promise.all(createParent(session, parent)).catch(throwUnlessUnknown))
  const retention = session.origin.isZooKeeper() ? { container: true } : { ttl: IDLE_MS }
  const { acl } = found
  const error = maskedAclError(parent, acl)
  if (error !== undefined) throw error
  const ops = [op.create(path, '', { ...retention, acl }), ...reserving]
  // Another process may create the znode first, or delete its parent.
  await session.patient.multi(ops).catch((refusal: unknown) => {
    if (codeOf(refusal) !== 'NODE_EXISTS' && codeOf(refusal) !== 'NO_NODE')
      throwUnlessUnknown(refusal)
  })
}
