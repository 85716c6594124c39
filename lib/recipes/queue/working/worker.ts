/** The worker of one `consume` call: runs the jobs that it gets, and stores their outcomes. */
import { codeOf } from '../../../core/base/kind.js'
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { onAbort, throwIfAborted } from '../../../app/api/abort.js'
import { CallerContext } from '../../../app/api/caller-context.js'
import { INTERRUPTED, ignore, ignoring } from '../../../app/api/ignored-errors.js'
import { errorName } from '../../../app/api/log.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { payloadBytesOf } from '../../common/multis.js'
import { abortable } from '../../common/requests.js'
import { JobThrottle } from './job-throttle.js'
import type { JobRate } from './job-throttle.js'
import { showPresence } from './presence.js'
import type { RetryRules } from '../options/retry-options.js'
import type { KeepCompleted, KeepDead } from '../options/keep-options.js'
import { log, logJob, logQueue } from '../stored/debug-log.js'
import type { JobWrite } from '../stored/job-writes.js'
import { failureNote, resultNote } from '../stored/notes.js'
import { OpenQueue } from '../stored/open-queue.js'
import type { Attempt, SuccessNote } from './attempt.js'
import { judge, needsVerdict } from './crashes.js'
import { Dispatcher } from './dispatcher.js'
import type { Receiver } from './dispatcher.js'
import { callJob } from './job-call.js'
import type { JobFunction } from './job-call.js'
import { beginRerun, isLostUnnoticed, writeLate } from './late-results.js'
import { hasRivals } from './owners.js'
import { QueueItem } from './queue-item.js'
import type { AttemptListener } from './queue-item.js'
import { keepTrimming } from './retention.js'
import { failureOf, hastenRetries } from './retries.js'
import { runSchedules } from '../schedules/schedule-runner.js'

/** Other processes finish most of the remembered jobs, and this worker does not learn of that. */
const SUCCESSES_MAX = 1000
/** A look for other workers lists the log, so its result is used for this long. */
const RIVALS_MS = 1000

type Item = QueueItem<Coordinator>
/** A result that is kept, or the function that encodes one for the calls that wait. */
type Success = ReturnType<typeof resultNote> | (() => string)

/** The checked arguments of `consume`. */
export interface WorkPlan extends JobFunction {
  readonly concurrency: number
  readonly rules: RetryRules
  readonly rate: JobRate | undefined
  readonly keepDead: KeepDead | undefined
  readonly keepCompleted: KeepCompleted | undefined
  /** Must not throw. */
  readonly onError: (error: unknown, item: Item) => void
  readonly listener: AttemptListener | undefined
}

export class Worker implements Receiver {
  /** The session of the queue, which may resume. */
  readonly #session: Coordinator
  readonly #path: string
  readonly #plan: WorkPlan
  /** Jobs run in the async context of the `consume` call. */
  readonly #context = new CallerContext()
  /** The jobs whose outcomes are not stored yet, also those of earlier sessions. */
  #tasks = 0
  #onIdle: (() => void) | undefined
  /** Jobs that have succeeded here after they were lost, and that another process had by then. */
  readonly #successes = new Map<string, Success>()
  /** Those of the program, which stop this worker for good. */
  #signals: readonly AbortSignal[] = []
  #running = 0
  #hasLoggedLimit = false
  #rivals = { exist: false, until: -Infinity }
  /** These three belong to the present session. */
  #ending = new AbortController()
  #dispatcher: Dispatcher | undefined
  #throttle: JobThrottle | undefined

  constructor(session: Coordinator, path: string, plan: WorkPlan) {
    this.#session = session
    this.#path = path
    this.#plan = plan
  }

  /** With a concurrency above 1, a first crash never makes a dead letter. */
  get #deaths(): number {
    const { rules, concurrency } = this.#plan
    return concurrency === 1 ? rules.deaths : Math.max(rules.deaths, 2)
  }

  get capacity(): number {
    if (this.#ending.signal.aborted) return 0
    return Math.min(this.#plan.concurrency - this.#running, this.#throttle?.capacity ?? Infinity)
  }

  /** Resolves when no job runs. */
  async idle(): Promise<void> {
    if (this.#tasks > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve))
  }

  /**
   * Takes jobs until a signal is aborted or the session ends, and then rejects.
   *
   * @param session The present session.
   * @param showsPresence True if the worker has a znode that shows it to operators.
   */
  async run(
    session: Coordinator,
    signals: readonly AbortSignal[],
    showsPresence: boolean,
  ): Promise<never> {
    for (const signal of signals) throwIfAborted(signal)
    const { rate, rules, keepDead, keepCompleted, listener } = this.#plan
    const queue = OpenQueue.of(this.#session, this.#path)
    const dispatcher = (this.#dispatcher = Dispatcher.of(session, queue, true, listener?.names))
    this.#signals = signals
    const ending = (this.#ending = new AbortController())
    const end = (error: unknown): void => ending.abort(error)
    this.#throttle = rate && new JobThrottle(session, this.#path, rate, () => dispatcher.request())
    const { concurrency } = this.#plan
    const format = 'a consumer starts in session %s, with concurrency %d'
    logQueue(session, this.#path, format, String(session.id), concurrency)
    const stops = [
      ...signals.map((one) => onAbort(one, () => end(one.reason))),
      session.jobs.begin({
        name: `the consumer of ${this.#path}`,
        isStandby: true,
        onClose: dispatcher.onClose,
      }),
      dispatcher.add(this),
      runSchedules(session, queue),
    ]
    if (showsPresence) showPresence(session, this.#path, ending.signal)
    if (keepDead) keepTrimming(session, queue, 'dead', keepDead, ending.signal).catch(end)
    if (keepCompleted)
      keepTrimming(session, queue, 'completed', keepCompleted, ending.signal).catch(end)
    if (rules.customDelay === undefined)
      hastenRetries(queue, rules.delayMs, listener?.names).catch(
        ignoring('shorten the backoffs of jobs'),
      )
    try {
      return await abortable(new Promise<never>(() => undefined), ending.signal)
    } finally {
      const reason = errorName(ending.signal.reason)
      logQueue(
        session,
        this.#path,
        'a consumer stops (%s), with %d jobs running',
        reason,
        this.#running,
      )
      this.#throttle?.close()
      for (const stop of stops) stop()
    }
  }

  onError(error: unknown): void {
    this.#ending.abort(error)
  }

  onTaken(attempt: Attempt): void {
    this.#running += 1
    this.#tasks += 1
    if (log.isEnabled) this.#logLimit()
    this.#context.run(() => void this.#work(attempt))
  }

  #logLimit(): void {
    const { concurrency } = this.#plan
    if (this.#hasLoggedLimit || this.#running < concurrency) return
    this.#hasLoggedLimit = true
    logQueue(this.#session, this.#path, 'a consumer has reached its concurrency of %d', concurrency)
  }

  /**
   * The job's capacity is free once its outcome is submitted, so the next `take` shares that batch.
   * Never rejects.
   */
  async #work(attempt: Attempt): Promise<void> {
    const { rules, listener } = this.#plan
    const attemptsMax = attempt.options?.attempts ?? rules.attempts
    const item = listener?.createItem(attempt, attemptsMax) ?? new QueueItem(attempt, attemptsMax)
    const ending = this.#ending
    let storing: Promise<unknown> | undefined
    try {
      try {
        const success = this.#successes.size > 0 ? successKeyOf(attempt) : ''
        if (this.#successes.has(success)) {
          storing = this.#complete(attempt, item, this.#successes.get(success)!)
          this.#successes.delete(success)
        } else if (needsVerdict(attempt, this.#deaths)) await this.#judge(attempt, item)
        else if (this.#throttle && !(await this.#awaitPermit(attempt, this.#throttle)))
          storing = attempt.release()
        else ({ storing } = await this.#call(attempt, item))
      } finally {
        this.#running -= 1
        this.#dispatcher!.request()
      }
      await storing
    } catch (error) {
      if (INTERRUPTED.some((code) => code === codeOf(error)))
        ignore(error, 'end a job', INTERRUPTED)
      else ending.abort(error)
      // If a write has failed instead, the dispatcher releases the job.
      await attempt.release().catch(ignoring('release a job', 'QUOTA_EXCEEDED', INTERRUPTED))
    }
    if (--this.#tasks === 0) this.#onIdle?.()
  }

  #awaitPermit(attempt: Attempt, throttle: JobThrottle): Promise<boolean> {
    const { copy } = attempt.holder.queue
    const { limit, interval } = this.#plan.rate!
    logJob(
      attempt.holder.queue,
      attempt.job,
      'needs a permit of the rate limit (%d per %d ms)',
      limit,
      interval,
    )
    const isWanted = (): boolean =>
      attempt.isHeld && !attempt.isCancelled && copy.table.pausedUntil <= copy.now()
    return throttle.permit(this.#ending.signal, isWanted)
  }

  async #judge(attempt: Attempt, item: Item): Promise<void> {
    const verdict = await judge(attempt, this.#deaths)
    if (verdict === undefined) return
    this.#plan.onError(verdict.error, item)
    if (verdict.isDead) this.#plan.listener?.onFailed(item, verdict.error, true)
  }

  /** Calls the job's function, and submits its outcome. */
  async #call(attempt: Attempt, item: Item): Promise<{ storing: Promise<unknown> | undefined }> {
    let result: unknown
    const { copy } = attempt.holder.queue
    copy.order.onStart(attempt.job, this.#plan.listener?.names)
    const endRerun = attempt.job.crashes > 0 ? beginRerun(attempt) : undefined
    if (log.isEnabled) logJob(attempt.holder.queue, attempt.job, 'starts attempt %d', item.attempt)
    attempt.setBusy(true)
    try {
      result = await attempt.holder.session.jobs.call(
        callJob(this.#plan, attempt, item),
        this.#plan.listener?.owner,
      )
    } catch (error) {
      logJob(
        attempt.holder.queue,
        attempt.job,
        'has failed in attempt %d: %s',
        item.attempt,
        errorName(error),
      )
      const noting = attempt.isLost ? this.#noteSurvival(attempt) : undefined
      attempt.setBusy(false)
      return { storing: this.#fail(attempt, item, error).then(() => noting) }
    } finally {
      endRerun?.()
    }
    copy.order.rests.onSuccess()
    const { progress, run, holder } = attempt
    if (log.isEnabled) logJob(holder.queue, attempt.job, 'has finished attempt %d', item.attempt)
    const fields = { progress, startedAt: run.startedAt }
    const encode = () => resultNote(item.returned ? item.returned.result : result, fields)
    const note = this.#plan.keepCompleted ? encode() : () => encode().text
    const storing = attempt.isHeld
      ? this.#complete(attempt, item, note)
      : this.#completeLate(attempt, item, note)
    attempt.setBusy(false)
    return { storing }
  }

  #complete(attempt: Attempt, item: Item, note: Success): Promise<boolean> {
    return this.#report(attempt.succeed(textOf(note)), item, note)
  }

  async #completeLate(attempt: Attempt, item: Item, note: Success): Promise<void> {
    if (!attempt.isLost) return
    if (!isLostUnnoticed(attempt)) return this.#noteSurvival(attempt)
    const key = successKeyOf(attempt)
    this.#successes.set(key, note)
    if (this.#successes.size > SUCCESSES_MAX)
      this.#successes.delete(this.#successes.keys().next().value!)
    const writing = writeLate(attempt, ...attempt.completion(textOf(note)))
    const reporting = writing.then((write) => this.#report(write, item, note))
    await this.#awaitLate(reporting.then((isDone) => isDone && this.#successes.delete(key)))
  }

  /** The dead letter of a job tells expiries from crashes. */
  async #noteSurvival(attempt: Attempt): Promise<void> {
    const { job, run, version, hasLapsed } = attempt
    if (hasLapsed && this.#session.state !== 'closed')
      await this.#awaitLate(writeLate(attempt, ['survive', job.number, run.id, version]))
  }

  /**
   * The program may exit when `consume` rejects, so that waits for a late write. Without a leader
   * the write hangs, so it must not delay a stop. Never rejects.
   */
  #awaitLate(writing: Promise<unknown>): Promise<unknown> {
    const action = 'store the outcome of a job that was lost'
    return this.#signals.reduce(
      (waiting, signal) => abortable(waiting, signal).catch(ignoring(action, signal)),
      writing.catch(ignoring(action, 'QUOTA_EXCEEDED', INTERRUPTED)),
    )
  }

  async #report(write: JobWrite, item: Item, note: Success): Promise<boolean> {
    if ((await write.result) !== true) return false
    const error = typeof note === 'function' ? undefined : note.error
    const reason = write.omittedFor ? `the write was refused with ${write.omittedFor}` : error
    if (reason !== undefined) {
      logQueue(this.#session, this.#path, 'the result of %s was not stored', item.path)
      const message = `the job is completed, but its result was not stored: ${reason}`
      this.#plan.onError(new ZooKeeperError('NO_RESULT', message, { path: this.#path }), item)
    }
    this.#plan.listener?.onCompleted(item)
    return true
  }

  #hasRivals({ log, session }: OpenQueue): boolean {
    const now = session.clock.mono()
    if (now >= this.#rivals.until) this.#rivals = { exist: hasRivals(log), until: now + RIVALS_MS }
    return this.#rivals.exist
  }

  async #fail(attempt: Attempt, item: Item, error: unknown): Promise<void> {
    const { rules, onError, listener } = this.#plan
    if (attempt.isCancelled) return attempt.release()
    onError(error, item)
    if (attempt.isLost) return listener?.onFailed(item, error, false)
    // The job has stored an outcome itself.
    if (!attempt.isHeld) return undefined
    const { queue } = attempt.holder
    const note = failureNote(error, payloadBytesOf(queue.session))
    if (item.isLastAttempt) {
      queue.copy.order.rests.onFailure(attempt.job, undefined, queue.copy.table)
      const isDead = await attempt.bury(note)
      return listener?.onFailed(item, error, isDead)
    }
    const computeDelay = rules.customDelay && (() => rules.customDelay!(item.attempt, error))
    const failure = failureOf(attempt, note, computeDelay, rules, (thrown) => onError(thrown, item))
    const backoffMs = this.#hasRivals(queue) ? failure[4] : undefined
    queue.copy.order.rests.onFailure(attempt.job, backoffMs, queue.copy.table)
    await attempt.end(failure, note).result
    return listener?.onFailed(item, error, false)
  }
}

function textOf(success: Success): SuccessNote {
  return typeof success === 'function' ? success : success.text
}

/** A job that was replaced, or has failed elsewhere, must run again. */
function successKeyOf({ job, version }: Attempt): string {
  return `${job.number} ${version}`
}
