/** How much of its heap a thread can fill. */
import { getHeapStatistics } from 'node:v8'
import { resourceLimits } from 'node:worker_threads'

const MIB = 1024 * 1024
/** The young generation of a main thread, which Node.js does not report. */
const YOUNG_MIB = 48
/** Above this share of the old generation, V8 spends most of its time on collections, and then ends the process. */
const USABLE_SHARE = 0.8
/** The heap of a thread without any state. */
const EMPTY_BYTES = 8 * MIB

/** The bytes of this thread's heap that the state and the watches can take. */
export function heapRoomBytes(): number {
  const youngBytes = (resourceLimits.maxYoungGenerationSizeMb ?? YOUNG_MIB) * MIB
  const oldBytes = getHeapStatistics().heap_size_limit - youngBytes
  return Math.max(0, oldBytes * USABLE_SHARE - EMPTY_BYTES)
}
