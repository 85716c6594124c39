/**
 * Decides which workers must be killed because they block the ensemble. That is the case if a
 * signal such as SIGSTOP has suspended a worker that may hold a vote, and no running worker is in
 * sync. A suspended worker that the others do not need is left alone.
 */
import type { Report } from '../report.js'

/** The interval in which `due` must be called. */
export const STALL_CHECK_MS = 500

/** A worker that has a process. */
export interface Running {
  readonly pid: number
  readonly report: Pick<Report, 'inSync' | 'votes'>
}

export class Stalls {
  readonly #timeoutMs: number
  readonly #stoppedAmong: (pids: readonly number[]) => readonly number[]
  /**
   * For each pid, the number of further checks in a row that have found it blocking. Checks are
   * counted instead of time, so that a pause of the primary process itself counts as only one
   * check.
   */
  #checks = new Map<number, number>()

  constructor(timeoutMs: number, stoppedAmong: (pids: readonly number[]) => readonly number[]) {
    this.#timeoutMs = timeoutMs
    this.#stoppedAmong = stoppedAmong
  }

  /** Returns the pids that have blocked the others for the whole timeout. */
  due(workers: readonly Running[]): number[] {
    const found = this.#blocking(workers)
    this.#checks = new Map(found.map((pid) => [pid, (this.#checks.get(pid) ?? -1) + 1]))
    return found.filter((pid) => (this.#checks.get(pid) ?? 0) * STALL_CHECK_MS >= this.#timeoutMs)
  }

  #blocking(workers: readonly Running[]): number[] {
    if (workers.every(({ report }) => report.inSync)) return []
    const stopped = this.#stoppedAmong(workers.map(({ pid }) => pid))
    const others = workers.filter(({ pid }) => !stopped.includes(pid))
    if (others.length === 0 || others.some(({ report }) => report.inSync)) return []
    // A worker that was not in sync may have taken a vote after its last report.
    const mayVote = ({ report }: Running): boolean => report.votes.length > 0 || !report.inSync
    return workers
      .filter((each) => stopped.includes(each.pid) && mayVote(each))
      .map(({ pid }) => pid)
  }
}
