/** Which members count as sharing the memory of this process, and when they are counted again. */
import fs from 'node:fs'
import os from 'node:os'
import type { ExecutionContext } from 'ava'
import { VirtualTime, replaceExport } from '../thread/virtual-time.js'
import { ZNODE_BYTES } from '../../../lib/core/tree/size.js'
import { ownProcess } from '../../../lib/shell/directory/process-identity.js'
import { MemoryLimit, fittingBytes } from '../../../lib/shell/host/memory-limit.js'
import { heapCapacityBytes } from '../../../lib/shell/memory/heap-capacity.js'
import { errorWith, replace } from '../../fake-process.js'
import { onLinux } from '../../systems.js'

const GIB = 2 ** 30
const SIZE = { size: 1, bytes: 2 * ZNODE_BYTES + 100, dataBytes: 100 }

/** This process and three others: in its control group, in another one, and in an unknown one. */
function scene(t: ExecutionContext, machineBytes: number, isFullAtStart = false) {
  const time = new VirtualTime(t)
  let isFull = isFullAtStart
  // Node reports no limit if it cannot read the files of the control group.
  replace(t, process, 'constrainedMemory', () => (isFull ? 0 : GIB))
  replaceExport(t, os, 'totalmem', () => machineBytes)
  const own = ownProcess()!
  const { readFileSync } = fs
  replaceExport(t, fs, 'readFileSync', (path: string, encoding: 'utf8') => {
    if (!path.endsWith('/cgroup'))
      return readFileSync(path.replace(/\d+(?=\/stat)/, 'self'), encoding)
    const group = ['a', 'a', 'b'][Number(path.split('/')[2]) - own.pid]
    if (group === undefined) throw errorWith('EACCES')
    return group
  })
  const here = [0, 1, 2, 3].map((offset) => ({ ...own, pid: own.pid + offset }))
  const members = [...here, { ...own, pid: own.pid + 4, bootId: 'far' }, undefined].map(
    (process, replica) => ({ replica, process, incarnation: { incarnationKey: replica } }),
  )
  const closed = new Set<number>()
  const limit = new MemoryLimit({}, {}, (replica) => (closed.has(replica) ? undefined : {}))
  isFull = false
  const check = (processes: number, status: object = {}): void => {
    const memory = { totalBytes: GIB, heapBytes: heapCapacityBytes(), rowShare: 0.5 }
    t.deepEqual(limit.report({ ...SIZE, members } as never, { connected: [], ...status }, [0]), {
      treeBytesLimit: fittingBytes({ ...memory, processes, copies: 2 * processes }, SIZE),
    })
  }
  return { time, members, closed, check }
}

onLinux.serial('in a container, only the members of its control groups count', (t) => {
  const { check } = scene(t, 2 * GIB)
  check(2)
})

onLinux.serial('the members of a machine are counted again after a change, or 10 s', (t) => {
  const { time, members, closed, check } = scene(t, GIB)
  check(4)
  closed.add(0).add(1)
  time.block(10_000)
  check(4)
  time.block(1)
  check(3)
  closed.add(2)
  check(2, { connected: [3] })
  closed.add(3)
  members[3]!.incarnation.incarnationKey += 1
  check(1, { connected: [3] })
})

onLinux.serial('a container’s limit counts even if it could not be read at the start', (t) => {
  const { check } = scene(t, 8 * GIB, true)
  check(2)
})
