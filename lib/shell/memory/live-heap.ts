/**
 * Measures this thread's heap without its garbage. It triggers no collection, but measures after
 * those that V8 runs.
 */
import { getHeapStatistics } from 'node:v8'
import { EMPTY_BYTES } from './heap-capacity.js'

const collected = new FinalizationRegistry<(liveBytes: number) => void>((report) =>
  report(getHeapStatistics().used_heap_size - EMPTY_BYTES),
)

/**
 * Calls `report` after the next full collection, with the part of `heapCapacityBytes` that is in
 * use.
 */
export function measureHeap(report: (liveBytes: number) => void): void {
  collected.register({}, report)
}
