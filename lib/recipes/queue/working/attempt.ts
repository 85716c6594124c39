/**
 * One run of a job in this process: whether it is still held, its signals, and the writes that end
 * it. The program sees it as a `QueueItem`.
 */
import { VALUE_BYTES_MAX } from '../../../core/base/limits.js'
import { copyData } from '../../../app/api/arguments.js'
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { CallerContext } from '../../../app/api/caller-context.js'
import { handledElsewhere } from '../../../app/api/ignored-errors.js'
import { errorName } from '../../../app/api/log.js'
import { refusalError } from '../../../app/api/refusal.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { TimerHandle } from '../../../app/session/lifecycle/port.js'
import { keepMsOf } from '../../common/ownership.js'
import { logJob } from '../stored/debug-log.js'
import type { JobWrite } from '../stored/job-writes.js'
import type { OpenQueue } from '../stored/open-queue.js'
import type { Command } from '../table/commands.js'
import type { Job, JobOptions, Run, Taken } from '../table/job.js'
import { Suspects } from './suspects.js'

/** The pause after each write of the progress. */
const PROGRESS_MS = 100

/** The attempts that have reported progress, by their record in this session's table. */
const reporting = new WeakMap<Job, Attempt>()

/** What an attempt needs of the object that has taken it. */
export interface Holder {
  /** A session that does not resume. */
  readonly session: Coordinator
  readonly queue: OpenQueue
  onEnding(attempt: Attempt, command: Command): void
  /** The attempt does nothing more. If the table still has its run, that must be released. */
  onOver(attempt: Attempt): void
}

/** The note of a success. A function is called only if a call waits for the result. */
export type SuccessNote = string | (() => string) | undefined

/** A write that ends an attempt. */
export type Ending = readonly [
  command: Command,
  note?: string | undefined,
  withNote?: JobWrite['withNote'],
]

export class Attempt {
  readonly holder: Holder
  /** The record may change, or be replaced by a reload, so the following fields are copies. */
  readonly job: Job
  readonly run: Run
  readonly version: string
  readonly failures: number
  readonly options: JobOptions | undefined
  /** The zxid of the batch that has taken the job. */
  readonly token: number
  /** The caller must not change it. */
  value: Buffer
  /** The newest encoded value of `item.progress`. */
  progress: string | undefined
  /** Why the work should stop, although the job is still held. */
  interruption: unknown
  isCancelled = false
  /** True if the job has succeeded with a result, which may still be refused. */
  hasResult = false
  /** Set if its success was sent without the result, for which a call may be waiting. */
  withNote: JobWrite['withNote']
  /** True if the job has been lost with the session's lease. */
  hasLapsed = false
  /** True if the job has been lost because the thread was blocked. */
  wasBlocked = false
  /** True if the program could have learned of a loss. */
  mayKnow = false
  #state: 'held' | 'lost' | 'ended' = 'held'
  #lossReason: unknown
  #lost: AbortController | undefined
  #stopping: AbortController | undefined
  #context: CallerContext | undefined
  /** True while the job's function runs. */
  #isBusy = false
  #keepTimer: TimerHandle
  #progressTimer: TimerHandle

  constructor(holder: Holder, job: Job, taken: Taken, token: number, value: Buffer) {
    this.holder = holder
    this.job = job
    this.run = job.run!
    this.version = taken.version
    this.failures = taken.failures
    this.options = taken.options
    this.token = token
    this.value = value
  }

  /** A name for messages. */
  get path(): string {
    return labelOf(this.holder.queue.path, this.job.number)
  }

  get isHeld(): boolean {
    if (this.#state === 'held' && !this.holder.session.alive) this.lose(false)
    return this.#state === 'held'
  }

  get isLost(): boolean {
    return !this.isHeld && this.#state === 'lost'
  }

  get hasSignal(): boolean {
    return (this.#lost ?? this.#stopping) !== undefined
  }

  get lost(): AbortSignal {
    this.#context ??= new CallerContext()
    this.#lost ??= new AbortController()
    if (this.isLost) this.#lost.abort(this.#lossReason)
    return this.#lost.signal
  }

  get signal(): AbortSignal {
    this.#context ??= new CallerContext()
    this.#stopping ??= new AbortController()
    if (this.interruption !== undefined || this.isLost)
      this.#stopping.abort(this.interruption ?? this.#lossReason)
    return this.#stopping.signal
  }

  interrupt(reason: unknown): void {
    logJob(this.holder.queue, this.job, 'is told to stop: %s', errorName(reason))
    this.interruption ??= reason
    this.#context?.run(() => this.#stopping?.abort(reason))
  }

  onCancelled(): void {
    if (this.isCancelled || this.#state !== 'held') return
    this.isCancelled = true
    const { path } = this
    this.interrupt(new ZooKeeperError('JOB_CANCELLED', 'the job was cancelled', { path }))
  }

  /**
   * While the job's function runs, a lost attempt is not released, for a limited time. So if the
   * session survives, the job does not run twice at once.
   */
  setBusy(isBusy: boolean): void {
    this.#isBusy = isBusy
    if (!isBusy && this.#state === 'lost') this.#finish()
  }

  /** @param isGone True if the table no longer has this run. */
  lose(isGone: boolean): void {
    const { session } = this.holder
    if (this.#keepTimer !== undefined && session.endReason !== undefined) this.#finish()
    if (this.#state !== 'held') return
    this.#state = 'lost'
    this.hasLapsed = !session.alive
    this.wasBlocked = this.hasLapsed && session.scope.wasBlocked
    const cause = this.hasLapsed ? 'the session has ended or is cut off' : 'its run has ended'
    logJob(
      this.holder.queue,
      this.job,
      'is lost: %s',
      this.wasBlocked ? 'the thread was blocked' : cause,
    )
    this.#lossReason = session.endReason ?? lossOf(this.path, isGone && session.alive)
    if (!this.#isBusy || isGone || session.endReason !== undefined) this.#finish()
    else this.#keepTimer = session.clock.setTimer(keepMsOf(session), () => this.#finish())
    this.#context?.run(() => {
      this.#lost?.abort(this.#lossReason)
      this.#stopping?.abort(this.#lossReason)
    })
  }

  /** Sends the first value at once, and then the newest one after each pause. */
  setProgress(text: string): void {
    if (!this.isHeld || this.interruption !== undefined) return
    this.progress = text
    reporting.set(this.job, this)
    if (this.#progressTimer !== undefined) return
    const { session, queue } = this.holder
    void queue.writes.send(['progress', this.job.number, this.run.id, text])
    this.#progressTimer = session.clock.setTimer(PROGRESS_MS, () => {
      this.#progressTimer = undefined
      if (this.progress !== text) this.setProgress(this.progress!)
    })
  }

  /**
   * Ends the attempt with that command.
   *
   * @throws ZooKeeperError if the attempt is not held.
   */
  end(...[command, note, withNote]: Ending): JobWrite {
    if (!this.isHeld) throw this.#lossReason ?? lossOf(this.path, true)
    this.#state = 'ended'
    const write = this.holder.queue.writes.submit(command, note)
    write.withNote = withNote
    write.result.then(this.#finish, this.#finish)
    this.holder.onEnding(this, command)
    return write
  }

  /** Ends the attempt with a success, which clears the job of the suspicion of crashes. */
  succeed(note: SuccessNote): JobWrite {
    const { job, holder } = this
    const ending = this.completion(note)
    const write = this.end(...ending)
    this.hasResult = ending.length > 1
    this.withNote = ending[2]
    if (job.crashes > 0)
      write.result.then((isDone) => {
        if (isDone === true) new Suspects(holder.queue.session, holder.queue.path).clear(job)
      }, handledElsewhere)
    return write
  }

  completion(note: SuccessNote): Ending {
    const { job, run, version } = this
    if (typeof note === 'string')
      return [['complete', bytesOf(note), job.number, run.id, version], note]
    if (note === undefined || job.id === undefined)
      return [['complete', 0, job.number, run.id, version]]
    const withNote = (): [Command, string] => {
      const text = note()
      return [['complete', bytesOf(text), job.number, run.id, version, null, true], text]
    }
    if (job.isAwaited) return withNote()
    return [['complete', 0, job.number, run.id, version, null, true], undefined, withNote]
  }

  /** @throws ZooKeeperError if the attempt is not held, or the value does not fit. */
  async update(text: string): Promise<void> {
    const { buffer, byteOffset, length } = copyData(text, undefined, VALUE_BYTES_MAX)
    const value = Buffer.from(buffer, byteOffset, length)
    if (!this.isHeld) throw this.#lossReason ?? lossOf(this.path, true)
    const { writes } = this.holder.queue
    const command: Command = ['update', value.length, this.job.number, this.run.id]
    if ((await writes.submit(command, value).result) === false) throw lossOf(this.path, true)
    this.value = value
  }

  /** Has no effect if the attempt is not held. */
  async release(delayMs: number | null = null): Promise<void> {
    if (this.isHeld) await this.end(['release', this.job.number, this.run.id, delayMs]).result
  }

  /** Resolves with false if the job was cancelled or replaced. */
  async bury(note: string): Promise<boolean> {
    const { result } = this.end(['bury', bytesOf(note), this.job.number, this.run.id], note)
    return (await result) === true
  }

  readonly #finish = (): void => {
    const { clock } = this.holder.session
    for (const timer of [this.#keepTimer, this.#progressTimer])
      if (timer !== undefined) clock.clearTimer(timer)
    if (this.progress !== undefined && reporting.get(this.job) === this) reporting.delete(this.job)
    this.holder.onOver(this)
  }
}

/**
 * Returns the encoded progress of a running job. Its own session knows that before it is stored.
 */
export function progressOf(job: Job): string | undefined {
  const own = reporting.get(job)
  const willStore = own !== undefined && own.run.id === job.run?.id && !own.interruption
  return willStore ? own.progress : job.run?.progress
}

/** Names a job in messages. There is no such znode. */
export function labelOf(queue: string, number: number): string {
  return `${queue}#${number}`
}

export function bytesOf(note: string | undefined): number {
  return note === undefined ? 0 : Buffer.byteLength(note)
}

function lossOf(path: string, isGone: boolean): Error {
  const message = `${path} is not held any more`
  return isGone
    ? refusalError({ code: 'NO_NODE', message: `${message}: its attempt has ended` })
    : refusalError({
        code: 'CONNECTION_LOSS',
        message: `${message}: the session's lease lapsed (the process was paused, or reached no leader)`,
      })
}
