/**
 * Holds the jobs of a queue with their indexes and segments, and writes and loads them as the rows
 * of a checkpoint. job-rules.ts has the rules that change them.
 */
import { assert } from '../../../core/base/assert.js'
import type { LogTable, TableSnapshot } from '../../log/log-table.js'
import type { RowFields } from '../../log/log-znodes.js'
import { Chains } from './chains.js'
import { VERSION } from './commands.js'
import { Segment, Slice, fieldsOf, jobOf } from './job.js'
import type { Job, JobFields } from './job.js'

/** The approximate bytes of a job in a checkpoint, without its id, key and name. */
const ROW_BYTES = 100

/** The rows of a checkpoint. The segments come before the jobs that use them. */
export type Row =
  | JobFields
  | readonly [kind: 'segment', name: string, bytes: number, writtenAt: number, chunkBytes?: number]
  | readonly [kind: 'paused', until: number | null]

/** The fields of a checkpoint's head. */
export interface Head {
  readonly version: number
  readonly lastNumber: number
}

/** Learns of the changes. It must not change a stored field. */
export interface TableListener {
  /** Called after each change of a job, also if it has become the first of its key, or is gone. */
  onChange(job: Job): void
  /** Called when the success or the failure of an attempt is stored. The job may be gone. */
  onOutcome?(job: Job, isSuccess: boolean): void
  onUnused(segment: Segment): void
}

export class JobRecords implements LogTable {
  time = 0
  shiftMs = 0
  bytes = 0
  /**
   * By number. Unfinished jobs are in the order of their numbers, and others in that of their end.
   */
  readonly jobs: Map<number, Job> = new Map()
  readonly running: Set<Job> = new Set()
  /** These two have the oldest first. */
  readonly dead: Set<Job> = new Set()
  readonly completed: Set<Job> = new Set()
  /** The completed jobs that are hidden, the oldest first. */
  readonly awaited: Set<Job> = new Set()
  completedBytes = 0
  readonly segments: Map<string, Segment> = new Map()
  /** The end of the pause; `Infinity` if it lasts until `resume`, and 0 without one. */
  pausedUntil = 0
  /** The counter for the numbers and turns of jobs. */
  lastNumber = 0
  listener: TableListener | undefined
  /** The waiting and running jobs that have an id. */
  protected readonly byId: Map<string, Job> = new Map()
  protected readonly endedById: Chains = new Chains()
  readonly #byKey = new Chains()
  /** While a snapshot is open: the former fields of the jobs that have changed since. */
  #saved: Map<Job, JobFields> | undefined

  /** A pause is a row, so that it keeps the checkpoint of an empty queue. */
  get rows(): { readonly size: number } {
    return { size: this.jobs.size + Number(this.pausedUntil > 0) }
  }

  has(job: Job): boolean {
    return this.jobs.get(job.number) === job
  }

  /** Returns the unfinished job with that id, or else the one that has ended last. */
  find(id: string): Job | undefined {
    return this.byId.get(id) ?? this.endedById.lastOf(id)
  }

  snapshot(): TableSnapshot {
    const saved = (this.#saved = new Map())
    const others: Row[] = this.pausedUntil > 0 ? [['paused', this.pausedUntil]] : []
    const [segments, jobs] = [Array.from(this.segments.values()), Array.from(this.jobs.values())]
    function* rows(): Generator<RowFields> {
      yield* others
      for (const { name, bytes, writtenAt, chunkBytes } of segments)
        yield chunkBytes
          ? ['segment', name, bytes, writtenAt, chunkBytes]
          : ['segment', name, bytes, writtenAt]
      for (const job of jobs) yield saved.get(job) ?? fieldsOf(job)
    }
    const head: Head = { version: VERSION, lastNumber: this.lastNumber }
    return { rows: rows(), head, close: () => (this.#saved = undefined) }
  }

  /** Adds a row of a checkpoint. Throws if it has another format. */
  load(row: Row): void {
    const kind = row[0]
    if (kind === 'segment') this.segments.set(row[1], new Segment(row[1], row[2], row[3], row[4]))
    else if (kind === 'paused') this.pausedUntil = row[1] ?? Infinity
    else if (typeof kind === 'number') this.add(jobOf(row, this.segments))
    else throw new TypeError(`no row is of the kind ${JSON.stringify(kind)}`)
  }

  /** Call this before a stored field of a job is changed, and `changed` afterwards. */
  protected beforeChange(job: Job): void {
    if (this.#saved?.has(job) === false) this.#saved.set(job, fieldsOf(job))
  }

  protected changed(job: Job): void {
    if (job.state === 'running') this.running.add(job)
    else if (job.state === 'waiting' && job.history !== 'new') this.running.delete(job)
    this.listener?.onChange(job)
  }

  protected add(job: Job): void {
    if (job.value !== undefined) job.value.segment.usedBytes += job.value.bytes
    if (job.note instanceof Slice) job.note.segment.usedBytes += job.note.bytes
    this.bytes += rowBytesOf(job) + textBytesOf(job.note)
    this.#link(job)
  }

  /** Removes the job, and frees its value and its note. */
  protected delete(job: Job): void {
    this.beforeChange(job)
    this.#unlink(job)
    this.bytes -= rowBytesOf(job)
    this.setSlice(job, 'value', undefined)
    this.setSlice(job, 'note', undefined)
  }

  /** Makes an unfinished job dead or completed. Its id and its key become free. */
  protected end(job: Job, state: 'dead' | 'completed'): void {
    this.#unlink(job)
    job.state = state
    job.run = undefined
    job.dueAt = this.time
    this.#link(job)
  }

  protected setOptions(job: Job, options: Job['options']): void {
    this.bytes -= rowBytesOf(job)
    job.options = options
    this.bytes += rowBytesOf(job)
  }

  protected setSlice<Field extends 'value' | 'note'>(
    job: Job,
    field: Field,
    slice: Job[Field],
  ): void {
    const old = job[field]
    job[field] = slice
    this.bytes += textBytesOf(slice) - textBytesOf(old)
    if (slice instanceof Slice) slice.segment.usedBytes += slice.bytes
    if (!(old instanceof Slice)) return
    old.segment.usedBytes -= old.bytes
    this.dropIfUnused(old.segment)
  }

  protected dropIfUnused(segment: Segment): void {
    assert(segment.usedBytes >= 0, 'a slice must be freed only once')
    if (segment.usedBytes === 0 && this.segments.delete(segment.name))
      this.listener?.onUnused(segment)
  }

  #link(job: Job): void {
    this.jobs.set(job.number, job)
    if (job.state === 'dead' || job.state === 'completed') {
      this[job.state].add(job)
      if (!isHidden(job)) this.endedById.append(job.id, job)
      else this.awaited.add(job)
      if (job.state === 'completed') this.completedBytes += storedBytesOf(job)
    } else {
      if (job.id !== undefined && job.run?.isCancelled !== true) this.byId.set(job.id, job)
      this.#byKey.append(job.key, job)
    }
    this.changed(job)
  }

  #unlink(job: Job): void {
    const { state, next } = job
    this.jobs.delete(job.number)
    if (state === 'dead' || state === 'completed') {
      this[state].delete(job)
      if (!isHidden(job)) this.endedById.remove(job.id, job)
      else this.awaited.delete(job)
      if (state === 'completed') this.completedBytes -= storedBytesOf(job)
      return this.listener?.onChange(job)
    }
    this.running.delete(job)
    // The id of a cancelled run may belong to a later job.
    if (job.id !== undefined && job.run?.isCancelled !== true) this.byId.delete(job.id)
    this.#byKey.remove(job.key, job)
    this.listener?.onChange(job)
    if (next !== undefined) this.listener?.onChange(next)
  }
}

/**
 * True if the job is kept only for the calls that have waited for it, which know its number. By its
 * id, a later call could take its result for that of a later job.
 */
export function isHidden(job: Job): boolean {
  return job.state === 'completed' && job.isAwaited
}

function rowBytesOf({ id, key, options }: Job): number {
  return ROW_BYTES + (id?.length ?? 0) + (key?.length ?? 0) + (options?.name?.length ?? 0)
}

function textBytesOf(note: Job['note']): number {
  return typeof note === 'string' ? note.length : 0
}

function storedBytesOf(job: Job): number {
  const { value, note } = job
  return (
    rowBytesOf(job) + (value?.bytes ?? 0) + (note instanceof Slice ? note.bytes : textBytesOf(note))
  )
}
