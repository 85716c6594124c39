/** The capacity of a heap for each version of Node, size of memory, and flag. */
import os from 'node:os'
import v8 from 'node:v8'
import test from 'ava'
import { replaceExport } from '../thread/virtual-time.js'
import { heapCapacityBytes } from '../../../lib/shell/memory/heap-capacity.js'
import { FakeProcess } from '../../fake-process.js'

const MIB = 2 ** 20

test.serial('the young generation does not count for the capacity of a heap', (t) => {
  replaceExport(t, v8, 'getHeapStatistics', () => ({ heap_size_limit: 1000 * MIB }))
  replaceExport(t, os, 'totalmem', () => 8192 * MIB)
  for (const [youngMib, versions, containerMib, flags = ''] of [
    [48, { node: '22.1.0' }, 0],
    [48, { node: '24.1.0', bun: '1' }, 0],
    [192, { node: '24.1.0' }, 0],
    [96, { node: '24.1.0' }, 1500],
    [48, { node: '24.1.0' }, 256],
    [96, { node: '26.1.0' }, 0],
    [24, { node: '22.1.0' }, 0, '--max-semi-space-size=64 --max_semi_space_size "4.5"'],
    [250, { node: '22.1.0' }, 0, '--max-heap-size=1000'],
    [400, { node: '22.1.0' }, 0, '--max-heap-size=1000 --max-old-space-size=600'],
    [288, { node: '22.1.0' }, 0, '--max-old-space-size=712'],
    [48, { node: '22.1.0' }, 0, '--max-old-space-size=711'],
    [48, { node: '22.1.0' }, 0, '--max-old-space-size=1000'],
    [100, { node: '22.1.0' }, 1800, '--max-old-space-size-percentage=50'],
  ] as const) {
    const constrainedMemory = () => containerMib * MIB
    void new FakeProcess(t, { versions, constrainedMemory, env: {}, execArgv: [flags] })
    const expected = (1000 - youngMib) * MIB * 0.8 - 8 * MIB
    t.is(heapCapacityBytes(), expected, `${versions.node} ${containerMib} ${flags}`)
  }
})
