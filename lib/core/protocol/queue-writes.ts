/**
 * Recognizes the multis of a job queue, to which the leader applies rules of their own
 * (core/tree/leader/queue-space.ts). recipes/queue/stored/ defines the names of the znodes.
 */
import { joinPath, nameOf, parentOf } from './path.js'
import { QUOTA_RESERVE_NAME } from './quota-reserve.js'
import type { Operation } from './request.js'

const BATCH = '/log/queue-batch-'
const RESERVE = `/log/${QUOTA_RESERVE_NAME}`
const LOG_CHILD = /^(?:queue-(?:batch-|keys-|compacting$)|owner-)/

export interface SegmentWrite {
  /** The path of the queue's log. */
  readonly log: string
  /** True if the batch has new values of jobs, and false if it has only errors and results. */
  readonly addsJobs: boolean
}

/**
 * Recognizes a multi that creates a batch and then its segment. A batch that adds jobs says so by a
 * check of the log between the two. A large segment is written ahead in chunks. One with new values
 * of jobs is followed by a check of the log too, and one with a result by a check of the queue.
 */
export function segmentWriteOf(operations: readonly Operation[]): SegmentWrite | undefined {
  // A client sets its receipt first.
  const start = operations[0]?.kind === 'setData' ? 1 : 0
  const [batch, next] = [operations[start], operations[start + 1]]
  if (batch?.kind !== 'create' || next === undefined) return undefined
  const end = batch.path.lastIndexOf(BATCH)
  if (end < 0) {
    if (next.kind !== 'check' || !nameOf(batch.path).startsWith('segment-')) return undefined
    const queue = parentOf(batch.path)
    const log = joinPath(queue, 'log')
    const addsJobs = next.path === log
    return addsJobs || next.path === queue ? { log, addsJobs } : undefined
  }
  const log = parentOf(batch.path)
  if (next.kind === 'check' && next.path === log) return { log, addsJobs: true }
  const isSegment = next.kind === 'create' && next.path.startsWith('/segment-', end)
  return isSegment && !isConversion(log, operations) ? { log, addsJobs: false } : undefined
}

/**
 * True if the multi deletes a znode in another folder of the queue. Its segments then have jobs
 * that were stored there (recipes/queue/migration/), and it must never be refused for their size.
 */
function isConversion(log: string, operations: readonly Operation[]): boolean {
  return operations.some(({ kind, path }) => {
    const folder = kind === 'delete' ? parentOf(path) : log
    return folder !== log && parentOf(folder) === parentOf(log)
  })
}

/**
 * Returns the path of a queue's log if the multi asks for its reserve, and adds nothing but znodes
 * of that log, or the segments of a conversion.
 */
export function reservingLogOf(operations: readonly Operation[]): string | undefined {
  const marker = operations.find(({ kind, path }) => kind === 'delete' && path.endsWith(RESERVE))
  if (marker === undefined) return undefined
  const log = parentOf(marker.path)
  const addsOnlyToLog = (one: Operation): boolean => {
    if (one.kind === 'setData') return !one.data?.length
    if (one.kind !== 'create' || one.path === marker.path) return true
    return parentOf(one.path) === log && LOG_CHILD.test(nameOf(one.path))
  }
  if (operations.every(addsOnlyToLog)) return log
  const isSegment = ({ path }: Operation): boolean =>
    parentOf(path) === parentOf(log) && nameOf(path).startsWith('segment-')
  const addsJobsOnly = operations.every((one) => addsOnlyToLog(one) || isSegment(one))
  return addsJobsOnly && isConversion(log, operations) ? log : undefined
}

/** True if the multi takes the compaction lock, or checks it. */
export function isCompaction(log: string, operations: readonly Operation[]): boolean {
  return operations.some(({ path }) => path === `${log}/queue-compacting`)
}
