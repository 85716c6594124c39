/** The links of a host, and the messages that it has not sent over them yet. */
import { Log } from '../logging/log.js'
import type { LinkNumber } from '../../core/replica/input.js'
import type { Message } from '../../core/replica/message.js'
import { PART_BYTES } from '../transport/parts.js'
import type { Link } from '../transport/transport.js'
import { MappedCopies } from '../memory/mapped.js'
import { encodeFrames } from '../wire/message.js'
import { PeerBatch } from './peer-batch.js'
import type { Run } from './peer-batch.js'
import type { Traffic } from './traffic.js'

const log = new Log('host')

/**
 * If more than this many bytes are queued on a link, further large frames are copied into mapped
 * memory, which the operating system gets back after the burst (memory/mapped.ts).
 */
const BACKLOG_BYTES = 2 * 1024 * 1024

interface Peer {
  readonly link: Link
  readonly batch: PeerBatch
}

export class Peers {
  readonly #traffic: Traffic
  readonly #peers = new Map<LinkNumber, Peer>()
  /** The messages that were encoded last in this tick, and their frames. */
  #encoded:
    | { readonly messages: readonly Message[]; readonly frames: readonly Uint8Array[] }
    | undefined
  readonly #mapped = new MappedCopies()
  /** The mapped copy of a frame, which all slow peers share. */
  readonly #waiting = new WeakMap<Uint8Array, Uint8Array>()

  constructor(traffic: Traffic) {
    this.#traffic = traffic
  }

  get links(): Link[] {
    return Array.from(this.#peers.values(), ({ link }) => link)
  }

  up(link: Link): void {
    this.#traffic.up()
    this.#peers.set(link.number, { link, batch: new PeerBatch() })
  }

  down(link: Link): void {
    this.#traffic.down()
    this.#peers.delete(link.number)
  }

  push(link: LinkNumber, message: Message): void {
    this.#peers.get(link)?.batch.push(message)
  }

  flush(): void {
    for (const { link, batch } of this.#peers.values())
      if (!batch.isEmpty) this.#send(link, batch.take())
    this.#encoded = undefined
  }

  /** Sends the last messages over a link, and closes it. */
  close(link: LinkNumber, reason: string): void {
    const peer = this.#peers.get(link)
    if (peer === undefined) return
    log.debug('closing the link to replica %d: %s', peer.link.peer.replicaId, reason)
    this.#send(peer.link, peer.batch.take())
    peer.link.close(reason)
  }

  #send(link: Link, runs: readonly Run[]): void {
    for (const { lane, messages } of runs) {
      for (const frame of this.#framesOf(messages)) {
        this.#traffic.sent(frame)
        // The transport copies a frame of one part anyway.
        const waits = frame.length > PART_BYTES && link.queuedBytes > BACKLOG_BYTES
        link.send(waits ? this.#waitingCopyOf(frame) : frame, lane)
      }
    }
  }

  #waitingCopyOf(frame: Uint8Array): Uint8Array {
    const copy = this.#waiting.get(frame) ?? this.#mapped.copy(frame)
    this.#waiting.set(frame, copy)
    return copy
  }

  /**
   * Returns the frames of the messages. Most followers get the same messages, so the last result is
   * cached.
   */
  #framesOf(messages: readonly Message[]): readonly Uint8Array[] {
    const last = this.#encoded
    if (last !== undefined && areSame(messages, last.messages)) return last.frames
    const frames = encodeFrames(messages)
    this.#encoded = { messages, frames }
    return frames
  }
}

function areSame(left: readonly Message[], right: readonly Message[]): boolean {
  let same = 0
  while (same < left.length && left[same] === right[same]) same += 1
  return same === left.length && same === right.length
}
