/** A run: a client keeps some requests outstanding for a while, and measures them. */
import { Deadline } from './deadline.js'
import { quantile } from './report.js'

/** The znodes of each client. Its requests use them round-robin. */
export const ZNODES = 100
/** The mixes of ZooKeeper's paper. */
export const READS_PER_WRITE: readonly number[] = [2, 10, 100]

/** Vivarium's synchronous reads, which do the same work as a read of Curator's cache. */
export const SYNC_READS = ['cache.get', 'getDataSync'] as const

export interface Run {
  readonly outstanding: number
  readonly bytes: number
  readonly durationMs: number
  /** Reads the data of the last run instead of writing. */
  readonly isRead?: boolean
  /** Each caller makes this many reads between two writes. Default: 0. */
  readonly readsPerWrite?: number
  /** A client of ZooKeeper reads from Curator's cache. */
  readonly isCached?: boolean
  /** How Vivarium reads. With this field, it measures no latencies. */
  readonly read?: 'getData' | (typeof SYNC_READS)[number]
}

export interface RunResult {
  readonly requests: number
  readonly tookMs: number
  readonly medianMs: number
  readonly p99Ms: number
  readonly longestMs: number
}

/** A member of an ensemble together with its client. */
export interface Writer {
  readonly isLeader: boolean
  run(run: Run): Promise<RunResult>
  /** Kills the member. */
  close(): Promise<void>
}

export async function drive(
  run: Run,
  request: (znode: number, isRead: boolean) => Promise<unknown>,
): Promise<RunResult> {
  const { isRead = false, readsPerWrite = 0 } = run
  const latencies: number[] = []
  const start = performance.now()
  const repeat = async (from: number): Promise<void> => {
    let issued = performance.now()
    for (let number = from; issued < start + run.durationMs; number += 1) {
      await request(number % ZNODES, isRead || number % (readsPerWrite + 1) > 0)
      const settled = performance.now()
      latencies.push(settled - issued)
      issued = settled
    }
  }
  await Promise.all(Array.from({ length: run.outstanding }, (_, index) => repeat(index)))
  return {
    requests: latencies.length,
    tookMs: performance.now() - start,
    medianMs: quantile(latencies, 0.5),
    p99Ms: quantile(latencies, 0.99),
    longestMs: quantile(latencies, 1),
  }
}

/**
 * Like `drive`, but times no single request.
 *
 * @param readAll Makes the reads between two writes synchronously, in one loop as for Curator.
 */
export async function driveUntimed(
  { outstanding, durationMs, isRead = false, readsPerWrite = 0 }: Run,
  request: (znode: number, isRead: boolean) => Promise<unknown>,
  readAll?: (from: number, count: number) => void,
): Promise<RunResult> {
  const deadline = new Deadline(durationMs)
  let requests = 0
  const repeat = async (from: number): Promise<void> => {
    for (let number = from, count; deadline.allowsCall(); number += count, requests += count) {
      const reads = isRead ? ZNODES : readsPerWrite - (number % (readsPerWrite + 1))
      count = readAll && reads > 0 ? reads : 1
      if (readAll && reads > 0) readAll(number, count)
      else await request(number % ZNODES, reads > 0)
    }
  }
  await Promise.all(Array.from({ length: outstanding }, (_, index) => repeat(index)))
  return { requests, tookMs: deadline.tookMs, medianMs: NaN, p99Ms: NaN, longestMs: NaN }
}

export function perSecondOf(results: readonly RunResult[]): number {
  return results.reduce((sum, { requests, tookMs }) => sum + (requests * 1000) / tookMs, 0)
}
