/**
 * The worker loop of one `consume` call in one session. The session's index (index/queue-index.ts)
 * tells which items are *free*, that is, ready to be locked. Whenever jobs have finished or items
 * have become free, the loop sends one batch: the results of the finished jobs, and lock requests
 * for as many items as it has capacity for.
 *
 * A batch may offer *spare* items besides the wanted number, and the leader grants the first locks
 * that succeed. So a consumer does not lose a round trip when another process is faster. retries.ts
 * has the rules for failures, and crashes.ts those for crashes.
 */
// oxlint-disable max-lines -- one state machine
import { codeOf } from '../../../core/base/kind.js'
import { TransientSet } from '../../../core/base/transient.js'
import { onAbort, throwIfAborted } from '../../../app/api/abort.js'
import type { CallerContext } from '../../../app/api/caller-context.js'
import { microtask } from '../../../app/api/microtask.js'
import type { Op } from '../../../app/api/op.js'
import { INTERRUPTED, SESSION_ENDED, ignoring } from '../../../app/api/ignored-errors.js'
import { errorName } from '../../../app/api/log.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { sendBatch, withoutChecks } from '../../common/batches.js'
import type { Part, Results } from '../../common/batches.js'
import { abortable } from '../../common/requests.js'
import { sleep, waitFor } from '../../common/wait-for.js'
import { callJob } from './job-call.js'
import type { Job } from './job-call.js'
import { JobThrottle } from './job-throttle.js'
import type { JobRate } from './job-throttle.js'
import { multiInFolders } from '../znodes/queue-folders.js'
import { RunningItems } from './running-items.js'
import { judgeCrashes } from './crashes.js'
import { compareEntries, priorityOf } from '../index/index-entry.js'
import type { IndexEntry } from '../index/index-entry.js'
import type { LateResults } from './late-results.js'
import { showPresence } from './presence.js'
import { Claim } from '../index/claim.js'
import { indexOf } from '../index/queue-index.js'
import type { QueueIndex, Waiter } from '../index/queue-index.js'
import { completionOf } from '../dequeuing/locked-item.js'
import type { AttemptListener, QueueItem } from '../dequeuing/queue-item.js'
import { lockItems } from '../dequeuing/dequeue.js'
import { storeFailure } from './retries.js'
import type { RetryRules } from './retries.js'
import { log, logJob, logQueue } from '../queue-log.js'
import { withoutRecord } from '../outcomes/result-writer.js'
import type { Complete, ResultWriter } from '../outcomes/result-writer.js'
import { evictCompleted, trimCompleted, trimDeadLetters } from '../outcomes/retention.js'
import type { KeepCompleted, KeepDead } from '../outcomes/retention.js'

/**
 * The most locks that one batch asks for. With more, one process would take all items of a short
 * queue.
 */
const WANTED_MAX = 50
/**
 * The items that a batch offers besides the wanted ones, in case that other processes lock those
 * first.
 */
const SPARE_MAX = 200
/** The factor by which the number of spare items shrinks after a batch that has needed none. */
const SPARE_DECAY = 0.9
/**
 * The bounds of the backoff after `QUOTA_EXCEEDED`, when other locks fill a quota or the reserve of
 * a full tree.
 */
const FULL_MS_MIN = 5
const FULL_MS_MAX = 500

/** The checked arguments of `consume`. */
export interface ConsumePlan extends Job {
  readonly queue: string
  readonly concurrency: number
  readonly rules: RetryRules
  readonly rate: JobRate | undefined
  readonly keepDead: KeepDead | undefined
  readonly keepCompleted: KeepCompleted | undefined
  /** Must not throw. */
  readonly onError: (error: unknown, item: QueueItem<Coordinator>) => void
  /**
   * The async context of the `consume` call. Jobs run in it, not in the context of whichever event
   * has started their batch.
   */
  readonly context: CallerContext
  readonly late: LateResults
  readonly listener: AttemptListener | undefined
  /** Set with `keepCompleted`. */
  readonly results: ResultWriter | undefined
  /** Puts the jobs of the queue's schedules until the returned function is called. */
  readonly runSchedules: (index: QueueIndex) => () => void
  /** True if the call has a znode that shows it to operators (presence.ts). */
  readonly showsPresence: boolean
  /** True if the call continues in a new session after an expiry. */
  readonly resumes: boolean
  /** When one of these is aborted, no further item starts. */
  readonly signals: readonly AbortSignal[]
}

type Item = QueueItem<Coordinator>
/** How an attempt has ended. A job can throw `undefined`, so the error is wrapped. */
type Outcome = Complete | { readonly error: unknown }

export class ConsumeLoop {
  readonly #session: Coordinator
  readonly #plan: ConsumePlan
  readonly #index: QueueIndex
  /**
   * The running items of the call, across its sessions. Each counts from the request for its lock
   * until its result is sent.
   */
  readonly #running: RunningItems
  readonly #throttle: JobThrottle | undefined
  /** The batches and items that the end of this loop waits for. */
  readonly #tasks = new RunningItems()
  readonly #ending = new AbortController()
  readonly #waiter: Waiter = {
    onFree: () => this.#send(),
    onEnd: (error) => this.#ending.abort(error),
  }
  /**
   * Collected for the next batch: the results, the items that those remove, and the number of jobs
   * that have finished.
   */
  #writes: Part[] = []
  #leaving: IndexEntry[] = []
  #ended = 0
  readonly #unanswered = new TransientSet<Part>()
  #isSendDue = false
  /** The number of lock requests in flight. */
  #batches = 0
  /** The number of spare items to offer. It adapts to the contention, and stays 0 on a client. */
  #spare = 0
  /**
   * Set while locks fail with `QUOTA_EXCEEDED`: the times of the first and latest refusal, and when
   * items were last running.
   */
  #full: { readonly since: number; lastAt: number; busyAt: number; isFinal?: boolean } | undefined
  /** The first error that ends the loop. */
  #failure: { readonly error: unknown } | undefined
  /**
   * True if the log has said that `concurrency` is reached, and every batch since has reached it.
   */
  #hasLoggedLimit = false

  /** @param session A session that does not resume. */
  constructor(session: Coordinator, plan: ConsumePlan, running: RunningItems) {
    for (const signal of plan.signals) throwIfAborted(signal)
    this.#session = session
    this.#plan = plan
    this.#running = running
    this.#index = indexOf(session, plan.queue)
    this.#throttle =
      plan.rate && new JobThrottle(session, plan.queue, plan.rate, this.#waitForItems)
  }

  /**
   * Rejects after the running items have finished, or without waiting for them if the call
   * continues in a new session.
   */
  async run(): Promise<never> {
    const { queue, signals, rules, resumes, keepDead, keepCompleted } = this.#plan
    const [session, index, ending] = [this.#session, this.#index, this.#ending]
    // After `close`, the parts of a failed batch could not be resent, so each is sent alone now. A
    // duplicate just fails.
    const onClose = (): void => {
      this.#writes = []
      for (const part of this.#unanswered) void part.sendAlone()
    }
    const stops = [
      ...signals.map((signal) => onAbort(signal, () => ending.abort(signal.reason))),
      index.retries.addConsumer(rules.delayMs),
      session.jobs.begin({ name: `the consumer of ${queue}`, isStandby: true, onClose }),
      index.use(),
    ]
    if (log.isEnabled)
      logQueue(
        session,
        queue,
        'a consumer starts in session %s, with concurrency %d',
        String(session.id),
        this.#plan.concurrency,
      )
    void index.lookUpQuota()
    if (this.#plan.showsPresence) showPresence(session, queue, ending.signal)
    const { onEnd } = this.#waiter
    // The index reports the end of the session only while this loop waits for an item.
    waitFor(session, () => undefined, { signal: ending.signal }).catch(onEnd)
    if (keepDead) trimDeadLetters(session, queue, keepDead, ending.signal).catch(onEnd)
    if (keepCompleted) trimCompleted(session, queue, keepCompleted, ending.signal).catch(onEnd)
    const stopSchedules = this.#plan.runSchedules(index)
    this.#running.listeners.add(this.#waitForItems)
    await new Promise<void>((resolve) => {
      onAbort(ending.signal, resolve)
      this.#waitForItems()
    })
    if (log.isEnabled) {
      const reason = errorName(this.#failure ? this.#failure.error : ending.signal.reason)
      logQueue(
        session,
        queue,
        'a consumer stops (%s), with %d jobs running',
        reason,
        this.#running.count,
      )
    }
    index.stopWaiting(this.#waiter)
    stopSchedules()
    this.#throttle?.close()
    this.#running.listeners.delete(this.#waitForItems)
    if (!resumes || session.state !== 'expired') await this.#tasks.none()
    for (const stop of stops) stop()
    throw this.#failure === undefined ? ending.signal.reason : this.#failure.error
  }

  /** The number of further items that may start. */
  get #capacity(): number {
    if (this.#ending.signal.aborted) return 0
    const capacity = this.#plan.concurrency - this.#running.count
    return Math.min(capacity, this.#throttle?.capacity ?? capacity)
  }

  /** Asks the index to call back when an item is free, if there is capacity for one. */
  readonly #waitForItems = (): void => {
    if (this.#capacity > 0) this.#index.wait(this.#waiter)
  }

  #start(task: Promise<unknown>): void {
    this.#tasks.count += 1
    task.then(this.#endTask, (error: unknown) => {
      this.#fail(error)
      this.#endTask()
    })
  }

  readonly #endTask = (): void => this.#tasks.end(1)

  #fail(error: unknown): void {
    const { signal } = this.#ending
    if (this.#failure !== undefined)
      logQueue(
        this.#session,
        this.#plan.queue,
        'a stopping consumer has a further error: %s',
        errorName(error),
      )
    if (!signal.aborted || error !== signal.reason) this.#failure ??= { error }
    this.#ending.abort()
  }

  /** Adds a write to the next batch. */
  readonly #write = (ops: readonly Op[], mustKeepOrder?: boolean): Promise<Results> =>
    new Promise((resolve, reject) => {
      const part: Part = {
        ops,
        mustKeepOrder,
        onApplied: (results) => {
          this.#unanswered.delete(part)
          resolve(results)
        },
        sendAlone: async () => {
          if (this.#unanswered.delete(part))
            await multiInFolders(this.#session, ops, true).then(withoutChecks).then(resolve, reject)
        },
      }
      this.#unanswered.add(part)
      this.#session.scope.held.postpone(this.#sendWrites)
      this.#writes.push(part)
      this.#sendSoon()
    })

  /**
   * Called before any other request of the process, because a call that follows a job must see that
   * job as finished.
   */
  readonly #sendWrites = (): void => {
    if (this.#writes.length > 0) void sendBatch(this.#session, this.#writes.splice(0))
  }

  /**
   * Schedules the next batch. While a batch is in flight, the jobs that finish in one tick of the
   * event loop share the next.
   */
  #sendSoon(): void {
    if (this.#isSendDue) return
    this.#isSendDue = true
    const send = (): void => {
      this.#isSendDue = false
      this.#send()
    }
    if (this.#batches === 0) microtask(send)
    else this.#session.clock.afterTurn(send)
  }

  /** Sends the collected results, and locks the next items. */
  #send(): void {
    this.#session.scope.held.release(this.#sendWrites)
    const [writes, leaving, ended] = [this.#writes.splice(0), this.#leaving.splice(0), this.#ended]
    this.#ended = 0
    if (ended > 0) this.#running.end(ended)
    this.#index.stopWaiting(this.#waiter)
    const capacity = Math.min(this.#capacity, this.#index.share, WANTED_MAX)
    const spare = Math.min(Math.round(this.#spare), 4 * capacity + 8)
    const entries = capacity > 0 ? this.#index.firstFree(capacity + spare, leaving) : []
    const claims = entries.map((entry) => new Claim(this.#index, entry))
    if (claims.length > 0)
      this.#start(this.#lock(claims, Math.min(capacity, claims.length), writes))
    else if (writes.length > 0) void sendBatch(this.#session, writes)
    if (log.isEnabled) this.#logConcurrency()
    this.#waitForItems()
  }

  #logConcurrency(): void {
    const { queue, concurrency } = this.#plan
    const isAtLimit = this.#running.count >= concurrency
    if (isAtLimit && !this.#hasLoggedLimit)
      logQueue(this.#session, queue, 'a consumer has reached its concurrency of %d', concurrency)
    this.#hasLoggedLimit = isAtLimit
  }

  /**
   * Locks up to `wanted` of the claimed items in one batch with `writes`, and starts their jobs.
   */
  async #lock(claims: Claim[], wanted: number, writes: Part[]): Promise<void> {
    const { concurrency, rules } = this.#plan
    const { signal } = this.#ending
    // With `deaths: 1`, a serial worker never repeats a job after a crash, whatever else has run.
    const isAlone = concurrency === 1 && rules.deaths === 1
    const wasBusy = this.#index.hasLocks
    this.#running.count += wanted
    this.#batches += 1
    if (this.#throttle) this.#throttle.waiting += wanted
    let items: Item[] = []
    try {
      const [tracking, evicts] = [{ isAlone }, this.#plan.results !== undefined]
      items = await lockItems(claims, { wanted, writes, tracking, evicts, signal })
      this.#full = undefined
    } catch (error) {
      if (codeOf(error) === 'QUOTA_EXCEEDED') await this.#awaitSpace(error, wasBusy)
      else this.#fail(error)
    }
    this.#batches -= 1
    if (this.#throttle) this.#throttle.waiting -= wanted
    const needed = items.length < wanted ? 2 * claims.length : items.at(-1)!.place.position + 1
    if (this.#session.hasWholeTree)
      this.#spare = Math.min(
        Math.max(SPARE_DECAY * this.#spare, 1.5 * (needed - wanted)),
        SPARE_MAX,
      )
    const kept = signal.aborted ? 0 : items.length - this.#overtaken(items)
    for (const item of items.splice(kept)) this.#start(item.requeue())
    if (kept < wanted) this.#running.end(wanted - kept)
    for (const item of items) this.#start(this.#plan.context.run(() => this.#work(item)))
  }

  /**
   * Backs off after `QUOTA_EXCEEDED`, because running items will free space. If no item runs for a
   * second, completed jobs are deleted, or else the call fails.
   */
  async #awaitSpace(refusal: unknown, wasBusy: boolean): Promise<void> {
    const now = this.#session.clock.mono()
    if (now - (this.#full?.lastAt ?? now) > 10 * FULL_MS_MAX) this.#full = undefined
    if (this.#full === undefined)
      logQueue(
        this.#session,
        this.#plan.queue,
        'jobs wait for space for their locks: QUOTA_EXCEEDED',
      )
    const full = (this.#full ??= { since: now, lastAt: now, busyAt: now })
    full.lastAt = now
    if (wasBusy || this.#index.hasLocks) full.busyAt = now
    if (now - full.busyAt > 2 * FULL_MS_MAX) {
      const evicting = this.#plan.results && evictCompleted(this.#session, this.#plan.queue)
      if (await evicting?.catch(ignoring('delete completed jobs', INTERRUPTED))) return
      // Another worker may have deleted the last of them since the refusal.
      if (full.isFinal === true || evicting === undefined) return this.#fail(refusal)
      full.isFinal = true
    }
    const pauseMs = Math.min(Math.max(now - full.since, FULL_MS_MIN), FULL_MS_MAX)
    await sleep(this.#session, pauseMs, this.#ending.signal).catch(
      ignoring('wait for space for a lock', SESSION_ENDED, this.#ending.signal),
    )
  }

  /**
   * Counts the items at the end of a batch that must be unlocked again, because more urgent items
   * have become free meanwhile.
   */
  #overtaken(items: readonly Item[]): number {
    // With concurrent jobs or competing processes, older items become free all the time, so only
    // the rank counts there.
    const isStrict = this.#plan.concurrency === 1 && this.#spare < 0.5 && this.#session.hasWholeTree
    const overtakes = (free: IndexEntry, at: number): boolean => {
      const { entry } = items.at(-1 - at)!.place.claim
      if (this.#index.free.isStarving(entry)) return priorityOf(free) < priorityOf(entry)
      return isStrict ? compareEntries(free, entry) < 0 : free.rank < entry.rank
    }
    if (items.length === 0 || !this.#index.firstFree(1).some(overtakes)) return 0
    return this.#index.firstFree(items.length).filter(overtakes).length
  }

  /**
   * Runs one locked item. Its capacity is released once its result is in a batch, so the next lock
   * shares that round trip.
   */
  async #work(item: Item): Promise<void> {
    item.runIn(this.#plan)
    let storing: Promise<unknown> | undefined
    try {
      const success = this.#plan.late.popSuccess(item.place)
      const isDone = success !== undefined
      if (!isDone && item.place.claim.crashRecords.length > 0) await this.#handleCrashes(item)
      if (!isDone && this.#throttle && item.held) await this.#awaitPermit(item, this.#throttle)
      if (!isDone && item.held && this.#ending.signal.aborted)
        await item.requeue().catch(this.#unlessHarmless)
      const mayRun = !isDone && item.held && !item.wasCancelled()
      const outcome = mayRun ? await this.#process(item) : (success ?? withoutRecord)
      if (typeof outcome !== 'function') storing = this.#onFailure(item, outcome.error)
      else if (item.held) storing = this.#complete(item, outcome).catch(this.#unlessHarmless)
    } finally {
      this.#ended += 1
      this.#sendSoon()
    }
    await storing
  }

  async #awaitPermit(item: Item, throttle: JobThrottle): Promise<void> {
    if (log.isEnabled) {
      const { limit, interval } = this.#plan.rate!
      logJob(item.place.claim, 'needs a permit of the rate limit (%d per %d ms)', limit, interval)
    }
    const isWanted = (): boolean => item.held && !this.#index.isPaused
    const hasPermit = await throttle
      .permit(this.#ending.signal, isWanted)
      .catch((error: unknown) => this.#fail(error))
    if (hasPermit !== true) await item.requeue().catch(this.#unlessHarmless)
  }

  /** Unlocks an item that backs off after its crashes, or makes it a dead letter. */
  async #handleCrashes(item: Item): Promise<void> {
    const { rules, late, onError, listener } = this.#plan
    const { action, reason } = await judgeCrashes(item.place, rules.deaths, late.isPending(item))
    if (action === 'run' || !item.held) return
    if (action === 'wait') {
      logJob(item.place.claim, 'backs off: %s', reason ?? 'it is not due yet')
      if (reason !== undefined) onError(new Error(reason), item)
      return item.requeue().catch(this.#unlessHarmless)
    }
    logJob(item.place.claim, 'is given up: %s', reason)
    const report = (isDead: boolean): void => {
      const error = new Error(reason)
      onError(error, item)
      if (isDead) listener?.onFailed(item, error, true)
    }
    await item.storeDeadLetter(reason).then(report, this.#unlessHarmless)
  }

  #complete(item: Item, complete: Complete): Promise<unknown> {
    if (item.wasCancelled()) return item.done()
    this.#leaving.push(item.place.claim.entry)
    // A later put of the same id must come after this write.
    const hasId = item.place.claim.item.idMarker !== undefined
    return item.settle(() =>
      complete((record) => this.#write(completionOf(item.place).concat(record), hasId)),
    )
  }

  /** Stores and reports a failed attempt, unless the job has stored a result itself. */
  async #onFailure(item: Item, error: unknown): Promise<void> {
    if (item.isSettled()) return
    const isDead = item.held && (await this.#storeFailure(item, error).catch(this.#unlessHarmless))
    if (!item.wasCancelled()) this.#plan.listener?.onFailed(item, error, isDead === true)
  }

  /** Counts the failure, or makes the item a dead letter and resolves with true. */
  #storeFailure(item: Item, error: unknown): Promise<unknown> {
    if (item.wasCancelled()) return item.done()
    const attempts = item.attemptsMax()
    if (log.isEnabled)
      logJob(item.place.claim, 'has used %d of %d attempts', item.attempt, attempts)
    if (item.attempt < attempts) return storeFailure(item, error, this.#plan, this.#write)
    this.#leaving.push(item.place.claim.entry)
    return item.storeDeadLetter(error)
  }

  /**
   * Ends the loop, except for NO_NODE (another client has deleted the item), CONNECTION_LOSS (the
   * replica has diverged and refuses reads) and DATA_TOO_LARGE (the item was parked).
   */
  readonly #unlessHarmless = (error: unknown): void => {
    const harmless: unknown[] = ['NO_NODE', 'CONNECTION_LOSS', 'DATA_TOO_LARGE']
    if (!harmless.includes(codeOf(error))) this.#fail(error)
    else
      logQueue(
        this.#session,
        this.#plan.queue,
        'the result of a job was not stored: %s',
        errorName(error),
      )
  }

  /** Calls the job function. Never rejects. */
  async #process(item: Item): Promise<Outcome> {
    const { late, listener } = this.#plan
    this.#index.free.onRun(item.place.claim.entry)
    if (log.isEnabled) logJob(item.place.claim, 'starts attempt %d', item.attempt)
    const endRun = late.begin(item)
    item.keepLock()
    try {
      const result = await this.#session.jobs.call(callJob(this.#plan, item))
      item.stopKeepingLock()
      const write = this.#plan.results?.prepare(item, result) ?? withoutRecord
      const complete: Complete = listener
        ? (remove) => write(remove).then(() => listener.onCompleted(item))
        : write
      if (log.isEnabled) logJob(item.place.claim, 'has finished attempt %d', item.attempt)
      this.#index.retries.onOwnSuccess()
      const lapse = item.lapse()
      if (lapse === 'unnoticed') await this.#unlessStopped(late.onSuccess(item.place, complete))
      // The job may have noticed the lost lock and returned early, so this is no success.
      if (lapse === 'noticeable') await this.#unlessStopped(late.onFailure(item.place))
      return complete
    } catch (error) {
      item.stopKeepingLock()
      if (log.isEnabled)
        logJob(item.place.claim, 'has failed in attempt %d: %s', item.attempt, errorName(error))
      if (item.wasCancelled()) return { error }
      const hasLapsed = item.lapse() !== undefined
      this.#plan.onError(error, item)
      if (hasLapsed) await this.#unlessStopped(late.onFailure(item.place))
      return { error }
    } finally {
      endRun?.()
    }
  }

  /**
   * Waits for a late write even if the session has ended, because the program may exit when
   * `consume` rejects. Without a leader the write hangs, so it must not delay a requested stop.
   */
  #unlessStopped(writing: Promise<void>): Promise<void> {
    const what = 'wait for the late result of a job'
    return this.#plan.signals.reduce(
      (waiting, signal) => abortable(waiting, signal).catch(ignoring(what, signal)),
      writing,
    )
  }
}
