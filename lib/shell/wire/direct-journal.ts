/**
 * The latest frames of a View's direct link, in memory that it shares with its replica. A replica
 * that loses its leader or closes reads them, so it has the View's requests and txns even while the
 * application blocks its thread. Writing them wakes nobody.
 */
import { Buffer } from 'node:buffer'
import { assert } from '../../core/base/assert.js'
import { DIRECT_JOURNAL_BYTES } from '../../core/base/limits.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import type { Input } from '../../core/replica/input.js'
import type { Txn } from '../../core/tree/txn.js'
import type { Entry } from '../../core/zab/entry.js'
import { DIRECT_BATCHES, DIRECT_REPLIES } from './direct.js'

/** The lengths of the last four generations, and the number of the current one. */
const WORDS = 5
const GENERATION = 4
const HEAD_BYTES = WORDS * Int32Array.BYTES_PER_ELEMENT

/** One thread appends to one half, and overwrites the other when that is full. */
class FrameRing {
  readonly #head: Int32Array
  readonly #halves: readonly [Uint8Array, Uint8Array]

  constructor(memory: SharedArrayBuffer, at: number, bytes: number) {
    const half = (bytes - HEAD_BYTES) / 2
    this.#head = new Int32Array(memory, at, WORDS)
    this.#halves = [
      new Uint8Array(memory, at + HEAD_BYTES, half),
      new Uint8Array(memory, at + HEAD_BYTES + half, half),
    ]
  }

  /** Changes with each frame. */
  get position(): string {
    const generation = Atomics.load(this.#head, GENERATION)
    return `${generation} ${Atomics.load(this.#head, generation & 3)}`
  }

  append(frame: Uint8Array): void {
    const head = this.#head
    const capacity = this.#halves[0].length
    if (frame.length > capacity) return this.clear()
    if (head[head[GENERATION]! & 3]! + frame.length > capacity) this.#advance(1)
    const generation = head[GENERATION]!
    this.#halves[generation & 1]!.set(frame, head[generation & 3])
    Atomics.add(head, generation & 3, frame.length)
  }

  clear(): void {
    this.#advance(2)
  }

  /** Returns a copy of the frames, oldest first. Any thread may call it. */
  read(): Buffer {
    for (;;) {
      const generation = Atomics.load(this.#head, GENERATION)
      const framesOf = (one: number): Uint8Array => {
        const [half, length] = [this.#halves[one & 1]!, Atomics.load(this.#head, one & 3)]
        assert(length <= half.length, 'the frames of a journal must fit into their half')
        return half.subarray(0, length)
      }
      const frames = Buffer.concat([framesOf(generation - 1), framesOf(generation)])
      if (Atomics.load(this.#head, GENERATION) === generation) return frames
    }
  }

  #advance(generations: 1 | 2): void {
    const generation = this.#head[GENERATION]!
    for (let next = 1; next <= generations; next++)
      Atomics.store(this.#head, (generation + next) & 3, 0)
    Atomics.add(this.#head, GENERATION, generations)
  }
}

export class DirectJournal {
  readonly memory: SharedArrayBuffer
  /** The frames that the View has sent since its last request to the replica. */
  readonly batches: FrameRing
  readonly replies: FrameRing
  #readAt: string
  #last = { position: '', zxid: 0 }

  /** @param bytes Each direction keeps at least this many bytes of frames. A multiple of 4. */
  static create(bytes: number = DIRECT_JOURNAL_BYTES): DirectJournal {
    return new DirectJournal(new SharedArrayBuffer(2 * (HEAD_BYTES + 2 * bytes)))
  }

  constructor(memory: SharedArrayBuffer) {
    const bytes = memory.byteLength / 2
    this.memory = memory
    this.batches = new FrameRing(memory, 0, bytes)
    this.replies = new FrameRing(memory, bytes, bytes)
    this.#readAt = '0 0 0 0'
  }

  /** The newest txn that the View has got over a link; 0 if the journal has none. */
  get lastZxid(): Zxid {
    const { position } = this.replies
    if (position !== this.#last.position) {
      const zxid = this.#entries().reduce((last, entry) => Math.max(last, entry.zxid), 0)
      this.#last = { position, zxid }
    }
    return this.#last.zxid
  }

  /** Returns the input for the replica of that View; `undefined` if nothing is new. */
  take(view: number): Input | undefined {
    const position = `${this.batches.position} ${this.replies.position}`
    if (position === this.#readAt) return undefined
    this.#readAt = position
    const batches = DIRECT_BATCHES.decoder()(this.batches.read())
    return {
      kind: 'directJournal',
      view,
      requests: batches.flatMap(({ requests }) => requests),
      entries: this.#entries(),
    }
  }

  #entries(): Entry<Txn>[] {
    const replies = DIRECT_REPLIES.decoder()(this.replies.read())
    return replies.flatMap((reply) => (reply.kind === 'txns' ? reply.entries : []))
  }
}
