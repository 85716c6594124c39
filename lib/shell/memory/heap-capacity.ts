/** Computes how much of its heap a thread can fill before V8 runs out of memory. */
import { totalmem } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import { resourceLimits } from 'node:worker_threads'
import type { ResourceLimits } from 'node:worker_threads'

const MIB = 1024 * 1024
/**
 * Above this share of the old generation, V8 spends most of its time on collections, and then
 * aborts the process.
 */
const USABLE_SHARE = 0.8
/** The heap usage of a thread without any replicated state. */
export const EMPTY_BYTES: number = 8 * MIB
/** The young generation consists of this many semi-spaces. */
const SEMI_SPACES = 3
/** The young generation takes at most this share of `--max-heap-size`. */
const YOUNG_SHARE_MAX = 0.25
/** No version of V8 chooses a larger young generation by itself. */
const YOUNG_MIB_MAX = 288
const FLAGS_VARIABLE = 'VIVARIUM_NODE_FLAGS'

export const IS_NODE: boolean = !('bun' in process.versions) && !('deno' in process.versions)

/**
 * The limits of the library's own threads. V8's default for a semi-space is 16 to 64 MiB. With less
 * than 8 MiB, a burst's requests are promoted, and a large heap grows by more than is saved.
 */
export const THREAD_LIMITS: ResourceLimits | undefined = IS_NODE
  ? { maxYoungGenerationSizeMb: SEMI_SPACES * 8 }
  : undefined

/** The bytes of this thread's heap that the state and the watches can take. */
export function heapCapacityBytes(): number {
  const limitMib = getHeapStatistics().heap_size_limit / MIB
  const oldBytes = (limitMib - youngMib(limitMib)) * MIB
  return Math.max(0, oldBytes * USABLE_SHARE - EMPTY_BYTES)
}

/** The memory of the container, or else of the machine. */
export function memoryBytes(): number {
  // Without a limit, Node.js reports 0, `undefined` or a huge number.
  return Math.min(process.constrainedMemory() || Infinity, totalmem())
}

/**
 * The environment for a thread that gets neither this one's `execArgv` nor `NODE_OPTIONS`. The
 * flags of V8 still apply to it.
 */
export function heapFlagsEnv(): Record<string, string> {
  return { [FLAGS_VARIABLE]: nodeFlags() }
}

function nodeFlags(): string {
  return [process.env[FLAGS_VARIABLE], process.env['NODE_OPTIONS'], ...process.execArgv].join(' ')
}

/**
 * The heap's limit includes the young generation. `resourceLimits` has its size only in a worker
 * thread, and is wrong if a flag sets it.
 */
function youngMib(limitMib: number): number {
  const semiMib = flagValue('max-semi-space-size')
  if (semiMib > 0) return SEMI_SPACES * nextPowerOfTwo(semiMib)
  if (flagValue('max-heap-size') > 0)
    return limitMib - (flaggedOldMib() || limitMib * (1 - YOUNG_SHARE_MAX))
  const restMib = limitMib - flaggedOldMib()
  // A program can change `NODE_OPTIONS` for its children. Such a flag does not fit the limit of
  // this heap.
  if (restMib > 0 && restMib < limitMib && restMib <= YOUNG_MIB_MAX) return restMib
  return resourceLimits.maxYoungGenerationSizeMb ?? SEMI_SPACES * defaultSemiSpaceMib()
}

/** Returns 0 if no flag sets the size of the old generation. */
function flaggedOldMib(): number {
  const share = flagValue('max-old-space-size-percentage') / 100
  return Math.floor((share * memoryBytes()) / MIB) || flagValue('max-old-space-size')
}

/** Returns 0 if the flag is not given. */
function flagValue(name: string): number {
  const pattern = new RegExp(`--${name}[= ]"?(\\d*\\.?\\d+)`, 'g')
  return Number([...nodeFlags().replaceAll('_', '-').matchAll(pattern)].at(-1)?.[1] ?? 0)
}

/** An upper bound. From Node.js 24 on, a semi-space grows with the memory. Node.js 26 halves it. */
function defaultSemiSpaceMib(): number {
  const { node, bun } = process.versions
  if (Number.parseInt(node) < 24 || bun !== undefined) return 16
  const semiMib = Math.min(nextPowerOfTwo(memoryBytes() / MIB / 64), 64)
  return Math.max(Number.parseInt(node) < 26 ? semiMib : semiMib / 2, 16)
}

function nextPowerOfTwo(number: number): number {
  return 2 ** Math.ceil(Math.log2(number))
}
