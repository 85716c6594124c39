/**
 * Links inside one process, for tests. They behave like links over sockets: frames are copied,
 * arrive later, and can be lost with their link. But nothing is encoded, and members need not prove
 * their identity. These links use the real event loop. Under virtual time there is another network.
 */
import { randomInt } from 'node:crypto'
import { assert } from '../../../lib/core/base/assert.js'
import { FRAME_BYTES_MAX, LINK_QUEUE_BYTES_MAX } from '../../../lib/core/base/limits.js'
import { commonProtocol } from '../../../lib/core/protocol/member.js'
import type { Member } from '../../../lib/core/protocol/member.js'
import { LocalLink } from './local-link.js'
import { TransportError } from '../../../lib/shell/transport/transport-error.js'
import type { Refusal, Transport, TransportEvents } from '../../../lib/shell/transport/transport.js'

const DIAL_DELAY_MIN_MS = 20
const DIAL_DELAY_MAX_MS = 1000

export interface LocalTransportOptions {
  readonly network: LocalNetwork
  /** Returns the identity of this member. Called for each new link. The id must not change. */
  readonly identity: () => Member
  /** The host's policy. Returns a reason to refuse the peer; `undefined` to accept it. */
  readonly accept: (peer: Member) => string | undefined
  /** Ids of the peers that it dials and accepts, without its own. Default: all in the network. */
  readonly peers?: readonly number[] | undefined
  /**
   * The host's policy for members that are not among `peers`: any string accepts the member.
   * Default: all are refused.
   */
  readonly guests?: ((member: Member) => string | undefined) | undefined
  readonly frameBytesMax?: number | undefined
  readonly queueBytesMax?: number | undefined
}

/** Two members that must be linked. */
interface Pair {
  readonly ends: readonly [LocalTransport, LocalTransport]
  link: LocalLink | undefined
  delayMs: number
  timer: NodeJS.Timeout | undefined
}

/** Connects local transports: each member dials its peers. */
export class LocalNetwork {
  readonly #members = new Map<number, LocalTransport>()
  readonly #pairs = new Set<Pair>()

  /** Called only by `LocalTransport`. Throws `SLOT_TAKEN` if the id is in use. */
  join(member: LocalTransport): void {
    if (this.#members.has(member.id)) {
      throw new TransportError('SLOT_TAKEN', `another replica ${member.id} is in this network`)
    }
    for (const other of this.#members.values()) {
      if (!other.isPeer(member.id) && !member.isPeer(other.id)) continue
      const pair: Pair = {
        ends: [other, member],
        link: undefined,
        delayMs: DIAL_DELAY_MIN_MS,
        timer: undefined,
      }
      this.#pairs.add(pair)
      this.#dialLater(pair, 0)
    }
    this.#members.set(member.id, member)
  }

  /** Called only by `LocalTransport`. Ends the member's links. */
  leave(member: LocalTransport): void {
    if (this.#members.get(member.id) !== member) return
    this.#members.delete(member.id)
    for (const pair of this.#pairs) {
      if (!pair.ends.includes(member)) continue
      this.#pairs.delete(pair)
      clearTimeout(pair.timer)
      pair.link?.cut(Infinity, 'the replica closes')
    }
  }

  /**
   * Breaks the link of two members. The first `kept` waiting frames of each direction still arrive,
   * and the others are lost. The members connect again as after any break.
   */
  cut(one: number, other: number, kept = 0): void {
    for (const pair of this.#pairs) {
      const ids = pair.ends.map((end) => end.id)
      if (ids.includes(one) && ids.includes(other)) pair.link?.cut(kept, 'the link was cut')
    }
  }

  #dialLater(pair: Pair, delayMs: number): void {
    pair.timer = setTimeout(() => this.#dial(pair), delayMs)
  }

  #dial(pair: Pair): void {
    const [one, other] = pair.ends
    // Both policies are asked, as with a pair of sockets.
    const isWelcome = [one.admits(other), other.admits(one)].every(Boolean)
    if (!isWelcome) return this.#redial(pair)
    pair.delayMs = DIAL_DELAY_MIN_MS
    pair.link = one.endFor(other)
    LocalLink.join(pair.link, other.endFor(one), () => {
      pair.link = undefined
      if (this.#pairs.has(pair)) this.#redial(pair)
    })
  }

  #redial(pair: Pair): void {
    this.#dialLater(pair, pair.delayMs * (randomInt(50, 101) / 100))
    pair.delayMs = Math.min(pair.delayMs * 2, DIAL_DELAY_MAX_MS)
  }
}

export class LocalTransport implements Transport {
  readonly id: number
  readonly #options: LocalTransportOptions
  #events: TransportEvents | undefined
  #closing: Promise<void> | undefined
  #linkNumber = 0
  #refusals = 0

  constructor(options: LocalTransportOptions) {
    this.#options = options
    this.id = options.identity().replicaId
  }

  setPeers(): void {
    // The peers do not change in these tests.
  }

  get refusals(): number {
    return this.#refusals
  }

  async start(events: TransportEvents): Promise<void> {
    assert(this.#events === undefined, 'a transport is started once')
    if (this.#closing !== undefined) {
      throw new TransportError('CLOSED', 'the transport was closed before it had started')
    }
    this.#events = events
    this.#options.network.join(this)
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  /** Called only by `LocalNetwork`. True if the other member is in this one's list. */
  isPeer(id: number): boolean {
    return this.#options.peers?.includes(id) ?? true
  }

  /** Called only by `LocalNetwork`. True if this member accepts the other one. */
  admits(other: LocalTransport): boolean {
    const own = this.#options.identity()
    const peer = other.#options.identity()
    if (commonProtocol(own, peer) === undefined) {
      const detail = `the peer speaks protocol version ${peer.protocol}, this replica ${own.protocol}`
      return this.#refuse('PROTOCOL_VERSION', detail)
    }
    if (!this.isPeer(other.id) && this.#options.guests?.(peer) === undefined) {
      const detail = `it claims to be replica ${other.id}, which is not a peer of this replica`
      return this.#refuse('UNKNOWN_PEER', detail)
    }
    const objection = this.#options.accept(peer)
    if (objection === undefined) return true
    return this.#refuse('NOT_ACCEPTED', `peer ${other.id}: ${objection}`)
  }

  /** Called only by `LocalNetwork`. Makes this side of a new link. */
  endFor(other: LocalTransport): LocalLink {
    assert(this.#events !== undefined, 'only a started transport is in a network')
    return new LocalLink({
      number: ++this.#linkNumber,
      peer: other.#options.identity(),
      events: this.#events,
      frameBytesMax: this.#options.frameBytesMax ?? FRAME_BYTES_MAX,
      queueBytesMax: this.#options.queueBytesMax ?? LINK_QUEUE_BYTES_MAX,
    })
  }

  async #close(): Promise<void> {
    // This ensures that no event happens during the call.
    await Promise.resolve()
    this.#options.network.leave(this)
  }

  #refuse(refusal: Refusal, detail: string): false {
    this.#refusals += 1
    this.#events?.refused(refusal, detail)
    return false
  }
}
