/**
 * The record in which a job moves between queues, with its whole history. Its times are by the wall
 * clock, so it means the same in any log, whenever its batch is written.
 */
import type { LogTable } from '../../log/log-table.js'
import { Job } from './job.js'
import type { JobOptions } from './job.js'

/** The fields are those of `Job`. A missing one has its default. */
export interface PortableJob {
  readonly id?: string | undefined
  readonly key?: string | undefined
  readonly priority: number
  readonly state?: 'dead' | 'completed' | undefined
  readonly createdAt: number
  readonly queuedAt: number
  readonly turn: number
  /** Without it, the job is due, even if the clock of its new queue is behind. */
  readonly dueAt?: number | undefined
  readonly changedAt?: number | undefined
  readonly failures?: number | undefined
  readonly crashes?: number | undefined
  readonly crash?: Job['crash']
  readonly retryDelayMs?: number | undefined
  readonly history?: Job['history'] | undefined
  readonly isAwaited?: boolean | undefined
  readonly options?: JobOptions | undefined
}

/** Its value and then its note are the next bytes of the batch's segment. */
export interface AdoptedJob extends PortableJob {
  readonly valueBytes: number
  readonly noteBytes?: number | undefined
}

export interface Adoption {
  /** The jobs of a key, and the ended jobs, are in their order. */
  readonly jobs: readonly AdoptedJob[]
  /** The end of a pause; `null` if it lasts until `resume`. */
  readonly pausedUntil?: number | null | undefined
}

/** Returns the job without its version, its value and its note. */
export function adopt(portable: PortableJob, number: number, { time, shiftMs }: LogTable): Job {
  const { id, key, priority, createdAt, state, dueAt, changedAt = 0 } = portable
  const job = new Job(number, id, key, priority, createdAt)
  const queuedAt = portable.queuedAt + shiftMs
  job.queuedAt = dueAt === undefined ? Math.min(queuedAt, time) : queuedAt
  job.turn = portable.turn
  if (state !== undefined) job.dueAt = Math.min(changedAt + shiftMs, time)
  else job.dueAt = dueAt === undefined ? job.queuedAt : dueAt + shiftMs
  job.state = state ?? 'waiting'
  job.changedAt = changedAt
  job.failures = portable.failures ?? 0
  job.crashes = portable.crashes ?? 0
  job.crash = portable.crash
  job.retryDelayMs = portable.retryDelayMs ?? 0
  job.history = portable.history ?? 'new'
  job.isAwaited = portable.isAwaited ?? false
  job.options = portable.options
  return job
}

/** A running job becomes a waiting one, and that counts as no crash. */
export function portableOf(job: Job, { time, shiftMs }: LogTable): PortableJob {
  const { id, key, priority, createdAt, turn, state, history, options } = job
  const needsDueAt = state === 'waiting' && (job.dueAt > time || history === 'repeat')
  return {
    id,
    key,
    priority,
    state: state === 'dead' || state === 'completed' ? state : undefined,
    createdAt,
    queuedAt: job.queuedAt - shiftMs,
    turn,
    dueAt: needsDueAt ? job.dueAt - shiftMs : undefined,
    changedAt: job.changedAt || undefined,
    failures: job.failures || undefined,
    crashes: job.crashes || undefined,
    crash: job.crash,
    retryDelayMs: job.retryDelayMs || undefined,
    history: history === 'new' ? undefined : history,
    isAwaited: job.isAwaited || undefined,
    options,
  }
}
