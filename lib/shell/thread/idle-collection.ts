/**
 * Returns memory to the operating system after a period of high load. V8 collects garbage while a
 * thread allocates. So an idle thread keeps its garbage, and the young generation that the load has
 * grown, for minutes or for ever.
 *
 * Nothing here changes a flag of V8. The hints to V8 do no harm if it ignores them.
 * docs/internals/memory.md says what they save.
 */
import { performance } from 'node:perf_hooks'
import { getHeapStatistics } from 'node:v8'
import { setInterval } from '../time/real-time.js'
import { askForCollection } from '../memory/collection-hint.js'
import { IS_NODE } from '../memory/heap-capacity.js'
import { everMappedBytes } from '../wire/log-slabs.js'
import { collectLogWith } from '../wire/txn.js'

const MIB = 1024 * 1024
const CHECK_MS = 2000
/**
 * A thread is idle if its event loop has worked for less than this share of the time between two
 * checks.
 */
const IDLE_SHARE = 0.02
/**
 * The replica's thread waits for this many idle checks in a row. Meanwhile it has trimmed the log
 * of the burst.
 */
const IDLE_CHECKS_MIN = 3
/**
 * V8 shrinks the young generation at a collection only if the thread has allocated little for 5 s.
 */
const ROUNDS_MAX = 5
/** Less growth is not worth a collection. */
const GROWTH_BYTES_MIN = 8 * MIB
const GROWTH_SHARE_MIN = 0.1
/**
 * The replica's thread does a stop-the-world collection only up to this size of its heap. That
 * takes about 2 ms per MiB.
 */
export const STOPPED_HEAP_BYTES_MAX: number = 64 * MIB
/** After such a pause, the thread runs this many times as long before the next one. */
const REST_FACTOR = 50

/** The heap of one thread. */
export interface Heap {
  /** The memory that the heap and its buffers take. */
  heldBytes(): number
  /** The size of the heap's objects, with garbage. */
  usedBytes(): number
  /** Starts an incremental collection, during which the thread keeps working. */
  collectInSteps(): void
  /**
   * Runs a stop-the-world collection, which returns all free memory. Rejects if the runtime cannot
   * do that.
   */
  collectAtOnce(): Promise<void>
}

/** Decides when and how the replica's thread collects its garbage. */
export class ReplicaCollection {
  readonly #heap: Heap
  readonly #now: () => number
  /** The least memory that the heap has taken since the last collection. */
  #leastBytes: number
  #rounds = 0
  #restsUntil = 0
  #canStop = true

  constructor(heap: Heap, now: () => number) {
    this.#heap = heap
    this.#now = now
    this.#leastBytes = heap.heldBytes()
  }

  /** True between two incremental collections of a series. These make the thread look busy. */
  get isUnfinished(): boolean {
    return this.#rounds > 0
  }

  /** Call it at intervals while the thread is idle. */
  async onIdle(): Promise<void> {
    const heap = this.#heap
    const heldBytes = heap.heldBytes()
    const leastBytes = (this.#leastBytes = Math.min(this.#leastBytes, heldBytes))
    const hasGrown =
      heldBytes - leastBytes > Math.max(GROWTH_BYTES_MIN, leastBytes * GROWTH_SHARE_MIN)
    if ((!hasGrown && this.#rounds === 0) || this.#now() < this.#restsUntil) return
    const begun = this.#now()
    if (this.#canStop && heap.usedBytes() <= STOPPED_HEAP_BYTES_MAX) await this.#stop()
    else {
      // Near the heap's limit, V8 runs the whole collection at once.
      heap.collectInSteps()
      this.#rounds = (this.#rounds + 1) % ROUNDS_MAX
    }
    this.#restsUntil = this.#now() + (this.#now() - begun) * REST_FACTOR
    this.#leastBytes = heap.heldBytes()
  }

  async #stop(): Promise<void> {
    this.#restsUntil = Infinity
    // oxlint-disable-next-line errors/named-catch -- each runtime refuses the inspector differently
    await this.#heap.collectAtOnce().catch(() => (this.#canStop = false))
    this.#rounds = this.#canStop ? 0 : 1
  }
}

/**
 * V8's statistics leave out the log's mapped slabs. So those that were mapped since the last
 * collection here count as held.
 */
let mappedBeforeBytes = 0

export const OWN_HEAP: Heap = {
  heldBytes() {
    const { total_physical_size: heapBytes, external_memory: bufferBytes } = getHeapStatistics()
    return heapBytes + bufferBytes + everMappedBytes() - mappedBeforeBytes
  },
  usedBytes: () => getHeapStatistics().used_heap_size,
  collectInSteps() {
    mappedBeforeBytes = everMappedBytes()
    askForCollection()
  },
  async collectAtOnce() {
    mappedBeforeBytes = everMappedBytes()
    // This inspector session is local to the thread. It opens no port.
    const { Session } = process.getBuiltinModule('node:inspector')
    const session = new Session()
    session.connect()
    // The session must not end within the callback, which V8 calls while it holds a lock.
    await new Promise((resolve) => {
      session.post('HeapProfiler.collectGarbage', () => setImmediate(resolve))
    })
    session.disconnect()
  },
}

/** Starts the collections in the replica's thread. They end with that thread. */
export function collectWhenIdle(): void {
  // Other runtimes cannot tell whether a thread is idle.
  if (!IS_NODE) return
  collectLogWith(askForCollection)
  const collection = new ReplicaCollection(OWN_HEAP, () => performance.now())
  let checks = 0
  let before = performance.eventLoopUtilization()
  setInterval(() => {
    const { utilization } = performance.eventLoopUtilization(before)
    checks = utilization < IDLE_SHARE ? checks + 1 : 0
    if (checks >= (collection.isUnfinished ? 1 : IDLE_CHECKS_MIN)) void collection.onIdle()
    before = performance.eventLoopUtilization()
  }, CHECK_MS).unref()
}
