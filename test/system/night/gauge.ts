/**
 * Measures the memory of this process, and the longest tick of its event loop. Needs Linux and
 * --expose-gc.
 */
import { readFileSync } from 'node:fs'
import type { PerformanceEntry } from 'node:perf_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { getHeapStatistics } from 'node:v8'

const TICK_MS = 5
const MIB = 2 ** 20

const collections: PerformanceEntry[] = []
new PerformanceObserver((list) => collections.push(...list.getEntries())).observe({ type: 'gc' })

const sample = (): Record<'ms' | 'cpuMs' | 'heapBytes' | 'residentBytes', number> => ({
  ms: performance.now(),
  cpuMs: Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1'), 10) / 1e6,
  heapBytes: getHeapStatistics().used_heap_size,
  residentBytes: process.memoryUsage.rss(),
})
let samples = [sample()]
setInterval(() => samples.push(sample()), TICK_MS)

/** Returns the highest figures since the last call. Its own collection counts as no block. */
export async function readGauge(): Promise<Record<string, number>> {
  const end = samples.push(sample())
  // Node reports a collection in a later tick.
  await delay(4 * TICK_MS)
  const most = { heap: 0, RSS: 0, block: 0, 'no GC': 0, 'on core': 0 }
  for (let at = 1; at < end; at += 1) {
    const [before, now] = [samples[at - 1]!, samples[at]!]
    let ownMs = now.ms - before.ms
    most.block = Math.max(most.block, ownMs)
    while ((collections[0]?.startTime ?? Infinity) < now.ms) {
      const { startTime, duration } = collections.shift()!
      if (startTime >= before.ms) ownMs -= duration
    }
    most['no GC'] = Math.max(most['no GC'], ownMs)
    most['on core'] = Math.max(most['on core'], Math.min(ownMs, now.cpuMs - before.cpuMs))
    most.heap = Math.max(most.heap, now.heapBytes / MIB)
    most.RSS = Math.max(most.RSS, now.residentBytes / MIB)
  }
  samples = []
  gc!()
  samples = [sample()]
  return { ...most, live: samples[0]!.heapBytes / MIB }
}
