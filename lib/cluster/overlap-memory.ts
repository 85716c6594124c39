/**
 * Estimates whether a new process fits into the memory beside the running workers.
 * docs/internals/memory.md has the measurements.
 */
import { freemem } from 'node:os'
import { memoryBytes } from '../shell/memory/heap-capacity.js'
import { HAS_PROC } from '../shell/platform/system.js'

const MIB = 2 ** 20
/** The part of each process's resident memory that all of them share: the code of Node.js. */
const SHARED_BYTES = 40 * MIB
/** The resident memory of a primary process. */
const PRIMARY_BYTES = 55 * MIB

export interface SystemMemory {
  /** The memory of the container, or else of the machine. */
  readonly totalBytes: number
  /** What all programs leave of the machine's memory; `Infinity` if that is unknown. */
  readonly availableBytes: number
}

/**
 * Returns a warning if one more process is not expected to fit.
 *
 * @param residentBytes  The RSS of each worker's process, including those that are shutting down.
 */
export function overlapWarning(
  residentBytes: readonly number[],
  { totalBytes, availableBytes }: SystemMemory = systemMemory(),
): string | undefined {
  const ownBytes = residentBytes.map((bytes) => Math.max(0, bytes - SHARED_BYTES))
  // The median, because a new process does not inherit the leak of an old one.
  const neededBytes = ownBytes.toSorted((a, b) => a - b)[Math.floor((ownBytes.length - 1) / 2)] ?? 0
  const usedBytes = ownBytes.reduce((sum, bytes) => sum + bytes, PRIMARY_BYTES)
  const freeBytes = Math.max(0, Math.min(totalBytes - usedBytes, availableBytes))
  if (neededBytes <= freeBytes) return undefined
  return (
    `a new process may not fit into the memory beside the old one: it needs about ${Math.ceil(neededBytes / MIB)} MiB, and ${Math.floor(freeBytes / MIB)} of ${Math.round(totalBytes / MIB)} MiB are free. ` +
    'The system may kill a process. Give the container or machine more memory'
  )
}

function systemMemory(): SystemMemory {
  // Outside Linux, and in a container's own figure, the file cache may count as used memory.
  return { totalBytes: memoryBytes(), availableBytes: (HAS_PROC && freemem()) || Infinity }
}
