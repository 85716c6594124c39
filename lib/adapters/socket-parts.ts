/**
 * Splits a socket.io message that is too large for a `Topic` into compressed parts, and reassembles
 * them at the receiver.
 */
import { randomUUID } from 'node:crypto'
import { constants, deflateSync, inflateSync } from 'node:zlib'
import { ZooKeeperError } from '../core/protocol/zookeeper-error.js'
import type { Clock, TimerHandle } from '../app/session/lifecycle/port.js'
import { TYPE } from './packet-text.js'
import type { Message } from './packet-text.js'

/** The `data` of a part. */
export interface Part {
  /** All parts of a message have the same id. */
  readonly id: string
  readonly index: number
  readonly count: number
  /** The id of the adapter that waits for the message, if it is an answer. */
  readonly to: string | undefined
  /** A slice of the message's compressed text. */
  readonly base64: string
}

/**
 * A receiver frees the parts of a message if no further one comes for this long. Their sender has
 * probably died.
 */
const KEEP_MS = 5 * 60_000

/**
 * Returns the texts of the parts. The slice in each takes half of `bytesMax`, which leaves space
 * for the other fields.
 */
export function splitMessage(
  { uid, nsp }: Message,
  text: string,
  to: string | undefined,
  bytesMax: number,
): string[] {
  // Compression pays off, because the answer to `fetchSockets` repeats the same headers for each
  // socket.
  const bytes = deflateSync(text, { level: constants.Z_BEST_SPEED })
  const sliceBytes = Math.floor(bytesMax / 8) * 3
  const [id, count] = [randomUUID(), Math.ceil(bytes.length / sliceBytes)]
  return Array.from({ length: count }, (_, index) => {
    const base64 = bytes.toString('base64', index * sliceBytes, (index + 1) * sliceBytes)
    const data: Part = { id, index, count, to, base64 }
    return JSON.stringify({ uid, nsp, type: TYPE.part, data })
  })
}

/** A message of which only the first parts have arrived. */
interface PartialMessage {
  /** `undefined` after the slices were freed, because the next part took longer than `KEEP_MS`. */
  slices: Buffer[] | undefined
  timer: TimerHandle
}

export class PartJoiner {
  readonly #clock: Clock
  readonly #onMissed: (error: unknown) => void
  readonly #partials = new Map<string, PartialMessage>()

  constructor(clock: Clock, onMissed: (error: unknown) => void) {
    this.#clock = clock
    this.#onMissed = onMissed
  }

  /** Returns the text of the message if this part completes it. */
  add({ id, index, count, base64 }: Part): string | undefined {
    const partial = index === 0 ? { slices: [], timer: undefined } : this.#partials.get(id)
    // Either the first part came before the subscription, or a part was lost, which the sender or
    // this subscriber has reported.
    if (partial === undefined) return undefined
    this.#partials.delete(id)
    this.#clock.clearTimer(partial.timer)
    const { slices } = partial
    if (slices === undefined) {
      const message = `a server has paused for more than ${KEEP_MS} ms in the middle of a message`
      this.#onMissed(new ZooKeeperError('MESSAGES_MISSED', message))
    } else if (slices.length === index) {
      if (slices.push(Buffer.from(base64, 'base64')) === count)
        return inflateSync(Buffer.concat(slices)).toString()
      partial.timer = this.#clock.setTimer(KEEP_MS, () => (partial.slices = undefined))
      this.#partials.set(id, partial)
    }
    return undefined
  }

  close(): void {
    for (const { timer } of this.#partials.values()) this.#clock.clearTimer(timer)
    this.#partials.clear()
  }
}
