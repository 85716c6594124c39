/** The limits on the state and on messages. A limit that falls needs a row in the changelog. */
import test from 'ava'
import { fittingBytes } from '../../../lib/shell/host/memory-limit.js'
import { rewriteBytesMax } from '../../../lib/shell/jute/large-messages.js'
import { fitsBesideOwnReplica } from '../../../lib/shell/thread/warm-replica.js'

const MIB = 2 ** 20

test('the memory, the heap, the processes and the kind of state give fixed limits', (t) => {
  for (const [totalMib, heapMib, processes, copies, dataShare, rowShare, limitMib] of [
    [512, 256, 1, 2, 0, 0, 96],
    [512, 256, 1, 2, 1, 0, 130],
    [512, 256, 1, 2, 0, 1, 115],
    [512, 256, 3, 6, 1, 0, 24],
    [1024, 512, 4, 8, 0.5, 0, 45],
    [8192, 256, 1, 2, 0, 0, 256],
    [8192, 256, 1, 2, 0.5, 0, 512],
    [8192, 4096, 3, 6, 1, 0, 1255],
    [65536, 65536, 1, 2, 0, 0, 9216],
    [256, 128, 20, 40, 1, 0, 8],
  ] as const) {
    const memory = {
      totalBytes: totalMib * MIB,
      heapBytes: heapMib * MIB,
      processes,
      copies,
      rowShare,
    }
    t.is(
      Math.round(fittingBytes(memory, { bytes: 1000, dataBytes: 1000 * dataShare }) / MIB),
      limitMib,
    )
  }
})

test('a second replica fits while three trees without their data fit into the heap', (t) => {
  for (const [bytes, dataBytes, size, leastHeapBytes] of [
    [1000, 0, 0, 3000],
    [1000, 400, 0, 1800],
    [70_000, 5000, 100, 60_000],
  ] as const)
    t.deepEqual(
      [leastHeapBytes - 1, leastHeapBytes].map((heapBytes) =>
        fitsBesideOwnReplica({ bytes, dataBytes, size }, heapBytes),
      ),
      [false, true],
    )
})

test('a rewrite may exceed the limit on a frame by 128 KiB, up to 4 MiB', (t) => {
  t.deepEqual(
    [64, 4_063_231, 4_063_233, 4_194_305].map(rewriteBytesMax),
    [131_136, 4_194_303, 4_194_304, 4_194_305],
  )
})
