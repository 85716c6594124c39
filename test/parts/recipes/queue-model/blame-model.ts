/**
 * The rules of blame: which crash may make a dead letter, which jobs may run beside a final
 * attempt, and how long it may keep others waiting. blame-property.ts reports the runs and the
 * crashes.
 */

/** The documented limits of a final attempt, and their growth with each further crash. */
const HOLD_MS = 2000
const PATIENCE_MS = 10_000
const GROWTH = 4
/** The time for a few round trips of a distant client, and for an election. */
const LAG_MS = 3000

export interface QueuePlan {
  readonly path: string
  readonly concurrency: number
  readonly deaths: number
  readonly coordinateFinalAttempts: boolean
}

export interface Job {
  readonly id: string
  readonly queue: QueuePlan
  readonly durationMs: number
  /** What a poison job kills at the end of its duration. */
  readonly kills?: 'its process' | 'all processes'
  /** The job does not end before this one has. */
  readonly child?: Job
  putAt?: number
  lastRun?: Run
  end?: 'done' | 'dead'
}

/** One `consume` call in one session. */
export interface Worker {
  readonly process: number
  readonly queue: QueuePlan
  /** When one of its jobs has last started or ended. */
  changedAt: number
}

export interface Run {
  readonly job: Job
  readonly worker: Worker
  /** The number of the job's crashes before this run. */
  readonly crashes: number
  readonly isHeld: () => boolean
  /** Set at a crash: the other runs that could have caused it. */
  suspects?: readonly Run[]
}

export class BlameModel {
  readonly runs: Set<Run> = new Set()
  readonly workers: Set<Worker> = new Set()
  readonly #hasSharedTurns: boolean
  #crashedAt = 0

  /** @param hasSharedTurns False if the processes cannot tell each other of final attempts. */
  constructor(hasSharedTurns: boolean) {
    this.#hasSharedTurns = hasSharedTurns
  }

  onCrash(processes: readonly number[], now: number): void {
    const held = [...this.runs].filter((run) => run.isHeld())
    this.#crashedAt = now
    for (const run of held)
      if (processes.includes(run.worker.process))
        run.suspects = held.filter((other) => other !== run && this.#excuses(other, run))
    for (const run of this.runs) if (processes.includes(run.worker.process)) this.runs.delete(run)
    for (const one of this.workers) if (processes.includes(one.process)) this.workers.delete(one)
  }

  /** True if a crash during both runs must not make a dead letter of `run`. */
  #excuses(other: Run, run: Run): boolean {
    const isNear = other.worker.process === run.worker.process
    // With `deaths: 1`, a first attempt knows only the jobs of its own worker.
    if (excessOf(run) < 0) return other.worker === run.worker
    const isCoordinated =
      this.#hasSharedTurns && [run, other].every(({ job }) => job.queue.coordinateFinalAttempts)
    return other.worker === run.worker || (excessOf(other) >= 0 && (isNear || isCoordinated))
  }

  /** Returns a violation if the run must not start beside the other runs of its worker. */
  checkStart(run: Run): string | undefined {
    if (run.worker.queue.coordinateFinalAttempts) return undefined
    const rival = [...this.runs].find(
      (other) => other.worker === run.worker && [run, other].some((one) => excessOf(one) >= 0),
    )
    return rival && `overlap: ${run.job.id} starts beside ${rival.job.id}, in a final attempt`
  }

  /** Returns a violation if the job must not have become a dead letter after so many crashes. */
  checkBurial({ id, queue, lastRun }: Job, crashes: number): string | undefined {
    if (crashes < queue.deaths) return `blame: ${id} is dead after only ${crashes} crashes`
    // A crash can also come between the lock and the start of a job.
    const [suspect] = (lastRun?.crashes === crashes - 1 && lastRun.suspects) || []
    return suspect && `blame: ${id} is dead, but ${suspect.job.id} also ran at its last crash`
  }

  /** Returns a violation if a worker has left a new job waiting although it has capacity. */
  checkWaiting(jobs: readonly Job[], now: number): string | undefined {
    for (const worker of this.workers) {
      const runs = [...this.runs].filter((run) => run.worker === worker)
      const own = jobs.filter(({ queue }) => queue === worker.queue)
      const job = own.find(({ putAt = 0, lastRun }) => putAt > this.#crashedAt && !lastRun)
      if (job === undefined || runs.length >= worker.queue.concurrency) continue
      const waitedMs = now - Math.max(job.putAt!, worker.changedAt)
      if (waitedMs > LAG_MS + waitMsMax(worker.queue, runs, own))
        return `waiting: ${job.id} has waited for ${Math.round(waitedMs)} ms beside [${runs.map((run) => run.job.id).join()}]`
    }
    return undefined
  }
}

/** At least 0 for a final attempt. */
function excessOf({ crashes, job }: Run): number {
  return crashes - Math.max(job.queue.deaths - 1, 1)
}

/** How long a worker with these runs may start none of its queue's jobs. */
function waitMsMax(queue: QueuePlan, runs: readonly Run[], jobs: readonly Job[]): number {
  const due = jobs.flatMap(({ lastRun, end }) =>
    !end && lastRun && !runs.includes(lastRun) ? [excessOf(lastRun) + 1] : [],
  )
  // A final attempt waits for its turn, or for the running jobs, or else runs alone itself.
  const excesses = [...due, ...runs.map(excessOf)]
  if (!queue.coordinateFinalAttempts && excesses.some((excess) => excess >= 0)) return Infinity
  if (runs.length === 0) return due.some((excess) => excess >= 0) ? HOLD_MS : 0
  return Math.max(
    ...due.map((excess) => (excess < 0 ? 0 : PATIENCE_MS * GROWTH ** excess)),
    ...runs.map((run) => (excessOf(run) < 0 ? 0 : HOLD_MS * GROWTH ** excessOf(run))),
  )
}
