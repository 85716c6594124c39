/**
 * The rules of commands.ts. They keep ids unique, keys in order, and a job with one owner. Which
 * job to offer, and every backoff, is decided by a worker.
 */
import { adopt } from './adoption.js'
import type { Adoption } from './adoption.js'
import type { BackOff, Complete, Fail, Put, PutAll, Replace, Result } from './commands.js'
import type { Take, Target, Trim } from './commands.js'
import { JobRecords } from './job-records.js'
import { Job, Slice } from './job.js'
import type { Crash, Run, Segment, Taken } from './job.js'

export class JobRules extends JobRecords {
  /** Grows when a run is ended or cancelled by somebody else than its owner. It is not stored. */
  interruptions = 0
  /** These describe the batch that is being applied. */
  protected batchId = ''
  protected wall = 0
  protected batchSegment: Segment | undefined
  protected segmentOffset = 0
  /** Each job as it was before the first replacement during its run. It is not stored. */
  readonly #taken = new WeakMap<Job, Taken>()

  /** Returns a running job as it was taken; `undefined` if a reload has skipped that state. */
  asTaken(job: Job): Taken | undefined {
    return job.run?.isReplaced ? this.#taken.get(job) : job
  }

  /** Returns the next bytes of the batch's segment. */
  protected nextSlice(bytes: number): Slice | undefined {
    if (bytes === 0) return undefined
    const start = this.segmentOffset
    this.segmentOffset += bytes
    if (!(bytes > 0 && this.segmentOffset <= (this.batchSegment?.bytes ?? 0)))
      throw new TypeError('a command has bytes that its segment lacks')
    return new Slice(this.batchSegment!, start, bytes)
  }

  protected inRun(number: number, run: string): Job | undefined {
    const job = this.jobs.get(number)
    return job?.run?.id === run ? job : undefined
  }

  protected inVersion(number: number, version: string): Job | undefined {
    const job = this.jobs.get(number)
    return job?.version === version ? job : undefined
  }

  protected target(target: Target): Job | undefined {
    return typeof target === 'string' ? this.byId.get(target) : this.inVersion(...target)
  }

  get #unfinished(): number {
    return this.jobs.size - this.dead.size - this.completed.size
  }

  protected put(command: Put, value: Slice | undefined): number | 'full' {
    const [, , id, key, priority, delayMs, options, maxLength] = command
    if (id !== null && this.byId.has(id)) return 0
    if (maxLength && this.#unfinished >= maxLength) return 'full'
    const job = new Job(++this.lastNumber, id ?? undefined, key ?? undefined, priority, this.wall)
    job.version = this.batchId
    job.queuedAt = job.dueAt = this.time + delayMs
    job.turn = job.number
    job.value = value
    job.options = options ?? undefined
    this.add(job)
    return job.number
  }

  protected putAll([, , puts, maxLength]: PutAll): number | 'full' {
    const values = puts.map((put) => this.nextSlice(put[1]))
    if (maxLength !== null) {
      const added = puts.filter(([, , id]) => id === null || !this.byId.has(id))
      const count = new Set(added.map((put) => put[2] ?? put)).size
      if (count > 0 && this.#unfinished + count > maxLength) return 'full'
    }
    return puts.filter((put, at) => this.put(put, values[at]) !== 0).length
  }

  protected adoptAll({ jobs, pausedUntil }: Adoption): true {
    if (pausedUntil !== undefined)
      this.pausedUntil = Math.max(this.pausedUntil, (pausedUntil ?? Infinity) + this.shiftMs)
    for (const one of jobs) {
      const { id, state, valueBytes } = one
      const isTaken = state === undefined && id !== undefined && this.byId.has(id)
      const job = adopt(isTaken ? { ...one, id: undefined } : one, ++this.lastNumber, this)
      job.version = this.batchId
      job.value = this.nextSlice(valueBytes)
      job.note = this.nextSlice(one.noteBytes ?? 0)
      this.add(job)
    }
    return true
  }

  protected replace(command: Replace, value: Slice | undefined): Result {
    const [, bytes, id, key, priority, delayMs, mustMatchPriority, options, maxLength] = command
    const job = this.byId.get(id)
    if (job === undefined)
      return this.put(['put', bytes, id, key, priority, delayMs ?? 0, options!, maxLength!], value)
    if ((key !== null && key !== job.key) || (mustMatchPriority && priority !== job.priority))
      return 'conflict'
    if (job.run !== undefined && job.run.isReplaced !== true) this.#taken.set(job, takenOf(job))
    this.beforeChange(job)
    this.setSlice(job, 'value', value)
    this.setSlice(job, 'note', undefined)
    job.version = this.batchId
    this.setOptions(job, options ?? undefined)
    job.changedAt = this.wall
    job.failures = job.crashes = job.retryDelayMs = 0
    job.crash = undefined
    if (job.run !== undefined) job.run = { ...job.run, isReplaced: true }
    // Only a job that awaits the delay of its `put` or `requeue` has no place yet.
    if (job.queuedAt <= this.time)
      job.dueAt = delayMs ? this.time + delayMs : Math.min(job.dueAt, this.time)
    else if (delayMs !== null || job.history !== 'new') this.#moveToEnd(job, delayMs ?? 0)
    this.changed(job)
    return job.number
  }

  protected take([, owner, count, offered]: Take): number[] {
    const taken: number[] = []
    if (this.pausedUntil > this.time) return taken
    const run: Run = { id: this.batchId, owner, startedAt: this.wall }
    for (let at = 0; at < offered.length; at += 2) {
      const last = Math.min(offered[at + 1]!, this.lastNumber)
      for (let number = offered[at]!; number <= last && taken.length < count; number++) {
        const job = this.jobs.get(number)
        if (job?.state !== 'waiting' || job.dueAt > this.time || job.previous !== undefined)
          continue
        this.beforeChange(job)
        job.state = 'running'
        job.run = run
        if (job.history === 'new') job.history = 'started'
        this.changed(job)
        taken.push(number)
      }
    }
    return taken
  }

  /**
   * Ends the run, and returns the job if the run's outcome applies to it. The caller must then call
   * `changed`, `end` or `delete`. A cancelled job is removed instead, and a replaced one waits.
   */
  #endRun(number: number, runId: string): Job | undefined {
    const job = this.inRun(number, runId)
    if (job === undefined) return undefined
    const { isCancelled, isReplaced } = job.run!
    if (isCancelled) {
      this.delete(job)
      return undefined
    }
    this.beforeChange(job)
    job.state = 'waiting'
    job.run = undefined
    if (!isReplaced) return job
    job.dueAt = Math.max(job.dueAt, this.time)
    job.history = 'repeat'
    this.changed(job)
    return undefined
  }

  protected complete(command: Complete, note: Job['note']): boolean | 'awaited' {
    const [, , number, run, version, , onlyIfAwaited] = command
    const late = this.inVersion(number, version)
    const isLate = late?.state === 'waiting'
    const needsNote = onlyIfAwaited && (isLate ? late : this.inRun(number, run))?.isAwaited
    if (needsNote && note === undefined) return 'awaited'
    const job = isLate ? late : this.#endRun(number, run)
    if (job === undefined) return false
    if (note === undefined || (onlyIfAwaited && !needsNote)) this.delete(job)
    else {
      this.#record(job, note)
      job.isAwaited = needsNote === true
      this.end(job, 'completed')
    }
    this.listener?.onOutcome?.(job, true)
    return true
  }

  /** The version stays, so that a late success still counts. */
  protected update(job: Job | undefined, value: Slice | undefined): boolean {
    if (job === undefined) return false
    this.beforeChange(job)
    if (!job.run!.isReplaced) this.setSlice(job, 'value', value)
    return true
  }

  protected markAwaited(job: Job | undefined): number {
    if (job === undefined) return 0
    this.beforeChange(job)
    job.isAwaited = true
    return job.number
  }

  protected fail(
    [, , number, run, backoffMs, retryDelayMs]: Fail,
    note: Slice | undefined,
  ): boolean {
    const job = this.#endRun(number, run)
    if (job === undefined) return false
    this.#record(job, note)
    job.failures += 1
    this.#backOff(job, backoffMs, retryDelayMs)
    this.listener?.onOutcome?.(job, false)
    return true
  }

  /** The version stays, so that a process that was only blocked can still complete the job. */
  protected expire(number: number, runId: string): boolean {
    const run = this.inRun(number, runId)?.run
    if (run === undefined) return false
    this.interruptions += 1
    const job = this.#endRun(number, runId)
    if (job === undefined) return false
    const survivals = (job.crash?.survivals ?? 0) + Number(run.hasSurvived === true)
    job.crashes += 1
    job.crash = { startedAt: run.startedAt, survivals, stage: 'new' }
    this.#backOff(job, 0, 0)
    return true
  }

  protected judge([, , number, run, backoffMs, isOpen]: BackOff, note: Slice | undefined): boolean {
    const job = this.#endRun(number, run)
    if (job === undefined) return false
    this.setSlice(job, 'note', note)
    this.#changeCrash(job, { stage: isOpen ? 'open' : 'closed' })
    this.#backOff(job, backoffMs, 0)
    return true
  }

  protected survive(number: number, run: string, version: string): boolean {
    if (this.changeRun(this.inRun(number, run), { hasSurvived: true })) return true
    const job = this.inVersion(number, version)
    if (job?.crash === undefined || job.crash.survivals === job.crashes) return false
    this.#changeCrash(job, { survivals: job.crash.survivals + 1 })
    return true
  }

  #changeCrash(job: Job, change: Partial<Crash>): void {
    this.beforeChange(job)
    job.crash &&= { ...job.crash, ...change }
  }

  protected bury(number: number, run: string, note: Slice | undefined): boolean {
    const job = this.#endRun(number, run)
    if (job === undefined) return false
    this.#record(job, note)
    job.failures += 1
    this.end(job, 'dead')
    this.listener?.onOutcome?.(job, false)
    return true
  }

  protected release(number: number, run: string, delayMs: number | null): boolean {
    const job = this.#endRun(number, run)
    if (job === undefined) return false
    if (delayMs !== null) this.#moveToEnd(job, delayMs)
    this.changed(job)
    return true
  }

  #record(job: Job, note: Job['note']): void {
    this.beforeChange(job)
    this.setSlice(job, 'note', note)
    job.version = this.batchId
    job.changedAt = this.wall
  }

  #backOff(job: Job, backoffMs: number, retryDelayMs: number): void {
    job.dueAt = this.time + backoffMs
    job.retryDelayMs = retryDelayMs
    job.history = 'repeat'
    this.changed(job)
  }

  #moveToEnd(job: Job, delayMs: number): void {
    job.queuedAt = job.dueAt = this.time + delayMs
    job.turn = ++this.lastNumber
    job.retryDelayMs = 0
    if (job.history === 'repeat') job.history = 'started'
  }

  /** A job that has awaited a delay goes to the end, and one that has awaited a retry stays. */
  #endDelay(job: Job, dueAt: number): void {
    if (job.queuedAt > this.time) this.#moveToEnd(job, 0)
    else job.dueAt = Math.min(job.dueAt, dueAt)
  }

  protected hasten(job: Job | undefined, byMs: number, retryDelayMs: number): boolean {
    if (job?.state !== 'waiting' || job.dueAt <= this.time) return false
    this.#changeCrash(job, { stage: 'closed' })
    this.#endDelay(job, Math.max(job.dueAt - byMs, this.time))
    job.retryDelayMs = retryDelayMs
    this.changed(job)
    return true
  }

  protected changeRun(job: Job | undefined, change: Partial<Run>): boolean {
    if (job?.run === undefined) return false
    this.beforeChange(job)
    job.run = { ...job.run, ...change }
    this.changed(job)
    return true
  }

  protected cancel(job: Job | undefined, evenIfRunning: boolean): boolean {
    if (job?.state === 'waiting') return this.remove(job)
    if (job?.run === undefined || job.run.isCancelled || !evenIfRunning) return false
    this.interruptions += 1
    this.byId.delete(job.id!)
    this.#removeResultsOf(job)
    return this.changeRun(job, { isCancelled: true })
  }

  protected purge(id: string): boolean {
    const exists = this.find(id) !== undefined
    this.cancel(this.byId.get(id), true)
    for (let job = this.find(id); job !== undefined; job = this.find(id)) this.delete(job)
    return exists
  }

  protected remove(job: Job): true {
    if (job.state === 'waiting') this.#removeResultsOf(job)
    this.delete(job)
    return true
  }

  /** Otherwise the id of a removed job would give the result of an earlier one. */
  #removeResultsOf({ id }: Job): void {
    for (let job = id === undefined ? id : this.endedById.lastOf(id); job !== undefined;) {
      const { previous } = job
      if (job.state === 'completed') this.delete(job)
      job = previous
    }
  }

  protected retry(job: Job | undefined): Result {
    if (job?.state !== 'dead') return false
    const { id = null, key = null, priority, options, value } = job
    if (this.put(['put', 0, id, key, priority, 0, options!], value) === 0) return 'conflict'
    this.delete(job)
    return true
  }

  protected trim(trim: Trim): number {
    const [, state, limit] = trim
    let count = 0
    for (const job of this[state]) {
      if (count === limit || !isExcess(this, job, trim, this.time)) break
      this.delete(job)
      count += 1
    }
    return count
  }

  protected move(
    job: Job | undefined,
    segment: string,
    start: number,
    slice: Slice | undefined,
  ): boolean {
    for (const field of ['value', 'note'] as const) {
      const old = job?.[field]
      if (!(old instanceof Slice) || old.segment.name !== segment) continue
      if (old.start !== start || old.bytes !== slice?.bytes) continue
      this.beforeChange(job!)
      this.setSlice(job!, field, slice)
      return true
    }
    return false
  }
}

function takenOf({ number, version, value, note, options, failures, crashes }: Job): Taken {
  return { number, version, value, note, options, failures, crashes }
}

/** True if the command removes that job, which must be the oldest in its state. */
export function isExcess(table: JobRecords, oldest: Job, trim: Trim, time: number): boolean {
  const [, state, , ageMsMin, ageMsMax, countMax, bytesMax] = trim
  const ageMs = time - oldest.dueAt
  if (ageMs < ageMsMin) return false
  return (
    ageMs > (ageMsMax ?? Infinity) ||
    table[state].size > (countMax ?? Infinity) ||
    table.completedBytes > (bytesMax ?? Infinity)
  )
}
