/** How the default limit on the state falls with the processes and threads that hold copies. */
import test from 'ava'
import { Tree } from '../../../lib/core/tree/tree.js'
import { MemoryLimit, fittingBytes } from '../../../lib/shell/host/memory-limit.js'
import { FIRST_BACKUP_VIEW } from '../../../lib/shell/host/view-batches.js'
import { memoryBytes } from '../../../lib/shell/memory/heap-capacity.js'

const MIB = 2 ** 20
const DATA = { bytes: 1000, dataBytes: 1000 }

function limitOf(totalBytes: number, processes: number, copies = 2 * processes): number {
  return fittingBytes({ totalBytes, heapBytes: MIB, processes, copies }, DATA)
}

test('each number of processes in 1 GiB gives a fixed limit', (t) => {
  t.deepEqual(
    [1, 2, 3, 4, 8, 16].map((processes) => Math.floor(limitOf(1024 * MIB, processes) / MIB)),
    [386, 142, 72, 49, 14, 8],
  )
})

test('each attached thread counts as a copy of the state, and a backup does not', (t) => {
  const limit = new MemoryLimit({}, {}, () => undefined)
  for (const [views, copies] of [
    [[], 2],
    [[0, FIRST_BACKUP_VIEW], 2],
    [[0, 1, 2], 4],
  ] as const) {
    limit.report(new Tree(), { connected: [] }, views)
    t.is(limit.of(DATA), limitOf(memoryBytes(), 1, copies))
  }
})

test('a given limit is reported as it is, and no limit as the largest safe integer', (t) => {
  for (const [maxStateBytes, treeBytesLimit] of [
    [100_000, 100_000],
    [Infinity, Number.MAX_SAFE_INTEGER],
  ]) {
    const limit = new MemoryLimit({ maxStateBytes }, {}, () => undefined)
    t.deepEqual(limit.report(new Tree(), { connected: [] }, [0]), { treeBytesLimit })
  }
})
