/**
 * A story of the simulator whose replicas use lines of limited speed. Their messages pass through
 * the real frames, lanes and receipts.
 */
import { laneOf } from '../../../../lib/core/replica/lane.js'
import type { Message } from '../../../../lib/core/replica/message.js'
import type { Endpoint } from '../../../../lib/testing/network.js'
import { decodeMessages, encodeMessages } from '../../../../lib/shell/wire/message.js'
import type { Story } from '../../replica/story.js'
import { connect, type End, type Receiver } from './line.js'

/** Interval at which a link reports bytes without a complete frame. */
const HEARD_EVERY_MS = 250

export class SlowLines {
  readonly #story: Story
  readonly #bytesPerSecond: (one: number, other: number) => number
  readonly #links = new Map<number, ReadonlyMap<number, End>>()

  /** Applies from now on. Data that is already on the line arrives as before. */
  constructor(story: Story, bytesPerSecond: (one: number, other: number) => number) {
    this.#story = story
    this.#bytesPerSecond = bytesPerSecond
    story.world.network.send = (from, link, message) => this.#send(from, link, message)
  }

  #send(from: Endpoint, number: number, message: Message): void {
    const link = this.#links.get(number) ?? this.#connect(number)
    link?.get(from.id)?.queue.push(encodeMessages([message]), laneOf(message))
  }

  #connect(number: number): ReadonlyMap<number, End> | undefined {
    const members = this.#story.world.network.whole.find((link) => link.number === number)?.members
    if (members === undefined) return undefined
    const [one, other] = members
    const options = { bytesPerSecond: this.#bytesPerSecond(one, other), roundTripMs: 20 }
    const ends = connect(this.#story.world.scheduler, options, [
      this.#receiver(number, one),
      this.#receiver(number, other),
    ])
    const link = new Map([
      [one, ends[0]],
      [other, ends[1]],
    ])
    this.#links.set(number, link)
    return link
  }

  #receiver(link: number, id: number): Receiver {
    const process = this.#story.process(id)
    let heardAt = -Infinity
    return {
      frame: (frame) => {
        for (const message of decodeMessages(frame)) process.message(link, message)
      },
      heard: () => {
        if (this.#story.now - heardAt < HEARD_EVERY_MS) return
        heardAt = this.#story.now
        process.input({ kind: 'heard', link })
      },
    }
  }
}
