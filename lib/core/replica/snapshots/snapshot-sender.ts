/**
 * Leader: sends one snapshot to one learner, a few slices ahead of those that the learner has on
 * disk.
 */
import { assert } from '../../base/assert.js'
import type { Zxid } from '../../protocol/zxid.js'
import type { Tree } from '../../tree/tree.js'
import type { Walk } from '../../tree/walk.js'
import type { SessionRecord, SnapshotTail, ZnodeRecord } from '../../tree/record.js'
import type { Message } from '../message.js'
import { sliceSessions } from './session-slices.js'

/** Slices that may be sent before the learner acknowledges them. */
const SLICES_AHEAD = 4

export class SnapshotSender {
  readonly start: Zxid
  readonly #tree: Tree
  readonly #walk: Walk
  readonly #sliceBytes: number
  /**
   * The state other than znodes. It is set, together with `#sessions`, once all znodes are sent.
   */
  #tail: SnapshotTail | undefined
  #sessions: SessionRecord[][] = []
  #sent = 0
  #acked = 0
  #ended = false

  /** `tree` must hold exactly the txns committed up to `start`. */
  constructor(tree: Tree, start: Zxid, sliceBytes: number) {
    assert(tree.lastZxid === start, 'a snapshot must start at the last zxid of the tree')
    this.start = start
    this.#tree = tree
    this.#walk = tree.walk(start)
    this.#sliceBytes = sliceBytes
  }

  get hasEnded(): boolean {
    return this.#ended
  }

  /**
   * Ignores the ack of a slice that was not sent, because a faulty peer must not stop the leader.
   */
  ack(slice: number): void {
    if (slice < this.#sent) this.#acked = Math.max(this.#acked, slice + 1)
  }

  /** The messages that may be sent now. The last one of all is `snapEnd`. */
  next(): Message[] {
    const messages: Message[] = []
    while (!this.#ended && this.#sent - this.#acked < SLICES_AHEAD) {
      messages.push(this.#nextMessage())
    }
    return messages
  }

  #nextMessage(): Message {
    const nodes = this.#walk.next(this.#sliceBytes)
    if (nodes.length > 0) return this.#slice(nodes, [])
    assert(this.#walk.done, 'a tree walk that returns no znodes must be finished')
    if (this.#tail === undefined) {
      this.#tail = this.#tree.tail(this.start)
      this.#sessions = sliceSessions(this.#tail.sessions)
    }
    const sessions = this.#sessions.shift()
    if (sessions !== undefined) return this.#slice([], sessions)
    this.#ended = true
    return { kind: 'snapEnd', tail: { ...this.#tail, sessions: [] } }
  }

  #slice(nodes: readonly ZnodeRecord[], sessions: readonly SessionRecord[]): Message {
    this.#sent += 1
    return { kind: 'snapNodes', slice: this.#sent - 1, nodes, sessions }
  }
}
