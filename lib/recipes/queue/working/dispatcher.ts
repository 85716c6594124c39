/**
 * Takes the jobs of one queue for all workers of one session that know the same names. Whenever
 * they have capacity, it adds one `take` to the next batch, which also has the results of the jobs
 * that have just ended.
 *
 * A write that ends a run may fail. So once a second, the dispatcher releases the runs of its owner
 * that it does not hold, and counts the crashes of owners that are gone (owners.ts).
 */
import { codeOf } from '../../../core/base/kind.js'
import { TransientMap } from '../../../core/base/transient.js'
import { withoutContext } from '../../../app/api/caller-context.js'
import { handled } from '../../../app/api/deferred.js'
import { isOneOf } from '../../../app/api/ignored-errors.js'
import { refusalError } from '../../../app/api/refusal.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { supervision } from '../../../app/session/lifecycle/supervision.js'
import { Users, perPath } from '../../common/per-path.js'
import { onAliveChange } from '../../common/session-lifecycle.js'
import { useReserve } from '../../log/log-znodes.js'
import { log } from '../stored/debug-log.js'
import type { JobWrite } from '../stored/job-writes.js'
import { failureNote } from '../stored/notes.js'
import type { OpenQueue, QueueListener } from '../stored/open-queue.js'
import type { Command } from '../table/commands.js'
import type { Names } from '../table/job-order.js'
import type { JobTable } from '../table/job-table.js'
import type { Job, Taken } from '../table/job.js'
import { Attempt, bytesOf } from './attempt.js'
import type { Holder } from './attempt.js'
import { Contention } from './contention.js'
import { LeaderTimer } from './leader-timer.js'
import { Spares, takeOf } from './offers.js'
import type { Offer } from './offers.js'
import { OrphanSweep, createOwner, deleteOwner, forgetOwner, isGone } from './owners.js'
import { WaitLog } from './wait-log.js'

/** With more in one `take`, one process would get all jobs of a short queue. */
const WANTED_MAX = 100
const REVIEW_MS = 500
/** The owner of single takes stays this long after its last use, to save its successor's write. */
const LINGER_MS = 5000
/** An owner that has taken no job for this long is deleted, so that an empty queue can go. */
const IDLE_MS = 60_000
/** The pause after a `take` was refused for lack of space. */
const FULL_MS = 500
const REFUSALS_MAX = 20
/** At most this many takes in a row give way to more urgent jobs, which may never stop arriving. */
const YIELDS_MAX = 3

/** A worker, or a call that waits for one job. */
export interface Receiver {
  /** The number of jobs that it could start now. */
  readonly capacity: number
  onTaken(attempt: Attempt): void
  /** No job can be taken, or the session has ended. */
  onError(error: unknown): void
}

export class Dispatcher implements Holder, QueueListener {
  readonly session: Coordinator
  readonly queue: OpenQueue
  isWaiting = false
  readonly onChange: ((job: Job) => void) | undefined
  readonly #waitLog: WaitLog | undefined
  readonly #isConsumer: boolean
  readonly #names: Names
  readonly #sweep: OrphanSweep
  readonly #users: Users
  readonly #receivers = new Set<Receiver>()
  /** The attempts whose runs must not be released, each with the function to call at its end. */
  readonly #attempts = new TransientMap<Attempt, () => void>()
  /** The jobs that leave their keys with the next batch. */
  #ending: Job[] = []
  /** The attempts and writes that return jobs to their places. No job may be taken meanwhile. */
  readonly #returning = new Set<object>()
  /** Only a client has this. */
  readonly #contention: Contention | undefined
  #owner: string | undefined
  /** True from the request for a `take` until its jobs have started. */
  #isTaking = false
  /** That `take`, once it is submitted. */
  #write: JobWrite | undefined
  readonly #spares = new Spares()
  #refusals = 0
  #yields = 0
  readonly #timer: LeaderTimer
  #restsUntil = -Infinity
  #reviewedAt = -Infinity
  #tookAt = -Infinity
  /** What the attempts were last compared with. */
  #checked: { readonly table: JobTable; readonly interruptions: number } | undefined

  private constructor(
    session: Coordinator,
    queue: OpenQueue,
    isConsumer: boolean,
    names: Names,
    forget: () => void,
  ) {
    this.session = session
    this.queue = queue
    this.#isConsumer = isConsumer
    this.#names = names
    this.#timer = new LeaderTimer(session, queue, () => this.request())
    queue.copy.order.addNames(names ?? [])
    this.#sweep = new OrphanSweep(session, queue, isConsumer, () => this.request())
    this.#waitLog = isConsumer && log.isEnabled ? new WaitLog(queue) : undefined
    this.onChange = this.#waitLog?.onChange
    this.#contention = session.hasWholeTree ? undefined : new Contention(session)
    const stops = [forget, queue.listen(this), onAliveChange(session, this.#onAliveChange)]
    this.#users = new Users(session, () => {
      for (const stop of stops) stop()
      this.#timer.set(Infinity)
      if (this.#owner === undefined || session.endReason !== undefined) return
      // A drain would wait for this write, also without a leader.
      if (
        !session.draining ||
        [...queue.copy.table.running].some(({ run }) => run!.owner === this.#owner)
      )
        this.#tell('leave')
      deleteOwner(session, queue, this.#owner)
    })
    if (!isConsumer) this.#users.lingerMs = LINGER_MS
  }

  /**
   * @param session The present session of the queue's own.
   * @param isConsumer False for `take` and `takeLocked`, whose crashes do not count.
   */
  static of(
    session: Coordinator,
    queue: OpenQueue,
    isConsumer: boolean,
    names?: Names,
  ): Dispatcher {
    return perPath(session, Dispatcher, 'namespace').ensure(
      queue.path,
      (forget) => withoutContext(() => new Dispatcher(session, queue, isConsumer, names, forget)),
      JSON.stringify([isConsumer, names?.toSorted()]),
    )
  }

  /** @returns The function that removes the receiver. */
  add(receiver: Receiver): () => void {
    const endUse = this.#users.add()
    this.#receivers.add(receiver)
    if (this.session.endReason === undefined) this.onUpdate()
    else this.#onAliveChange()
    return () => {
      this.#receivers.delete(receiver)
      this.request()
      endUse()
    }
  }

  onUpdate(): void {
    this.#withTable((table) => {
      this.#checkAttempts(table)
      if (this.#sweep.isDue || this.session.clock.mono() - this.#reviewedAt >= REVIEW_MS)
        this.#review(table)
    })
    this.request()
  }

  /** Call this when a receiver's capacity has changed. */
  request(): void {
    if (this.#isTaking) return
    const wants = this.#wanted > 0 && this.session.alive
    let nextAt = Infinity
    if (wants)
      this.#withTable((table) => {
        const now = this.queue.copy.now()
        const { order } = this.queue.copy
        const hasMore = !order.advance(now)
        const mayHaveFree =
          order.firstPriority(this.#names) < Infinity || this.#ending.some(({ next }) => next)
        if (!mayHaveFree) this.#contention?.onNoFreeJob()
        const restMs = Math.max(
          table.pausedUntil - now,
          this.#restsUntil - this.session.clock.mono(),
          (mayHaveFree && this.#contention?.restMs()) || 0,
        )
        // A tiny rest would be lost in the sum, and the timer would fire forever in virtual time.
        if (restMs > 0) nextAt = now + Math.max(restMs, 1)
        else if (mayHaveFree && !hasMore) withoutContext(() => void this.#take())
        else nextAt = hasMore ? now : order.nextAt
      })
    this.#timer.set(nextAt)
    this.isWaiting = wants && !this.#isTaking
    this.queue.updateUrgency()
    if (!this.#isTaking) this.#waitLog?.flush()
  }

  onEnding(attempt: Attempt, command: Command): void {
    const { job } = attempt
    if (command[0] === 'release' && command[3] === null) this.#returning.add(attempt)
    // A job that stays keeps its key. Its successor would only take the turn of another job.
    const leaves = (command[0] === 'complete' || command[0] === 'bury') && !job.run?.isReplaced
    if (leaves && job.next !== undefined) this.#ending.push(job)
  }

  onOver(attempt: Attempt): void {
    if (this.#ending.length > 0) this.#ending = this.#ending.filter((job) => job !== attempt.job)
    if (this.#returning.size > 0 && this.#returning.delete(attempt)) this.request()
    const onEnd = this.#attempts.get(attempt)
    if (onEnd === undefined) return
    this.#attempts.delete(attempt)
    if (attempt.isLost) this.#withTable((table) => this.#review(table))
    onEnd()
  }

  get #wanted(): number {
    if (this.#returning.size > 0 || this.#sweep.isFreeing) return 0
    let wanted = 0
    for (const { capacity } of this.#receivers) wanted += Math.max(capacity, 0)
    return Math.min(wanted, WANTED_MAX)
  }

  #withTable(use: (table: JobTable) => void): void {
    let table: JobTable | undefined
    try {
      table = this.queue.table
    } catch (error) {
      return this.#fail(error)
    }
    if (table !== undefined) use(table)
  }

  #fail(error: unknown): void {
    for (const receiver of Array.from(this.#receivers))
      receiver.onError(this.session.endReason ?? error)
  }

  /** Never rejects. */
  async #take(): Promise<void> {
    const { session, queue } = this
    this.#isTaking = true
    const endUse = this.#users.add()
    const endJob = session.jobs.begin({ name: `a take from ${queue.path}`, onClose: this.onClose })
    try {
      this.#checkOwner()
      this.#owner ??= await createOwner(session, queue, this.#isConsumer)
      let offer: Offer | undefined
      const write = queue.writes.submit(() => {
        // This must be the test of `request`, or the two would call each other without end.
        this.#withTable(() => (offer = this.#offer()))
        return offer && takeOf(this.#owner!, offer)
      })
      this.#write = write
      const begunAt = this.#contention ? session.clock.mono() : 0
      const numbers = await write.result
      this.#refusals = 0
      if (offer !== undefined && Array.isArray(numbers)) {
        this.#timer.hasReadClock = true
        this.#contention?.onTake(numbers.length > 0, begunAt)
        this.#spares.adapt(offer, numbers)
        await this.#start(numbers, write.batchId, write.zxid)
      }
    } catch (error) {
      this.#onRefusal(error)
    }
    this.#isTaking = false
    this.#write = undefined
    this.#tookAt = session.clock.mono()
    this.request()
    endJob()
    endUse()
  }

  /** Running jobs and compactions free space, so a full queue gets a few more tries. */
  #onRefusal(error: unknown): void {
    const isFull = codeOf(error) === 'QUOTA_EXCEEDED'
    this.#refusals = isFull && this.#attempts.size === 0 ? this.#refusals + 1 : 0
    this.#restsUntil = this.session.clock.mono() + FULL_MS
    if (!isFull && !isOneOf(error, 'OUTCOME_UNKNOWN', 'CONNECTION_LOSS')) this.#fail(error)
    if (this.#refusals <= REFUSALS_MAX) return
    const message = `no job of ${this.queue.path} can start, because there is no space to record that. If a hard quota on the queue or an ancestor is full, raise it`
    this.#fail(refusalError({ code: 'QUOTA_EXCEEDED', message, cause: error }))
  }

  #offer(): Offer | undefined {
    const { copy } = this.queue
    const [wanted, ending] = [this.#wanted, this.#ending.splice(0)]
    if (wanted === 0 || this.#owner === undefined || !this.session.alive) return undefined
    if (!copy.order.advance(copy.now())) return undefined
    const jobs = copy.order.first(wanted + this.#spares.countFor(wanted), ending, this.#names)
    return jobs.length === 0 ? undefined : { wanted: Math.min(wanted, jobs.length), jobs }
  }

  /** Reads the values of the jobs that a batch has taken, and gives the jobs to the receivers. */
  async #start(numbers: readonly number[], runId: string, token: number): Promise<void> {
    const { queue, session } = this
    const inRun = (number: number): Job | undefined => {
      const job = queue.copy.read().jobs.get(number)
      return job?.run?.id === runId ? job : undefined
    }
    const taken = numbers.map(inRun).filter((job) => job !== undefined)
    // Only the result of the batch has shown this process all jobs that were put before it.
    const firstPriority =
      this.#yields < YIELDS_MAX ? queue.copy.order.firstPriority(this.#names) : Infinity
    const jobs = taken.filter(({ priority }) => priority <= firstPriority)
    for (const { priority, number } of taken)
      if (priority > firstPriority) this.#release(number, runId)
    this.#yields = jobs.length < taken.length ? this.#yields + 1 : 0
    const sources = jobs.map((job) => queue.copy.table.asTaken(job) ?? job)
    const cached = sources.map(({ value }) => value && queue.segments.peek(value))
    const values = cached.includes(undefined) ? await this.#fetchValues(sources, runId) : cached
    this.#checkOwner()
    for (let at = 0; at < jobs.length; at++) {
      const { number } = jobs[at]!
      const job = inRun(number)
      const value = values[at]
      if (job === undefined) continue
      const receiver = this.#nextReceiver()
      const { owner, isReplaced, isCancelled } = job.run!
      const isOwned = owner === this.#owner && session.alive
      const isPaused = queue.copy.table.pausedUntil > queue.copy.table.time
      const given = queue.copy.table.asTaken(job)
      // A replacement can change the name after the offer.
      const isKnown = this.#names?.some((name) => name === given?.options?.name) ?? true
      const givesWay = !given || (isReplaced && !awaitsRerun(job, given))
      if (!receiver || !value || givesWay || isCancelled || isPaused || !isOwned || !isKnown) {
        // Each value may be deleted before it is read. The job must not starve the others then.
        if (isReplaced && !(given && value)) queue.copy.order.onStart(job, this.#names)
        this.#release(number, runId)
      } else receiver.onTaken(this.#begin(job, given, token, value))
    }
  }

  #release(number: number, runId: string): void {
    const releasing = this.queue.writes.send(['release', number, runId, null])
    const end = (): void => {
      this.#returning.delete(releasing)
      this.request()
    }
    this.#returning.add(releasing)
    releasing.then(end, end)
  }

  async #fetchValues(jobs: readonly Taken[], runId: string): Promise<(Buffer | undefined)[]> {
    const contents = await this.queue.fetchContents(jobs, false).catch(async (error: unknown) => {
      if (codeOf(error) !== 'BAD_DATA') throw error
      return Promise.all(jobs.map((job) => this.#fetchOrBury(job, runId)))
    })
    return contents.map((one) => one?.value)
  }

  /** A job without its value would stop the queue. */
  async #fetchOrBury(job: Taken, runId: string): Promise<{ readonly value: Buffer } | undefined> {
    try {
      return (await this.queue.fetchContents([job], false))[0]
    } catch (error) {
      if (codeOf(error) !== 'BAD_DATA') throw error
      const note = failureNote(error)
      return void (await this.queue.writes.send(['bury', bytesOf(note), job.number, runId], note))
    }
  }

  /** The receivers get jobs in rotation. */
  #nextReceiver(): Receiver | undefined {
    for (const receiver of this.#receivers) {
      if (receiver.capacity <= 0) continue
      if (this.#receivers.size > 1 && this.#receivers.delete(receiver))
        this.#receivers.add(receiver)
      return receiver
    }
    return undefined
  }

  #begin(job: Job, taken: Taken, token: number, value: Buffer): Attempt {
    const attempt = new Attempt(this, job, taken, token, value)
    const endUse = this.#users.add()
    const endJob = this.session.jobs.begin({
      name: `the item ${attempt.path}`,
      onClose: this.onClose,
    })
    this.#attempts.set(attempt, () => {
      endJob()
      endUse()
    })
    return attempt
  }

  #checkAttempts(table: JobTable): void {
    const { interruptions } = table
    if (this.#checked?.table === table && this.#checked.interruptions === interruptions) return
    this.#checked = { table, interruptions }
    for (const attempt of this.#attempts.copyKeys()) {
      const run = table.jobs.get(attempt.job.number)?.run
      if (run?.id !== attempt.run.id) attempt.lose(true)
      else if (run.isCancelled) attempt.onCancelled()
    }
  }

  /** Somebody may have deleted the queue's znodes. */
  #checkOwner(): void {
    if (this.#owner === undefined || !isGone(this.queue.log, this.#owner)) return
    forgetOwner(this.session, this.queue.path, this.#owner)
    this.#owner = undefined
    for (const attempt of this.#attempts.copyKeys()) attempt.lose(true)
  }

  #review(table: JobTable): void {
    const { queue, session } = this
    if (!session.alive) return
    this.#reviewedAt = session.clock.mono()
    this.#checkOwner()
    if (this.#receivers.size > 0) this.#sweep.check(table)
    const held = new Set(
      Array.from(this.#attempts.keys(), ({ job, run }) => `${job.number} ${run.id}`),
    )
    // A second release of the same run would delay the next take by a round trip.
    for (const { number, run } of this.#returning.size > 0 ? [] : table.running) {
      const isStray = run!.owner === this.#owner && !held.has(`${number} ${run!.id}`)
      if (isStray && run!.id !== this.#write?.batchId) this.#release(number, run!.id)
    }
    const isIdle = !this.#isTaking && table.running.size + this.#attempts.size === 0
    if (this.#owner === undefined || !isIdle || this.#reviewedAt - this.#tookAt < IDLE_MS) return
    deleteOwner(session, queue, this.#owner)
    this.#owner = undefined
  }

  readonly #onAliveChange = (): void => {
    const { alive, endReason } = this.session
    if (alive) {
      this.#reviewedAt = -Infinity
      return this.onUpdate()
    }
    for (const attempt of this.#attempts.copyKeys()) attempt.lose(false)
    if (endReason === undefined) return
    this.#fail(endReason)
    this.#users.end()
  }

  /**
   * An orderly end is no crash, except at a worker's memory limit. The jobs keep their owner until
   * the session ends, because their functions may still run.
   */
  readonly onClose = (): void => {
    const { writes, log } = this.queue
    // A result that is refused now gets no second try, so its job is also completed without it.
    for (const attempt of this.#attempts.keys()) {
      if (!attempt.hasResult) continue
      attempt.hasResult = false
      if (attempt.withNote) void handled(writes.sendWith([], ...attempt.withNote()))
      void handled(writes.sendWith(useReserve(log), attempt.completion(undefined)[0]))
    }
    if (this.#owner !== undefined && supervision()?.blamesJobs !== true) {
      if (this.#isConsumer && (this.#isTaking || this.#attempts.size > 0)) this.#tell('excuse')
      forgetOwner(this.session, this.queue.path, this.#owner)
    }
    this.#owner = undefined
  }

  #tell(kind: 'leave' | 'excuse'): void {
    void this.queue.writes.send([kind, this.#owner!])
    this.queue.writes.sendAll()
  }
}

/**
 * True if the job has waited again because of a replacement. It does not give way to another one,
 * because they may never stop arriving.
 */
function awaitsRerun({ history }: Job, { failures, crashes }: Taken): boolean {
  return history === 'repeat' && failures + crashes === 0
}
