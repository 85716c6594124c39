/** The record of one job, and its form in a checkpoint. */
import type { Carrier } from '../../../app/api/job-channels.js'

/** A waiting job whose `dueAt` is in the future counts as delayed. */
export type JobState = 'waiting' | 'running' | 'dead' | 'completed'

/**
 * A znode with the values, results and errors of one batch. It is named by the batch's id. A large
 * one is split into chunks (../../log/chunks.ts), and is named by the id of their upload.
 */
export class Segment {
  readonly name: string
  readonly bytes: number
  readonly writtenAt: number
  /** 0 unless it is split. */
  readonly chunkBytes: number
  /** The bytes of the slices that jobs refer to. At 0, the znode can be deleted. */
  usedBytes = 0

  constructor(name: string, bytes: number, writtenAt: number, chunkBytes = 0) {
    this.name = name
    this.bytes = bytes
    this.writtenAt = writtenAt
    this.chunkBytes = chunkBytes
  }
}

/** A part of a segment. It is never empty. */
export class Slice {
  readonly segment: Segment
  readonly start: number
  readonly bytes: number

  constructor(segment: Segment, start: number, bytes: number) {
    this.segment = segment
    this.start = start
    this.bytes = bytes
  }
}

/** The options of `put` that no stored rule depends on. */
export interface JobOptions {
  readonly name?: string | undefined
  readonly attempts?: number | undefined
  readonly retryDelay?: number | undefined
  readonly maxRetryDelay?: number | undefined
  readonly carrier?: Carrier | undefined
}

/** One attempt. It is immutable, so the jobs of one `take` share it. */
export interface Run {
  /** The id of the batch that has taken the job. */
  readonly id: string
  readonly owner: string
  /** By the leader's wall clock. */
  readonly startedAt: number
  /** The job has got another value meanwhile, so this attempt does not end it. */
  readonly isReplaced?: true
  /** The job is gone for its callers. Its record only holds up its key until the attempt ends. */
  readonly isCancelled?: true
  /** The owner is ending in an orderly way, so its end is no crash. */
  readonly isExcused?: true
  /** The process has lost the job, and has lived on. */
  readonly hasSurvived?: true
  /** The encoded value of `item.progress`. */
  readonly progress?: string
}

/** What a run gets of its job. A replacement changes all of it but the number. */
export type Taken = Readonly<
  Pick<Job, 'number' | 'version' | 'value' | 'note' | 'options' | 'failures' | 'crashes'>
>

/** A job's last crash. */
export interface Crash {
  /** That of the interrupted run. */
  readonly startedAt: number
  /** The number of all the job's crashes that were only expiries of a process that lived on. */
  readonly survivals: number
  /**
   * How far workers have judged it (../working/crashes.ts). `alone` is like `new`, but no other job
   * can have been the cause. Only jobs that were converted from znodes have it.
   */
  readonly stage: 'new' | 'alone' | 'open' | 'closed'
}

/** The fields of a job that most jobs leave at their defaults. */
class Extras {
  options: JobOptions | undefined
  failures = 0
  crashes = 0
  crash: Crash | undefined
  retryDelayMs = 0
  isAwaited = false
  previous: Job | undefined
  next: Job | undefined
  restMs = 0
}

const NO_EXTRAS = new Extras()

/**
 * Times are on the scale of `LogTable.time`, unless they are said to be by the wall clock.
 *
 * Each process has a record for each job, so it is kept small. Most jobs share their `Extras`, and
 * times are stored as small integers, for which V8 needs no object.
 */
export class Job {
  /** Numbers start again in an empty queue, so a command names a job's run or version too. */
  readonly number: number
  readonly id: string | undefined
  readonly key: string | undefined
  readonly priority: number
  /** By the leader's wall clock. */
  readonly createdAt: number
  state: JobState = 'waiting'
  /** The id of the last batch that has put, replaced or ended the job, or counted a failure. */
  version = ''
  turn = 0
  value: Slice | undefined
  /** The JSON of its last error, or of its result. A short result is in the record itself. */
  note: Slice | string | undefined
  run: Run | undefined
  /** `repeat`: the job waits again after a failure, a crash or a replacement during its run. */
  history: 'new' | 'started' | 'repeat' = 'new'
  /** These two, and `restMs`, belong to the process's `JobOrder`. */
  set: { add(job: Job): void; delete(job: Job): void } | undefined
  slot = -1
  #queuedAfterMs = 0
  #dueAfterMs = 0
  #changedAfterMs: number | undefined
  #extras = NO_EXTRAS

  constructor(
    number: number,
    id: string | undefined,
    key: string | undefined,
    priority: number,
    createdAt: number,
  ) {
    this.number = number
    this.id = id
    this.key = key
    this.priority = priority
    this.createdAt = createdAt
  }

  /** The job's place among those of its priority is `queuedAt`, and then `turn`. */
  get queuedAt(): number {
    return this.createdAt + this.#queuedAfterMs
  }

  set queuedAt(time: number) {
    this.#queuedAfterMs = small(time - this.createdAt)
  }

  /** When the job may start. For a dead or completed job: when it has ended. */
  get dueAt(): number {
    return this.createdAt + this.#dueAfterMs
  }

  set dueAt(time: number) {
    this.#dueAfterMs = small(time - this.createdAt)
  }

  /** The time of the last failure or replacement, or of the end, by the leader's clock; or 0. */
  get changedAt(): number {
    return this.#changedAfterMs === undefined ? 0 : this.createdAt + this.#changedAfterMs
  }

  set changedAt(time: number) {
    this.#changedAfterMs = time === 0 ? undefined : small(time - this.createdAt)
  }

  get options(): JobOptions | undefined {
    return this.#extras.options
  }

  set options(value: JobOptions | undefined) {
    if (value !== this.#extras.options) (this.#extras = own(this.#extras)).options = value
  }

  get failures(): number {
    return this.#extras.failures
  }

  set failures(value: number) {
    if (value !== this.#extras.failures) (this.#extras = own(this.#extras)).failures = value
  }

  get crashes(): number {
    return this.#extras.crashes
  }

  set crashes(value: number) {
    if (value !== this.#extras.crashes) (this.#extras = own(this.#extras)).crashes = value
  }

  get crash(): Crash | undefined {
    return this.#extras.crash
  }

  set crash(value: Crash | undefined) {
    if (value !== this.#extras.crash) (this.#extras = own(this.#extras)).crash = value
  }

  /** The worker's `retryDelay` if that has decided `dueAt`, and otherwise 0. */
  get retryDelayMs(): number {
    return this.#extras.retryDelayMs
  }

  set retryDelayMs(value: number) {
    if (value !== this.#extras.retryDelayMs) (this.#extras = own(this.#extras)).retryDelayMs = value
  }

  /** True if a call has waited for the result. A completed job is then kept only for such calls. */
  get isAwaited(): boolean {
    return this.#extras.isAwaited
  }

  set isAwaited(value: boolean) {
    if (value !== this.#extras.isAwaited) (this.#extras = own(this.#extras)).isAwaited = value
  }

  /** The neighbours among the jobs of its key or, once it has ended, among those of its id. */
  get previous(): Job | undefined {
    return this.#extras.previous
  }

  set previous(value: Job | undefined) {
    if (value !== this.#extras.previous) (this.#extras = own(this.#extras)).previous = value
  }

  get next(): Job | undefined {
    return this.#extras.next
  }

  set next(value: Job | undefined) {
    if (value !== this.#extras.next) (this.#extras = own(this.#extras)).next = value
  }

  get restMs(): number {
    return this.#extras.restMs
  }

  set restMs(value: number) {
    if (value !== this.#extras.restMs) (this.#extras = own(this.#extras)).restMs = value
  }
}

function own(extras: Extras): Extras {
  return extras === NO_EXTRAS ? new Extras() : extras
}

/** V8 would store the difference of two large numbers as an object, even if it is small. */
function small(ms: number): number {
  return (ms | 0) === ms ? ms | 0 : ms
}

type SliceFields = readonly [segment: string, start: number, bytes: number] | null

/** The fields of a job that a plain `put` leaves at their defaults. */
const RARE_FIELDS = [
  'state',
  'options',
  'run',
  'failures',
  'crashes',
  'crash',
  'changedAt',
  'retryDelayMs',
  'history',
  'isAwaited',
] as const

type RareFields = Partial<Pick<Job, (typeof RARE_FIELDS)[number]>>

/** One job in a checkpoint. Its times count from `createdAt`, which makes them short. */
export type JobFields = readonly [
  number: number,
  id: string | null,
  key: string | null,
  priority: number,
  createdAt: number,
  version: string,
  queuedAt: number,
  turn: number,
  dueAt: number,
  value: SliceFields,
  note: SliceFields | string,
  rare?: RareFields,
]

const DEFAULTS = new Job(0, undefined, undefined, 0, 0)

export function fieldsOf(job: Job): JobFields {
  const { createdAt } = job
  const fields: JobFields = [
    job.number,
    job.id ?? null,
    job.key ?? null,
    job.priority,
    createdAt,
    job.version,
    job.queuedAt - createdAt,
    job.turn,
    job.dueAt - createdAt,
    sliceFieldsOf(job.value),
    typeof job.note === 'string' ? job.note : sliceFieldsOf(job.note),
  ]
  // Only these can differ from their defaults before a job's first start.
  if (job.history === 'new' && !job.options && job.changedAt === 0 && !job.isAwaited) return fields
  const rare: Record<string, unknown> = {}
  for (const name of RARE_FIELDS) if (job[name] !== DEFAULTS[name]) rare[name] = job[name]
  return [...fields, rare] as unknown as JobFields
}

/** @throws TypeError if a segment is unknown. */
export function jobOf(fields: JobFields, segments: ReadonlyMap<string, Segment>): Job {
  const createdAt = fields[4]
  const job = new Job(
    fields[0],
    fields[1] ?? undefined,
    fields[2] ?? undefined,
    fields[3],
    createdAt,
  )
  job.queuedAt = createdAt + fields[6]
  job.turn = fields[7]
  job.dueAt = createdAt + fields[8]
  job.value = sliceOf(fields[9], segments)
  job.note = typeof fields[10] === 'string' ? fields[10] : sliceOf(fields[10], segments)
  // Most jobs can share the string of their segment.
  job.version = job.value?.segment.name === fields[5] ? job.value.segment.name : fields[5]
  return fields[11] === undefined ? job : Object.assign(job, fields[11])
}

function sliceFieldsOf(slice: Slice | undefined): SliceFields {
  return slice === undefined ? null : [slice.segment.name, slice.start, slice.bytes]
}

function sliceOf(fields: SliceFields, segments: ReadonlyMap<string, Segment>): Slice | undefined {
  if (fields === null) return undefined
  const segment = segments.get(fields[0])
  if (segment === undefined) throw new TypeError(`the segment ${fields[0]} is unknown`)
  return new Slice(segment, fields[1], fields[2])
}
