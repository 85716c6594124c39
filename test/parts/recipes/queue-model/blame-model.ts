/**
 * The rules of blame, as a program sees them. blame-property.ts reports the runs and the crashes.
 *
 * 1. No healthy job becomes a dead letter through a crash that another job has caused.
 * 2. No job waits for another job's attempt.
 * 3. A poison job causes few crashes, and is listed as delayed, with a reason, between them.
 * 4. From its second crash, a job leaves the workers alone for a time that grows.
 */

/** The documented shortest backoff, and its growth with each further crash. */
const BACKOFF_MS = 30_000
const GROWTH = 4
/** The time for an election, or for the round trips in which a distant client logs a crash. */
const LAG_MS = 4000
/** A poison job may cause this many crashes more than `deaths`, if other jobs can excuse it. */
const EXTRA_CRASHES_MAX = 5

export interface QueuePlan {
  readonly path: string
  readonly concurrency: number
  readonly deaths: number
}

export interface Job {
  readonly id: string
  readonly queue: QueuePlan
  readonly durationMs: number
  /** What a poison job kills at the end of its duration. */
  readonly kills?: 'its process' | 'all processes'
  /** The crashes that poison jobs have caused during its runs. */
  readonly crashes: Crash[]
  /** The crashes that it has caused beside a job which never runs again, and so excuses it. */
  excuses?: number
  putAt?: number
  lastRun?: Run
  /** The number of its crashes when it was last listed as delayed, with a reason. */
  shownAfter?: number
  end?: 'done' | 'dead'
}

interface Crash {
  readonly at: number
  readonly run: Run
  readonly culprit: Job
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
  /** False if a fault may have ended it, or may have caused a crash just before or after it. */
  readonly isCalm: boolean
  readonly isHeld: () => boolean
}

/** Its methods return a violation in words. */
export class BlameModel {
  readonly runs: Set<Run> = new Set()
  readonly workers: Set<Worker> = new Set()
  #disturbedAt = 0

  onClockStep(now: number): void {
    this.#disturbedAt = now
  }

  /** @param isOnlyJob True if the scenario has no other job. */
  onCrash(
    culprit: Job,
    processes: readonly number[],
    at: number,
    isOnlyJob: boolean,
  ): string | undefined {
    this.#disturbedAt = at
    const excuses = ({ job, worker }: Run): boolean =>
      job !== culprit && processes.includes(worker.process) && repeatsNoJob(job.queue)
    if ([...this.runs].some(excuses)) culprit.excuses = (culprit.excuses ?? 0) + 1
    for (const run of this.runs) {
      if (!processes.includes(run.worker.process)) continue
      if (run.isHeld()) run.job.crashes.push({ at, run, culprit })
      this.runs.delete(run)
    }
    for (const one of this.workers) if (processes.includes(one.process)) this.workers.delete(one)
    const { concurrency, deaths } = culprit.queue
    const count = culprit.crashes.filter((crash) => crash.culprit === culprit).length
    const loneMax = concurrency === 1 ? deaths : Math.max(deaths, 2)
    if (count <= (isOnlyJob ? loneMax : deaths + EXTRA_CRASHES_MAX + (culprit.excuses ?? 0)))
      return undefined
    return `poison: ${culprit.id} has caused ${count} crashes, with deaths: ${deaths}`
  }

  onStart(run: Run, now: number): string | undefined {
    const { id, crashes, shownAfter, lastRun } = run.job
    this.runs.add(run)
    run.job.lastRun = run
    const calm = crashes.filter((crash) => crash.run.isCalm)
    if (calm.length < 2 || calm.at(-1)!.run !== lastRun) return undefined
    const waitedMs = now - calm.at(-1)!.at
    if (waitedMs < BACKOFF_MS * GROWTH ** (calm.length - 2))
      return `backoff: ${id} runs ${Math.round(waitedMs)} ms after its crash ${calm.length}`
    if (shownAfter === crashes.length) return undefined
    return `hidden: ${id} was not listed as delayed after its crash ${crashes.length}`
  }

  /** @param count The number of crashes that the dead letter's error names. */
  onBurial({ id, queue, kills, crashes, lastRun }: Job, count: number): string | undefined {
    if (count < queue.deaths) return `blame: ${id} is dead after only ${count} crashes`
    if (repeatsNoJob(queue)) return undefined
    if (kills !== undefined || lastRun?.isCalm !== true) return undefined
    return `blame: ${id} is dead, but ${crashes.at(-1)?.culprit.id} has caused its last crash`
  }

  /** No worker may leave a new job waiting while it has capacity. */
  checkWaiting(jobs: readonly Job[], now: number): string | undefined {
    for (const worker of this.workers) {
      const runs = [...this.runs].filter((run) => run.worker === worker)
      const own = jobs.filter(({ queue }) => queue === worker.queue)
      const job = own.find(({ putAt = 0, lastRun }) => putAt > this.#disturbedAt && !lastRun)
      if (job === undefined || runs.length >= worker.queue.concurrency) continue
      const waitedMs = now - Math.max(job.putAt!, worker.changedAt)
      if (waitedMs > LAG_MS)
        return `waiting: ${job.id} has waited for ${Math.round(waitedMs)} ms beside [${runs.map((run) => run.job.id).join()}]`
    }
    return undefined
  }
}

function repeatsNoJob({ deaths, concurrency }: QueuePlan): boolean {
  return deaths === 1 && concurrency === 1
}
