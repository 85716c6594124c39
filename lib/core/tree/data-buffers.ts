/**
 * Keeps the memory of a tree's data in proportion to that data.
 *
 * Small values arrive as parts of larger buffers (shell/wire/slab.ts), and one value keeps its
 * whole buffer in memory. So this class counts how much of each buffer the tree still uses. It
 * copies the values out of buffers that are less than half used. It waits until there are enough of
 * those, because most of them become empty by themselves.
 */
import { SPARSE_BYTES_MAX } from '../base/limits.js'

/** The size of the buffers that take the copies. */
const BUFFER_BYTES = 8192
/** A longer copy gets its own buffer. */
const SHARING_BYTES_MAX = BUFFER_BYTES / 4
const EMPTY = new Uint8Array(0)

/**
 * The part of a znode that this class uses. It may replace the data by an equal copy at any change
 * of the tree.
 */
export interface DataOwner {
  peekData(): Uint8Array | undefined
  /**
   * Replaces the data by equal bytes. With `sharing`, the znode is added to that buffer's `owners`.
   */
  placeData(data: Uint8Array, sharing: Sharing | undefined): void
  /** Removes the znode from the `owners` of its shared buffer, and returns that buffer. */
  leaveSharing(): Sharing | undefined
}

/** A shared buffer, and the znodes whose data is in it. */
export interface Sharing {
  readonly buffer: ArrayBufferLike
  readonly sizeBytes: number
  /**
   * The row number (rows.ts) of each of these znodes; −1 for a znode whose data is no longer here.
   */
  readonly owners: number[]
  usedBytes: number
  /** `filling`: more values may come. `sparse`: less than half is used. */
  state: 'filling' | 'full' | 'sparse'
}

export class DataBuffers {
  /** The buffer of the newest value. The next one is often in it too. */
  #newest: Sharing | undefined
  /** The buffer that takes copies, and the offset of the next copy. */
  #target: Sharing | undefined
  #targetAt = 0
  /** The sparse buffers, oldest first. */
  readonly #sparse = new Set<Sharing>()
  #sparseBytes = 0
  readonly #ownerAt: (row: number) => DataOwner

  constructor(ownerAt: (row: number) => DataOwner) {
    this.#ownerAt = ownerAt
  }

  /** Must be called when a znode of the tree has got its data. */
  add(owner: DataOwner): void {
    const data = owner.peekData()
    if (data === undefined) return
    if (data.length === 0) return owner.placeData(EMPTY, undefined)
    const { buffer } = data
    if (buffer !== this.#newest?.buffer) {
      if (2 * data.length >= buffer.byteLength) return
      this.#close(this.#newest)
      this.#newest = sharingOf(buffer)
    }
    enter(this.#newest, owner, data)
    this.#compact()
  }

  /** Must be called when a znode has lost its data, which had this length. */
  remove(owner: DataOwner, length: number): void {
    const sharing = owner.leaveSharing()
    if (sharing === undefined) return
    sharing.usedBytes -= length
    if (sharing.state === 'full') this.#close(sharing)
    else if (sharing.state === 'sparse' && sharing.usedBytes === 0) this.#drop(sharing)
    this.#compact()
  }

  /** Notes that the buffer gets no more values, and whether it is sparse. */
  #close(sharing: Sharing | undefined): void {
    if (sharing === undefined || sharing.usedBytes === 0) return
    sharing.state = 2 * sharing.usedBytes < sharing.sizeBytes ? 'sparse' : 'full'
    if (sharing.state === 'full') return
    this.#sparse.add(sharing)
    this.#sparseBytes += sharing.sizeBytes
  }

  #drop(sharing: Sharing): void {
    this.#sparse.delete(sharing)
    this.#sparseBytes -= sharing.sizeBytes
  }

  #compact(): void {
    if (this.#sparseBytes <= SPARSE_BYTES_MAX) return
    for (const sharing of this.#sparse) {
      this.#drop(sharing)
      for (const row of sharing.owners) if (row >= 0) this.#move(this.#ownerAt(row))
      if (this.#sparseBytes <= SPARSE_BYTES_MAX) return
    }
  }

  #move(owner: DataOwner): void {
    const data = owner.peekData() ?? EMPTY
    const { length } = data
    if (length > SHARING_BYTES_MAX) return owner.placeData(new Uint8Array(data), undefined)
    if (this.#target === undefined || this.#targetAt + length > BUFFER_BYTES) {
      this.#close(this.#target)
      this.#target = sharingOf(new ArrayBuffer(BUFFER_BYTES))
      this.#targetAt = 0
    }
    const copy = new Uint8Array(this.#target.buffer, this.#targetAt, length)
    copy.set(data)
    this.#targetAt += length
    enter(this.#target, owner, copy)
  }
}

function sharingOf(buffer: ArrayBufferLike): Sharing {
  return { buffer, sizeBytes: buffer.byteLength, owners: [], usedBytes: 0, state: 'filling' }
}

function enter(sharing: Sharing, owner: DataOwner, data: Uint8Array): void {
  owner.placeData(data, sharing)
  sharing.usedBytes += data.length
}
