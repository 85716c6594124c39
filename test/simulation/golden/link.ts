/**
 * A link between two members of a script: one FIFO queue for each direction. The script decides
 * when a message arrives. The item `end` closes a direction: the receiver gets the messages before
 * it, and then learns that the link is down.
 */
import type { LinkNumber } from '../../../lib/core/replica/input.js'
import type { Message } from '../../../lib/core/replica/message.js'
import { garbled } from '../sim/garbled.js'

export type Parcel =
  | { readonly kind: 'message'; readonly sequence: number; readonly message: Message }
  | { readonly kind: 'end'; readonly sequence: number }

/** One direction of a link. */
export class Lane {
  readonly link: Link
  readonly from: number
  readonly to: number
  queue: Parcel[] = []
  /** True once `to` knows that the link is down. The lane then delivers nothing. */
  hasEnded = false
  /** True if the lane accepts no more messages. */
  isClosed = false
  /** True if the lane delivers nothing until it is released. */
  isStuck = false

  constructor(link: Link, from: number, to: number) {
    this.link = link
    this.from = from
    this.to = to
  }

  get name(): string {
    return `${this.from}->${this.to}`
  }

  put(sequence: number, message: Message): void {
    if (!this.isClosed) this.queue.push({ kind: 'message', sequence, message })
  }

  /** Puts the message before all others in flight. */
  putFirst(sequence: number, message: Message): void {
    this.queue.unshift({ kind: 'message', sequence, message })
  }

  garble(): void {
    for (const [index, parcel] of this.queue.entries()) {
      if (parcel.kind !== 'message' || parcel.message.kind !== 'proposal') continue
      const { message } = parcel
      const entries = message.entries.map(garbled)
      if (entries.every((entry, each) => entry === message.entries[each])) continue
      this.queue[index] = { ...parcel, message: { ...message, entries } }
      return
    }
    throw new Error(`no data is on its way ${this.name}`)
  }

  /** @param isLosing  True if the messages in flight are lost. */
  close(sequence: number, isLosing: boolean): void {
    if (isLosing) this.queue = this.queue.filter(({ kind }) => kind === 'end')
    if (this.isClosed) return
    this.isClosed = true
    this.queue.push({ kind: 'end', sequence })
  }

  take(): Parcel | undefined {
    return this.queue.shift()
  }
}

export class Link {
  readonly number: LinkNumber
  readonly lanes: readonly [Lane, Lane]

  constructor(number: LinkNumber, a: number, b: number) {
    this.number = number
    this.lanes = [new Lane(this, a, b), new Lane(this, b, a)]
  }

  joins(a: number, b: number): boolean {
    const [{ from, to }] = this.lanes
    return (from === a && to === b) || (from === b && to === a)
  }

  /** The direction from that member; `undefined` if it is no end of this link. */
  laneFrom(from: number): Lane | undefined {
    return this.lanes.find((lane) => lane.from === from)
  }

  laneTo(to: number): Lane | undefined {
    return this.lanes.find((lane) => lane.to === to)
  }

  /** Neither end has closed it. */
  get isUp(): boolean {
    return this.lanes.every(({ isClosed }) => !isClosed)
  }

  get isOver(): boolean {
    return this.lanes.every(({ hasEnded }) => hasEnded)
  }
}
