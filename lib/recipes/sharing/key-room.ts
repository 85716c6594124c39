/**
 * Decides how large one set of keys may become. Strangers can choose the keys, so no set may fill the heap or the state,
 * and each leaves room for the others. The writer decides, so the limits are no part of the stored format.
 *
 * All sets together have a share of the state's limit, and a share of the thread's heap. One set may take two thirds of
 * what the others have left of each. A set that evicts takes less, so that the others can still grow.
 */
import { STATE_RESERVE_BYTES } from '../../core/base/limits.js'
import { refusalError } from '../../app/api/refusal.js'
import { warn } from '../../app/api/warning.js'
import { growthOf } from './key-table.js'
import type { Command, KeyTable } from './key-table.js'
import type { KeysPlace } from './key-znodes.js'

const OWN_SHARE = 2 / 3
/** The state has each set twice, as its checkpoint and its batches. It has one a third time during its compaction. */
const STATE_SHARE = 1 / 3
const OWN_STATE_SHARE_MAX = 1 / 5
/** All sets may take this share of the heap's room, and their decoded values `DECODED_SHARE`. */
const HEAP_SHARE = 0.6
const DECODED_SHARE = 0.15
/** A compaction keeps the old rows of its set in the heap. An idle compaction waits while the running ones take more than this share. */
const COMPACTING_SHARE = 1 / 16
/** The present keys may grow until the shares are exceeded by this factor. So strangers cannot lock their users out. */
const GROWN_FULLNESS = 9 / 8
/** An eviction ends at this fullness, so that not every batch needs one. */
const EVICTED_FULLNESS = 0.99
/** The lowest limit of a set, in bytes or as a share if it evicts. It holds until all sets together reach `GROWN_FULLNESS`. */
const BYTES_MIN = 64 * 1024
const EVICTING_SHARE_MIN = 1 / 16
const WARNING_FULLNESS = 0.8
/** Below this fullness, the warnings can come again. */
const CALM_FULLNESS = 0.7

interface Size {
  bytes: number
  heapBytes: number
}

interface Measure {
  readonly own: Size
  readonly limit: Size
  /** 1 is the nearer of the two limits. */
  readonly fullness: number
  /** True if the present keys may become longer. */
  readonly mayGrow: boolean
  readonly describe: () => string
}

/** The bytes of several sets. */
interface Sum {
  all: number
  evicting: number
}

/** The sets of this thread whose heap has a limit. */
const thread = {
  rooms: new Set<KeyRoom>(),
  heap: { all: 0, evicting: 0 },
  decodedBytes: 0,
  compacting: new Set<KeyRoom>(),
}
/** The bytes of each session's sets in the state. */
const sessions = new WeakMap<object, Sum>()

export class KeyRoom {
  readonly #place: KeysPlace
  readonly #state: Sum
  #table: KeyTable | undefined
  /** What this set has added to the sums. */
  #counted: Size = { bytes: 0, heapBytes: 0 }
  /** The growth by commands that are on their way. */
  readonly #coming: Size = { bytes: 0, heapBytes: 0 }
  #evicts = false
  #hasWarned = false
  #hasRefused = false
  #isClosed = false

  constructor(place: KeysPlace) {
    const { target } = place.session.scope
    this.#place = place
    this.#state = sessions.get(target) ?? { all: 0, evicting: 0 }
    sessions.set(target, this.#state)
  }

  /** True if an object of this process uses the keys with the option `evict`. */
  get evicts(): boolean {
    return this.#evicts
  }

  get mayCompact(): boolean {
    let bytes = 0
    // A compaction whose session is cut off may wait for hours.
    for (const room of thread.compacting)
      if (room.#place.session.alive) bytes += room.#counted.heapBytes
    return bytes <= COMPACTING_SHARE * this.#heapRoomBytes
  }

  /** Returns the function to call when the compaction has ended. */
  beginCompaction(): () => void {
    thread.compacting.add(this)
    return () => void thread.compacting.delete(this)
  }

  markEvicting(): void {
    if (this.#evicts) return
    this.#addToSums(-1)
    this.#evicts = true
    this.#addToSums(1)
  }

  /**
   * Call it after the table has changed, and without a table if the keys cannot be read.
   *
   * @throws ZooKeeperError `QUOTA_EXCEEDED` if the heap cannot hold the table. Its writers may have had a larger heap.
   */
  count(table: KeyTable | undefined): void {
    if (this.#isClosed) return
    const roomBytes = this.#heapRoomBytes
    const bytes = table?.bytes ?? 0
    const heapBytes = roomBytes === Infinity ? 0 : (table?.heapBytes ?? 0)
    const hasGrown = heapBytes > this.#counted.heapBytes
    this.#addToSums(-1)
    this.#counted = { bytes, heapBytes }
    this.#addToSums(1)
    this.#table = table
    if (heapBytes > 0) thread.rooms.add(this)
    else thread.rooms.delete(this)
    // The others must go on, so only the largest set gives up.
    if (!hasGrown || thread.heap.all <= roomBytes) return
    if ([...thread.rooms].some((room) => room.#counted.heapBytes > heapBytes)) return
    const message = `the keys of ${this.#place.path} do not fit into the ${sizeText(roomBytes)} of this process's heap: raise --max-old-space-size, or give them up by deleteRecursive`
    throw refusalError({ code: 'QUOTA_EXCEEDED', message })
  }

  close(): void {
    this.count(undefined)
    this.#isClosed = true
  }

  /** Call it when a row keeps the decoded value of this text. If those values take too much, all rows forget theirs. */
  onDecoded(text: string): void {
    thread.decodedBytes += 64 + 4 * text.length
    if (thread.decodedBytes < DECODED_SHARE * this.#heapRoomBytes) return
    thread.decodedBytes = 0
    for (const room of thread.rooms) {
      for (const row of room.#table?.rows.values() ?? []) {
        row.decoded = undefined
        row.decodedBy = null
      }
    }
  }

  /** Counts the growth by commands that are sent without waiting for earlier ones. Returns the function that ends this. */
  reserve(commands: readonly Command[]): () => void {
    const growths = commands.filter((one) => this.#table?.growthBy(one) !== undefined).map(growthOf)
    const add = (sign: 1 | -1): void => {
      for (const { bytes, heapBytes } of growths) {
        this.#coming.bytes += sign * bytes
        this.#coming.heapBytes += sign * heapBytes
      }
    }
    add(1)
    return () => add(-1)
  }

  /** Returns the function that gives the error for a command without room; `undefined` if all commands have room. */
  refusals(): ((command: Command) => Error | undefined) | undefined {
    const { fullness, mayGrow, describe } = this.#measure()
    if (fullness < CALM_FULLNESS && this.#hasWarned) this.#hasWarned = this.#hasRefused = false
    if (fullness >= WARNING_FULLNESS && !this.#hasWarned) {
      this.#hasWarned = true
      if (this.#evicts) warn(`${describe()}. At the limit, new keys replace the oldest ones`)
      else
        warn(
          `${describe()}. At the limit, new keys are refused. With 'evict', they replace old ones`,
        )
    }
    if (fullness < 1) return undefined
    const error = refusalError({ code: 'QUOTA_EXCEEDED', message: describe() })
    return (command) => {
      const growth = this.#table?.growthBy(command)
      if (growth === undefined || (growth === 'longer' && mayGrow)) return undefined
      this.onRefusal(error.message)
      return error
    }
  }

  /** Warns of the first refusal, because libraries often swallow the error. */
  onRefusal(reason: string): void {
    if (!this.#hasRefused) warn(`${this.#place.path} is full and refuses new keys: ${reason}`)
    this.#hasRefused = true
  }

  /** Returns how many of the newest keys may stay; `undefined` if the set is not full. */
  keysThatFit(): number | undefined {
    const { fullness, own, limit } = this.#measure()
    if (fullness < 1 || this.#table === undefined) return undefined
    let { bytes, heapBytes } = own
    let count = this.#table.rows.size
    for (const row of this.#table.rows.values()) {
      if (Math.max(bytes / limit.bytes, heapBytes / limit.heapBytes) < EVICTED_FULLNESS) break
      bytes -= row.bytes
      heapBytes -= row.heapBytes
      count -= 1
    }
    return Math.max(count, 1)
  }

  #addToSums(sign: 1 | -1): void {
    const { bytes, heapBytes } = this.#counted
    this.#state.all += sign * bytes
    thread.heap.all += sign * heapBytes
    if (!this.#evicts) return
    this.#state.evicting += sign * bytes
    thread.heap.evicting += sign * heapBytes
  }

  /** Returns the limit for new keys, of a share that all sets have together. */
  #limitOf(share: number, { all, evicting }: Sum, ownBytes: number): number {
    // By `OWN_SHARE`, a set that does not evict needs free room of half its size. A set that evicts leaves room for
    // three quarters of that size, so that the other set can grow.
    const spare = this.#evicts ? 0.75 * (all - evicting) : 0
    const least = this.#evicts ? EVICTING_SHARE_MIN * share : BYTES_MIN
    const limit = OWN_SHARE * (share - (all - ownBytes) - spare)
    return Math.max(limit, all < GROWN_FULLNESS * share ? least : 1)
  }

  get #heapRoomBytes(): number {
    return this.#place.session.scope.state.heapRoomBytes
  }

  #measure(): Measure {
    const { session, path } = this.#place
    const counted = this.#counted
    const own = {
      bytes: counted.bytes + this.#coming.bytes,
      heapBytes: counted.heapBytes + this.#coming.heapBytes,
    }
    const stateBytes = Math.max(session.origin.stateLimitBytes(), STATE_RESERVE_BYTES)
    const [state, heap] = [STATE_SHARE * stateBytes, HEAP_SHARE * this.#heapRoomBytes]
    const ownBytesMax = OWN_STATE_SHARE_MAX * stateBytes
    const limit = {
      bytes: Math.min(this.#limitOf(state, this.#state, counted.bytes), ownBytesMax),
      heapBytes: this.#limitOf(heap, thread.heap, counted.heapBytes),
    }
    // The limits fall while other sets grow, so the room of the present keys does not depend on them.
    const grown = Math.max(
      own.bytes / ownBytesMax,
      (this.#state.all + this.#coming.bytes) / state,
      (thread.heap.all + this.#coming.heapBytes) / heap,
    )
    const [inState, inHeap] = [(own.bytes + 1) / limit.bytes, (own.heapBytes + 1) / limit.heapBytes]
    const describe = (): string =>
      inState >= inHeap
        ? `the keys of ${path} take ${sizeText(own.bytes)} of the state; ${limitText(limit.bytes)}. A store gets at most a fifth of 'maxStateBytes'`
        : `the keys of ${path} take ${sizeText(own.heapBytes)} of the heap; ${limitText(limit.heapBytes)} (flag --max-old-space-size)`
    const fullness = Math.max(inState, inHeap)
    return { own, limit, fullness, mayGrow: grown < GROWN_FULLNESS, describe }
  }
}

function limitText(bytes: number): string {
  return bytes > 1 ? `their limit is ${sizeText(bytes)}` : 'other stores have taken the rest'
}

function sizeText(bytes: number): string {
  return bytes < 2 ** 20 / 2 ? `${Math.floor(bytes)} bytes` : `${(bytes / 2 ** 20).toFixed(1)} MiB`
}
