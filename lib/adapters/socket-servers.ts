/**
 * Connects the namespaces of one socket.io server with those of the others. A `Topic` carries their messages. Each
 * namespace of each server is a member of one group, so all servers learn at once that one has died.
 */
import { joinPath } from '../core/protocol/path.js'
import { isExpected } from '../recipes/common/endings.js'
import { GroupMembership } from '../recipes/groups/group-membership.js'
import type { Member } from '../recipes/groups/group-membership.js'
import type { Membership } from '../recipes/groups/membership.js'
import { Topic } from '../recipes/sharing/topic.js'
import type { Subscription } from '../recipes/sharing/topic-subscription.js'
import type { Coordinator } from '../app/session/coordinator.js'
import { fromText } from './packet-text.js'

/** What all messages of socket.io have in common. */
export interface Envelope {
  /** The id of the sender's adapter. */
  readonly uid: string
  readonly nsp: string
}

/** The adapter of one namespace. */
export interface Receiver extends Envelope {
  onMessage(message: Envelope): void
  /** Another server has this namespace, or has it no more. Repeated calls have no effect. */
  onServer(uid: string, isPresent: boolean): void
  /** Messages are missing here. */
  onMissed(): void
}

export class SocketServers {
  /** Resolves when this server knows the others and gets their messages. Never rejects. */
  readonly ready: Promise<SocketServers>
  readonly #session: Coordinator
  readonly #topic: Topic<string>
  readonly #group: GroupMembership<Coordinator>
  readonly #onError: (error: unknown) => void
  readonly #closing = new AbortController()
  readonly #receivers = new Map<string, Receiver>()
  /** The ids of the adapters of all servers, by namespace. */
  readonly #present = new Map<unknown, Set<string>>()

  constructor(session: Coordinator, path: string, onError: (error: unknown) => void) {
    this.#session = session
    this.#onError = onError
    this.#topic = new Topic(session, joinPath(path, 'packets'))
    this.#group = new GroupMembership(session, joinPath(path, 'servers'), { temporary: true })
    this.#group.on('join', (member) => this.#onMember(member, true))
    this.#group.on('leave', (member) => this.#onMember(member, false))
    const messages = this.#topic.subscribe({
      signal: this.#closing.signal,
      onMissed: this.#onMissed,
    })
    void this.#receive(messages)
    this.ready = this.#load(messages)
  }

  /** Makes the namespace known to the other servers. Returns a function that undoes it. Neither rejects. */
  add(receiver: Receiver): () => Promise<void> {
    const { uid, nsp } = receiver
    this.#receivers.set(nsp, receiver)
    for (const other of this.#present.get(nsp) ?? []) receiver.onServer(other, true)
    const joining: Promise<Membership<Coordinator> | void> = this.#group
      .join(nsp, { name: uid })
      .catch((error: unknown) => this.report(error))
    return async () => {
      if (this.#receivers.get(nsp) === receiver) this.#receivers.delete(nsp)
      await (await joining)?.leave().catch((error: unknown) => this.report(error))
    }
  }

  /** @param text The result of `toText`. */
  publish(text: string): Promise<void> {
    return this.#topic.publish(text)
  }

  /** Reports an error, unless it only says that the session or this object has ended. */
  report(error: unknown): void {
    if (!isExpected(this.#session, this.#closing.signal, error)) this.#onError(error)
  }

  close(): void {
    this.#closing.abort()
    this.#group.close()
  }

  #onMember({ name, metadata: nsp }: Member<Coordinator>, isPresent: boolean): void {
    const uids = this.#present.get(nsp) ?? new Set()
    if (isPresent) this.#present.set(nsp, uids.add(name))
    else if (uids.delete(name) && uids.size === 0) this.#present.delete(nsp)
    this.#receivers.get(nsp as string)?.onServer(name, isPresent)
  }

  async #load(messages: Subscription<string>): Promise<this> {
    try {
      if (!this.#session.hasWholeTree) await Promise.all([this.#group.ready(), messages.ready()])
      for (const member of this.#group.members.values()) this.#onMember(member, true)
    } catch (error) {
      this.report(error)
    }
    return this
  }

  readonly #onMissed = (error: unknown): void => {
    for (const receiver of this.#receivers.values()) receiver.onMissed()
    this.#onError(error)
  }

  async #receive(messages: Subscription<string>): Promise<void> {
    try {
      for await (const text of messages) this.#deliver(text)
    } catch (error) {
      if (!this.#closing.signal.aborted) this.#onMissed(error)
    }
  }

  #deliver(text: string): void {
    try {
      const message = fromText(text) as Envelope
      const receiver = this.#receivers.get(message.nsp)
      if (receiver === undefined || receiver.uid === message.uid) return
      try {
        receiver.onMessage(message)
      } finally {
        // socket.io takes each sender for a live server, but a message can outlast its sender in the buffer.
        if (this.#present.get(message.nsp)?.has(message.uid) !== true)
          receiver.onServer(message.uid, false)
      }
    } catch (error) {
      this.#onError(error)
    }
  }
}
