/**
 * Collects the messages to one peer until they are sent. Consecutive messages of one lane (priority class) are sent as
 * one frame. A later commit or ack replaces an earlier one.
 *
 * Only proposals may overtake a queued commit. That is safe, because a slower quorum would produce the same order.
 */
import { laneOf } from '../../core/replica/lane.js'
import type { Message } from '../../core/replica/message.js'
import type { Lane } from '../transport/transport.js'

export interface Run {
  readonly lane: Lane
  readonly messages: Message[]
}

export class PeerBatch {
  /** The number of proposed txns. */
  txns = 0
  /** True if there are only proposals and commits. */
  isBroadcast = true
  #runs: Run[] = []
  /** The newest commit, to be sent after the messages in `#runs`. It implies all earlier commits. */
  #commit: Message | undefined

  get isEmpty(): boolean {
    return this.#runs.length === 0 && this.#commit === undefined
  }

  push(message: Message): void {
    if (message.kind === 'commit') {
      this.#commit = message
      return
    }
    if (message.kind === 'proposal') {
      this.txns += message.entries.length
    } else {
      this.isBroadcast = false
      this.#appendCommit()
    }
    this.#append(message)
  }

  take(): readonly Run[] {
    this.#appendCommit()
    return this.takeWithoutCommit()
  }

  /** Takes all messages except a commit at the end. */
  takeWithoutCommit(): readonly Run[] {
    const runs = this.#runs
    this.#runs = []
    this.txns = 0
    this.isBroadcast = true
    return runs
  }

  #appendCommit(): void {
    if (this.#commit !== undefined) this.#append(this.#commit)
    this.#commit = undefined
  }

  #append(message: Message): void {
    const lane = laneOf(message)
    const run = this.#runs.at(-1)
    const last = run?.messages.at(-1)
    if (run?.lane !== lane || last === undefined) {
      this.#runs.push({ lane, messages: [message] })
      return
    }
    // An ack includes all earlier ones.
    if (last.kind === 'ack' && message.kind === 'ack') run.messages.pop()
    run.messages.push(message)
  }
}
