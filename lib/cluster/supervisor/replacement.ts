/**
 * Replaces processes one at a time. The new process, the *successor*, starts beside its
 * *predecessor*, which is stopped only when the successor has shown that it can take over:
 *
 * 1. It has called `ready`, and has offered everything that the worker did.
 * 2. It has run for `minUptime`.
 * 3. It has a leader, and the ensemble can spare the predecessor's vote.
 * 4. It answers a ping, and so do the successors before it.
 *
 * From its start until the end of the whole replacement, no successor may die or lose an offer.
 */
import { reasonOf } from '../../core/base/kind.js'
import { missingOf, NO_OFFERS } from '../offers.js'
import type { Offers } from '../offers.js'
import { canSpare } from '../report.js'
import type { Change } from './change.js'
import { problemOf } from './health.js'
import type { Context } from './machine.js'
import { rankOf, workerFailed } from './pool.js'
import type { Pool } from './pool.js'
import { NOT_ANNOUNCED } from './supervised-process.js'
import type { SupervisedProcess } from './supervised-process.js'
import type { SupervisedWorker } from './supervised-worker.js'

/** How long to wait for another process to take over the vote of a voter whose process is gone. */
const MISSING_MS = 10_000
const VOTERS = 'enough voters to be in sync, so that a majority remains without the old process'

export class Replacement {
  readonly #change: Change
  readonly #pool: Pool
  readonly #context: Context
  /** The program that all successors must run. */
  readonly #release: string
  readonly #successors: SupervisedProcess[] = []

  constructor(change: Change, release: string, pool: Pool, context: Context) {
    this.#change = change
    this.#release = release
    this.#pool = pool
    this.#context = context
  }

  /**
   * Replaces the sick workers first, because others may be waiting for them, and the leader last.
   */
  async replaceAll(): Promise<void> {
    const left = [...this.#pool.workers]
    const orderOf = (worker: SupervisedWorker): number =>
      !worker.process || problemOf(worker, worker.process, this.#context) ? -1 : rankOf(worker)
    while (left.length > 0)
      await this.replace(left.sort((a, b) => orderOf(a) - orderOf(b)).shift()!)
    // A singleton may have started only now that the last predecessor has stopped.
    await this.#stay(this.#context.machine.now(), 'the new processes to take over all work')
    await this.#untilAnswered(() => undefined)
  }

  /**
   * @param cause Why the worker is restarted, unless this is a reload. Its jobs are blamed then.
   */
  async replace(worker: SupervisedWorker, cause?: string): Promise<void> {
    const change = this.#change
    await change.until(() => this.#check())
    // This counts only while the worker has no offers, which a restarted process can still add to.
    const expected = worker.process?.child.offers ?? NO_OFFERS
    const successor = this.#startSuccessor(worker)
    try {
      await this.#probation(worker, successor, expected)
    } catch (error) {
      // The failure is reported without waiting for the long jobs of the broken release.
      await change.stop(successor, 0)
      throw error
    }
    const dropped = missingOf(
      worker.offers ?? expected,
      successor.announced ?? successor.child.offers,
    )
    if (dropped)
      this.#context.notify('warning', `worker ${worker.number} no longer offers ${dropped}`)
    const predecessor = worker.handOver()
    if (cause === undefined) worker.recentRestarts = []
    else worker.recordRestart(cause)
    if (predecessor === undefined) return this.#pool.check()
    const stopped = change.stop(predecessor, change.drainMs, cause !== undefined)
    // If the new release fails during a long drain, the deployer must learn that at once.
    await change.until(() => this.#check() ?? (predecessor.death ? undefined : predecessor.awaited))
    await stopped
  }

  /** Resolves when the successor can take over. */
  async #probation(
    worker: SupervisedWorker,
    successor: SupervisedProcess,
    expected: Offers,
  ): Promise<void> {
    const lack = (isLate = true): string | undefined =>
      this.#readiness(worker, successor, expected, isLate)
    await this.#change.untilInTime(lack)
    const { announced } = successor
    const now = this.#context.machine.now()
    await this.#stay(now, `worker ${worker.number} to reach its minimum uptime`)
    await this.#untilAnswered(() => lack() ?? this.#votes(worker, now))
    // If the predecessor has not called `ready`, the successor's call may have come meanwhile.
    if (successor.announced !== announced) await this.#probation(worker, successor, expected)
  }

  #startSuccessor(worker: SupervisedWorker): SupervisedProcess {
    try {
      // Without `ready`, the flag is needed for every reload, and so says nothing about the data.
      const successor = worker.startSuccessor(this.#change.force && worker.offers !== undefined)
      this.#successors.push(successor)
      return successor
    } catch (error) {
      throw workerFailed(`worker ${worker.number} has died with ${reasonOf(error)}`)
    }
  }

  /** Throws if a successor has failed. */
  #check(): undefined {
    for (const successor of this.#successors) {
      const { number, child, death, failure, announced } = successor
      if (death) throw workerFailed(`worker ${number} has died with ${successor.cause}`)
      if (child.release !== this.#release) throw switched(this.#release, child.release)
      // The channel and the ports also close just before an exit, whose cause says more.
      if (failure || !child.isConnected) continue
      const loss = announced && successor.lossOf(announced)
      if (loss) throw workerFailed(`worker ${number} has lost what it offered at ready(): ${loss}`)
    }
  }

  /**
   * A process that does not call `ready` takes over once it has everything that its predecessor
   * has. If the predecessor has made that call, the successor gets all its time to make it too.
   */
  #readiness(
    { number, offers }: SupervisedWorker,
    successor: SupervisedProcess,
    expected: Offers,
    isLate: boolean,
  ): string | undefined {
    this.#check()
    const { force } = this.#change
    if (successor.announced === undefined) {
      const awaited = `worker ${number} to become ready: ${NOT_ANNOUNCED}`
      if (offers !== undefined && !(force && isLate)) return awaited
      const loss = successor.report.inSync
        ? successor.lossOf(offers ?? expected)
        : 'it is not in sync'
      return loss && `${awaited}, and ${loss}. Only a release that calls ready() can offer less`
    }
    const missing = force ? undefined : missingOf(offers ?? expected, successor.announced)
    if (missing === undefined) return undefined
    throw workerFailed(
      `the new process of worker ${number} has called ready() without ${missing}, which the old one offered. If that is on purpose, reload with --force. Start what comes and goes only after ready()`,
    )
  }

  #stay(since: number, awaited: string): Promise<void> {
    const { machine, settings } = this.#context
    return this.#change.until(
      () => this.#check() ?? (machine.now() - since < settings.uptimeMsMin ? awaited : undefined),
    )
  }

  /** A process in an endless loop does not die, and its last report says that it is ready. */
  async #untilAnswered(further: () => string | undefined): Promise<void> {
    const awaited = (): string | undefined => {
      this.#check()
      const ending = this.#successors.find(({ failure, child }) => failure || !child.isConnected)
      if (ending) return `worker ${ending.number}, which has failed or closed its channel`
      const leaderless = this.#successors.find(({ hasLeader }) => !hasLeader)
      return leaderless ? `worker ${leaderless.number} to have a leader` : further()
    }
    await this.#change.untilInTime(awaited)
    const answers = this.#successors.map((successor) => successor.ping())
    await this.#change.untilInTime(() => {
      const silent = this.#successors.find((_, at) => !answers[at]!())
      return awaited() ?? (silent && `the event loop of worker ${silent.number} to answer`)
    })
  }

  #votes({ process }: SupervisedWorker, since: number): string | undefined {
    // A process that hangs or has no channel goes on leading, but reports no voter that catches up.
    const reports = this.#pool.processes.map(({ report, isHung, child }) =>
      isHung || !child.isConnected ? { ...report, votersInSync: undefined } : report,
    )
    const isLate = this.#context.machine.now() - since >= MISSING_MS
    return !process || canSpare(process.report, reports, isLate) ? undefined : VOTERS
  }
}

export function switched(from: string, to: string): Error {
  return workerFailed(`the program was switched from ${from} to ${to} during the reload`)
}
