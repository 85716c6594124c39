/** The default limit on the state, as of 0.7.0. A lower one would break programs. */
import test from 'ava'
import { fittingBytes } from '../../../lib/shell/host/memory-limit.js'

const MIB = 2 ** 20

test('the memory, the heap, the processes and the kind of state give fixed limits', (t) => {
  for (const [totalMib, heapMib, processes, copies, dataShare, rowShare, limitMib] of [
    [512, 256, 1, 2, 0, 0, 123],
    [512, 256, 1, 2, 1, 0, 166],
    [512, 256, 1, 2, 0, 1, 147],
    [1024, 512, 4, 8, 0.5, 0, 54],
    [8192, 256, 1, 2, 0, 0, 256],
    [8192, 256, 1, 2, 0.5, 0, 512],
    [8192, 4096, 3, 6, 1, 0, 1275],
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
