/** How much of its heap a thread can fill. */
import { totalmem } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import { resourceLimits } from 'node:worker_threads'

const MIB = 1024 * 1024
/** Above this share of the old generation, V8 spends most of its time on collections, and then ends the process. */
const USABLE_SHARE = 0.8
/** The heap of a thread without any state. */
const EMPTY_BYTES = 8 * MIB
/** The young generation consists of this many semi-spaces. */
const SEMI_SPACES = 3

/** The bytes of this thread's heap that the state and the watches can take. */
export function heapRoomBytes(): number {
  const oldBytes = getHeapStatistics().heap_size_limit - youngMib() * MIB
  return Math.max(0, oldBytes * USABLE_SHARE - EMPTY_BYTES)
}

/** The memory of the container, or else of the machine. */
export function memoryBytes(): number {
  // Without a limit, Node.js reports 0, `undefined` or a huge number.
  return Math.min(process.constrainedMemory() || Infinity, totalmem())
}

/** The heap's limit includes the young generation. Node.js reports its size only in a worker thread, and without the flag. */
function youngMib(): number {
  const flags = [process.env['NODE_OPTIONS'], ...process.execArgv].join(' ')
  const given = [...flags.matchAll(/--max[-_]semi[-_]space[-_]size="?(\d+)/g)].at(-1)
  const givenMib = Number(given?.[1] ?? 0)
  if (givenMib > 0) return SEMI_SPACES * nextPowerOfTwo(givenMib)
  return resourceLimits.maxYoungGenerationSizeMb ?? SEMI_SPACES * defaultSemiSpaceMib()
}

/** An upper bound. From Node.js 24 on, a semi-space grows with the memory. */
function defaultSemiSpaceMib(): number {
  const { node, bun } = process.versions
  if (Number.parseInt(node) < 24 || bun !== undefined) return 16
  return Math.min(Math.max(nextPowerOfTwo(memoryBytes() / MIB / 64), 16), 64)
}

function nextPowerOfTwo(number: number): number {
  return 2 ** Math.ceil(Math.log2(number))
}
