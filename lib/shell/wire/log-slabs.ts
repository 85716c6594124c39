/**
 * The memory of the log's txns. New txns are in ordinary slabs (slab.ts), where they are quick to use. Older ones move to
 * memory that the system gets back when the log is trimmed (mapped.ts). With the whole log in ordinary slabs, one burst
 * of writes would cost a process 50 MB for the rest of its life.
 */
import { Fifo } from '../../core/base/fifo.js'
import { MAPPED_BYTES, MappedCopies } from './mapped.js'
import { Slabs, copyOf, viewOf } from './slab.js'
import type { Part } from './slab.js'

/** The bytes of the newest slabs, which have not moved yet. Most txns in older ones are applied, and on every disk. */
export const RECENT_BYTES: number = 2 * 1024 * 1024
/**
 * A tree keeps its data in the slabs of the txns, so a slab that moves may be in memory twice. Beside more data than this,
 * no slab moves: the limit on the state has no room for that.
 */
export const TREE_DATA_BYTES_MAX: number = 16 * 1024 * 1024
/** A larger txn does not move, because the tree is likely to share its buffer. */
const MOVED_BYTES_MAX = MAPPED_BYTES / 4

/** A slab with txns, wherever it is now. */
export class LogSlab {
  #bytes: Uint8Array
  #isMoved = false

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
  }

  get length(): number {
    return this.#bytes.length
  }

  /** Calls `part` with an ordinary buffer that has the bytes from `begin` to `end`. */
  read<T>(begin: number, end: number, part: Part<T>): T {
    if (!this.#isMoved) return part(this.#bytes, begin, end)
    const copy = copyOf(this.#bytes.subarray(begin, end))
    return part(copy, 0, copy.length)
  }

  /** Returns a view that is only for copying the bytes. */
  peek(begin: number, end: number): Uint8Array {
    return this.#isMoved ? this.#bytes.subarray(begin, end) : viewOf(this.#bytes, begin, end)
  }

  moveTo(mapped: MappedCopies): void {
    this.#bytes = mapped.copy(this.#bytes)
    this.#isMoved = true
  }
}

export class LogSlabs {
  /** The bytes of data in the tree of this thread's replica. In a thread without a replica, no slab moves. */
  treeDataBytes: number = Infinity
  readonly #slabs = new Slabs()
  readonly #recent = new Fifo<LogSlab>()
  #recentBytes = 0
  /** The slab that small txns are copied into, and its bytes. It moves only when it is full. */
  #filling: { readonly slab: LogSlab; readonly bytes: Uint8Array } | undefined
  readonly #mapped = new MappedCopies()

  /** Copies the bytes from `begin` to `end`. Calls `make` with the slab of the copy and the copy's offsets. */
  copy<T>(
    bytes: Uint8Array,
    begin: number,
    end: number,
    make: (slab: LogSlab, begin: number, end: number) => T,
  ): T {
    return this.#slabs.copy(bytes, begin, end, (run, from, to) =>
      make(this.#slabOf(run, to - from), from, to),
    )
  }

  #slabOf(bytes: Uint8Array, txnBytes: number): LogSlab {
    const filling = this.#filling
    if (filling?.bytes === bytes) return filling.slab
    const slab = new LogSlab(bytes)
    if (bytes.length === txnBytes) this.#add(slab)
    else {
      if (filling !== undefined) this.#add(filling.slab)
      this.#filling = { slab, bytes }
    }
    return slab
  }

  /** Adds a full slab to the recent ones, and moves the oldest. */
  #add(slab: LogSlab): void {
    if (slab.length > MOVED_BYTES_MAX || this.treeDataBytes > TREE_DATA_BYTES_MAX) return
    this.#recent.push(slab)
    this.#recentBytes += slab.length
    while (this.#recentBytes > RECENT_BYTES) {
      const oldest = this.#recent.shift()!
      this.#recentBytes -= oldest.length
      oldest.moveTo(this.#mapped)
    }
  }
}
