/**
 * Collects the messages to one peer until they are sent. Consecutive messages of one lane (priority
 * class) are sent as one frame. An ack replaces an ack directly before it.
 */
import { laneOf } from '../../core/replica/lane.js'
import type { Message } from '../../core/replica/message.js'
import type { Lane } from '../transport/transport.js'

export interface Run {
  readonly lane: Lane
  readonly messages: Message[]
}

export class PeerBatch {
  #runs: Run[] = []

  get isEmpty(): boolean {
    return this.#runs.length === 0
  }

  take(): readonly Run[] {
    const runs = this.#runs
    this.#runs = []
    return runs
  }

  push(message: Message): void {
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
