/**
 * Replaces running processes, one at a time: all of them in a rolling restart, or one that uses too
 * much memory. With the option `overlap`, the new process (the *successor*) is a second entry of
 * the pool with the same number, and only one of the two stays.
 */
import { reasonOf } from '../../core/base/kind.js'
import type { Heartbeat } from '../messages.js'
import { canSpare } from '../report.js'
import type { Context } from './machine.js'
import { among, union, without } from './offers.js'
import type { Offers } from './offers.js'
import { inOrderOfStopping, openIn } from './pool.js'
import type { Pool, Wait } from './pool.js'
import type { SupervisedWorker } from './supervised-worker.js'

/** How long to wait for another process to take over the vote of a voter whose process is gone. */
const MISSING_MS = 10_000
/**
 * A process is replaced for its memory at the earliest this long after its start, or after a failed
 * attempt. A limit that every process exceeds would otherwise keep the machine busy with starts.
 */
const MEMORY_PAUSE_MS = 10_000
const HANDOVER_MS = 1000
const MIB = 2 ** 20
const CUT_OFF_JOBS_MAX = 1000
const VOTERS = 'enough voters to be in sync, so that a majority remains without the old process'

export class Replacements {
  readonly #pool: Pool
  readonly #context: Context
  /** The new process of an overlap, until it is decided which process stays. */
  #successor: SupervisedWorker | undefined
  #restarts = 0
  #memoryPausedUntil = 0
  /** The latest queue jobs that replacements for memory have cut off. */
  #cutOffJobs: readonly string[] = []

  constructor(pool: Pool, context: Context) {
    this.#pool = pool
    this.#context = context
  }

  /**
   * Replaces the processes that were started before this call. If several calls overlap, all of
   * them choose the same process next. So only one is replaced at a time.
   */
  async restart(signal: AbortSignal | undefined): Promise<void> {
    const pool = this.#pool
    const start = this.#context.machine.now()
    // A successor of an earlier call may hang, and would have to be replaced anyway.
    if (this.#successor !== undefined) void pool.remove(this.#successor, 0)
    // Crashed workers skip their backoff delay, because their program may have been repaired.
    for (const worker of pool.workers) worker.resetFailures()
    pool.offers.remember(this.#offers)
    const [expected, open] = [pool.offers.former, openIn(pool.workers)]
    const work = union(...this.#offers.map((offers) => offers.work))
    const wait = { signal, faultOf: (worker: SupervisedWorker) => this.#faultOf(worker, start) }
    const isDone = (): boolean =>
      pool.workers.every((worker) => this.#isProven(worker) && worker.startedAt >= start)
    const awaited = (): string | undefined => {
      const next = isDone() ? undefined : this.#next(start)
      return typeof next === 'string' ? next : undefined
    }
    this.#restarts += 1
    try {
      for (;;) {
        await pool.until(awaited, wait)
        if (isDone()) break
        // A concurrent call may have begun to replace that worker during the `await`.
        const next = this.#next(start)
        if (typeof next !== 'string') await this.#replace(next, wait)
      }
      await this.#awaitHandover(wait)
      for (const { history } of pool.workers) history.onReloaded()
      pool.offers.reset(openIn(pool.workers))
      await this.#noteLosses(without(expected, work), open, work, signal)
    } finally {
      this.#restarts -= 1
    }
  }

  /** Replaces the oldest process that has exceeded `maxMemory`, if no other is being replaced. */
  async replaceOversized(): Promise<void> {
    const start = this.#context.machine.now()
    if (this.#restarts > 0 || this.#busy !== undefined || start < this.#memoryPausedUntil) return
    const [worker] = this.#pool.workers
      .filter(
        ({ process, state }) => process.report.excessiveBytes !== undefined && state === 'ready',
      )
      .filter((each) => start - each.startedAt >= MEMORY_PAUSE_MS && this.#canSpare(each, 0))
      .toSorted((a, b) => a.startedAt - b.startedAt)
    // Without overlap, a broken program must not take one worker after the other.
    const mayGoOn = this.#context.settings.overlaps || this.#unhealthy(0) === undefined
    if (worker === undefined || !mayGoOn) return
    const { number, pid } = worker.status()
    const old = worker.process
    const used = Math.ceil((old.report.excessiveBytes ?? 0) / MIB)
    this.#context.notify(
      'warning',
      `worker ${number} is replaced: process ${pid} has exceeded its memory limit with ${used} MiB`,
    )
    const faultOf: Wait['faultOf'] = (each) =>
      each === this.#successor ? this.#faultOf(each, start) : undefined
    this.#pool.offers.remember(this.#offers)
    try {
      await this.#replace(worker, { faultOf }, `exceeding its memory limit with ${used} MiB`)
      this.#warnOfRepeatedJobs(old.heartbeat)
    } catch (error) {
      this.#memoryPausedUntil = this.#context.machine.now() + MEMORY_PAUSE_MS
      if (this.#pool.isClosing) return
      this.#context.notify(
        'warning',
        `process ${pid} keeps running above its memory limit: ${reasonOf(error)}`,
      )
    }
  }

  /** Such a job may only share its process with a leak, so this does not count as its crash. */
  #warnOfRepeatedJobs(last: Heartbeat | undefined): void {
    const names = union(last?.cutOff?.jobs ?? [], last?.running?.jobs ?? [])
    const jobs = names.filter((name) => name.startsWith('the item '))
    for (const job of among(jobs, this.#cutOffJobs))
      this.#context.notify(
        'warning',
        `the memory limit has cut off ${job} again. That job may need more memory, or may only run beside a leak. To let it finish, raise --max-memory or --drain-timeout`,
      )
    this.#cutOffJobs = [...this.#cutOffJobs, ...jobs].slice(-CUT_OFF_JOBS_MAX)
  }

  /** Returns a warning if the next overlap does not fit into the memory. */
  overlapWarning(): string | undefined {
    if (this.#busy !== undefined) return undefined
    const sizes = this.#pool.workers.flatMap((each) => each.process.heartbeat?.residentBytes ?? [])
    return this.#context.machine.overlapWarning(sizes)
  }

  /** Returns the reason why a replacement that began at `start` fails because of that worker. */
  #faultOf(worker: SupervisedWorker, start: number): string | undefined {
    if (worker.startedAt < start) return undefined
    const { machine, settings } = this.#context
    const { process, lastDeath, number } = worker
    // With overlap the old process still serves, and a further attempt would only fail requests.
    const limit = settings.overlaps && lastDeath && lastDeath.startedAt >= start ? 0 : undefined
    const failure = worker.startFault(settings.readyMs, limit)
    if (failure !== undefined) return failure
    const { fault } = this.#pool.conditionOfNew(worker)
    process.faultSince = fault === undefined ? undefined : (process.faultSince ?? machine.now())
    const isLate = machine.now() - (process.faultSince ?? Infinity) >= settings.readyMs
    return isLate ? `worker ${number} does not serve: ${fault}` : undefined
  }

  /**
   * A singleton may start only when the last old process has stopped, so the probation begins again
   * then. With `--hang-timeout`, each process must still run at its end.
   */
  async #awaitHandover(wait: Wait): Promise<void> {
    const { machine, settings } = this.#context
    const busy = this.#pool.workers.filter(({ process }) => process.report.takesJobs === true)
    if (busy.length === 0) return
    const killsHung = settings.hangMs !== Infinity
    const end =
      machine.now() + Math.max(settings.program.uptimeMsMin ?? 0, killsHung ? HANDOVER_MS : 0)
    await this.#pool.until(() => {
      if (machine.now() < end) return 'locks to pass on'
      const unproven = this.#pool.workers.find(
        (worker) => !worker.isRetired && !this.#isProven(worker),
      )
      return unproven && this.#awaitedOf(unproven)
    }, wait)
    if (!killsHung) return
    const beats = new Map(busy.map((worker) => [worker, worker.process.heartbeat]))
    const isSilent = (worker: SupervisedWorker): boolean =>
      worker.process.child?.isConnected === true && worker.process.heartbeat === beats.get(worker)
    await this.#pool.until(() => {
      const silent = busy.find(isSilent)
      return silent && `the event loop of worker ${silent.number} to answer`
    }, wait)
  }

  get #offers(): Offers[] {
    return this.#pool.workers.map(({ process }) => process.offers)
  }

  /** Names what no worker offers any more. What may go with a lock gets a moment. */
  async #noteLosses(
    kept: readonly string[],
    open: readonly string[],
    work: readonly string[],
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const { machine, notify } = this.#context
    const end = machine.now() + HANDOVER_MS
    const closed = (): string[] => without(union(kept, open), openIn(this.#pool.workers))
    const ended = (): string[] => without(work, union(...this.#offers.map((each) => each.work)))
    const awaited = (): string | undefined => without(closed(), kept)[0] ?? ended()[0]
    await this.#pool.until(() => (machine.now() < end ? awaited() : undefined), { signal })
    for (const port of closed()) notify('note', `no worker listens on ${port} any more`)
    for (const name of ended()) notify('note', `no worker runs ${name} any more`)
  }

  #awaitedOf(worker: SupervisedWorker): string {
    const fault = worker.hasPassedProbation ? this.#pool.conditionOfNew(worker).fault : undefined
    return fault === undefined ? worker.awaited : `worker ${worker.number} to serve again: ${fault}`
  }

  /** Returns the worker that must be replaced next, or else what a restart must wait for. */
  #next(start: number): SupervisedWorker | string {
    const busy = this.#busy
    if (busy !== undefined)
      return (
        busy.process.termination?.awaited ?? `the change of worker ${busy.number} that is under way`
      )
    const old = inOrderOfStopping(this.#pool.workers)
      .flat()
      .filter((worker) => worker.startedAt < start && this.#canSpare(worker, start))
    // Wait to learn whether the replacement of such a worker must serve too.
    const young = old.find((worker) => this.#pool.mayStillServe(worker))
    if (young !== undefined) return young.awaited
    // A stuck worker is replaced first, because the others may be waiting for it.
    const stuck = old.find(({ isStuck }) => isStuck)
    const unhealthy = this.#unhealthy(start)
    return stuck ?? (unhealthy && this.#awaitedOf(unhealthy)) ?? old[0] ?? VOTERS
  }

  /** Returns a worker that is not ready, or was started since `start` and is on probation. */
  #unhealthy(start: number): SupervisedWorker | undefined {
    return this.#pool.workers.find((worker) =>
      worker.startedAt < start ? !worker.isSteady : !this.#isProven(worker),
    )
  }

  /**
   * A blocked process may be running a long synchronous job. Only `--hang-timeout` tells that from
   * a hang, so only then does a restart wait until the process runs again or is killed.
   */
  #isProven(worker: SupervisedWorker): boolean {
    const isHung = this.#context.settings.hangMs !== Infinity && worker.process.isHung
    const { fault, awaited } = this.#pool.conditionOfNew(worker)
    return worker.hasPassedProbation && !isHung && (fault ?? awaited) === undefined
  }

  /** A worker that is taking over or leaving. */
  get #busy(): SupervisedWorker | undefined {
    const { workers } = this.#pool
    const stopping = workers.find(({ state }) => state === 'stopping')
    return this.#successor ?? stopping ?? workers.find(({ isRetired }) => isRetired)
  }

  #canSpare(worker: SupervisedWorker, start: number): boolean {
    const { workers } = this.#pool
    const changedAt = Math.max(start, ...workers.map(({ since }) => since))
    // A process that hangs or has no channel goes on leading, but reports no voter that catches up.
    const reports = workers.map(({ process: { report, isHung, child } }) =>
      isHung || child?.isConnected === false ? { ...report, votersInSync: undefined } : report,
    )
    return canSpare(
      worker.process.report,
      reports,
      this.#context.machine.now() - changedAt >= MISSING_MS,
    )
  }

  /** @param cause Why the process is replaced, unless that is part of a rolling restart. */
  async #replace(worker: SupervisedWorker, wait: Wait, cause?: string): Promise<void> {
    // A process that is neither ready nor serving is of no use, and its successor may need its
    // slot.
    const isUseful = worker.state === 'ready' || worker.process.serves
    if (this.#context.settings.overlaps && isUseful) return this.#overlap(worker, wait, cause)
    this.#record(worker, cause)
    worker.process.offers.confirm(worker.process.offers.expected)
    await worker.stop(this.#pool.drainMs)
    worker.start()
  }

  async #overlap(worker: SupervisedWorker, wait: Wait, cause: string | undefined): Promise<void> {
    const pool = this.#pool
    const warning = this.overlapWarning()
    if (warning !== undefined) this.#context.notify('warning', warning)
    const successor = pool.add(worker.number)
    this.#successor = successor
    const awaited = (): string | undefined => {
      if (successor.isRetired) return undefined
      successor.keepUp()
      const { fault, awaited: offer } = pool.conditionOfNew(successor)
      if (!successor.hasPassedProbation || fault !== undefined) return this.#awaitedOf(successor)
      if (offer !== undefined)
        return `worker ${worker.number} to ${worker.process.offers.work.includes(offer) ? 'start' : 'listen on'} ${offer}`
      const other = pool.stoppingVoterBeside(worker)
      return other?.awaited ?? (this.#canSpare(worker, 0) ? undefined : VOTERS)
    }
    let hasTakenOver = false
    try {
      successor.startBeside(worker, pool.commonPortsOf(worker))
      await pool.until(awaited, wait)
      await this.#ping(successor, wait)
      // The answer may have taken long, and another call may stop a voter during any `await`.
      while (awaited() !== undefined) await pool.until(awaited, wait)
      if (successor.isRetired) return
      // A release may change its ports and its queues, so each is awaited only once.
      if (successor.process.report.serves !== true)
        pool.offers.former = without(pool.offers.former, pool.pendingOf(successor))
      successor.takeOver(worker)
      hasTakenOver = true
      this.#record(worker, cause)
      if (worker.process.offers.hasAnnounced && !successor.process.offers.hasAnnounced) {
        this.#context.notify(
          'note',
          `worker ${worker.number}: the old process had announced that it was ready, but the new one takes over without having done so. To require that, use vivarium start --wait-ready`,
        )
      }
    } finally {
      this.#successor = undefined
      // A failure is reported without waiting for the long jobs of the broken release.
      if (!hasTakenOver) await pool.remove(successor, 0)
    }
    const removed = pool.remove(worker)
    // If the new release fails during a long drain, the deployer must learn that at once.
    if (pool.drainMs > 0 && cause === undefined)
      await pool.until(() => worker.process.termination?.awaited, wait)
    await removed
  }

  #record({ history }: SupervisedWorker, cause: string | undefined): void {
    if (cause !== undefined) history.add(this.#context.machine.now(), cause)
  }

  /** A process in an endless loop does not die, and its last report says that it is ready. */
  #ping(successor: SupervisedWorker, { faultOf, signal }: Wait): Promise<void> {
    const { readyMs } = this.#context.settings
    const deadline = this.#context.machine.now() + readyMs
    const loop = `the event loop of worker ${successor.number}`
    const blocked = `${loop} was blocked for ${readyMs} ms`
    const hasAnswered = (): boolean =>
      successor.isRetired ||
      successor.process.child?.isConnected === false ||
      successor.process.report.isPinged !== false
    successor.process.child?.send({ act: 'ping' })
    return this.#pool.until(() => (hasAnswered() ? undefined : `${loop} to answer`), {
      faultOf: (worker) =>
        faultOf?.(worker) ?? (this.#context.machine.now() < deadline ? undefined : blocked),
      signal,
    })
  }
}
