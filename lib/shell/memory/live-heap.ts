/** Measures this thread's heap without its garbage. It causes no collection, but looks after those that V8 makes. */
import { getHeapStatistics } from 'node:v8'
import { EMPTY_BYTES } from './heap-room.js'

const collected = new FinalizationRegistry<(liveBytes: number) => void>((report) =>
  report(getHeapStatistics().used_heap_size - EMPTY_BYTES),
)

/** Calls `report` after the next full collection, with the part of `heapRoomBytes` that is in use. */
export function measureHeap(report: (liveBytes: number) => void): void {
  collected.register({}, report)
}
