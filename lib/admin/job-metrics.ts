/**
 * Counts and times the attempts of the queue jobs that run in this thread, using the tracing
 * channel `vivarium:job`.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { JobContext } from '../app/api/job-channels.js'
import { performance } from '../shell/time/real-time.js'
import { Histogram } from './durations.js'
import type { HistogramCounts } from './durations.js'

const START = 'tracing:vivarium:job:start'
const END = 'tracing:vivarium:job:asyncStart'
/**
 * The number of queues that get their own time series. The first queues that run a job get one and
 * keep it, because moving a count to another series would look like a jump of both counters.
 */
const NAMED_MAX = 100
/** The upper bounds of the buckets in seconds. */
const BOUNDS = [0.005, 0.025, 0.1, 0.25, 1, 2.5, 10, 30, 60, 300, 1800]

export interface JobSeries {
  /** Missing if the series covers several queues. */
  readonly queue?: string | undefined
  readonly finished: number
  readonly failed: number
  readonly durations: HistogramCounts
}

export interface JobFigures {
  readonly all: JobSeries
  /**
   * One series for each queue. The first element sums up the queues that have no series of their
   * own.
   */
  readonly byQueue: readonly JobSeries[]
}

export class JobMetrics {
  readonly #all = new Tally()
  readonly #rest = new Tally()
  readonly #named = new Map<string, Tally>()
  readonly #startedAt = new WeakMap<object, number>()
  readonly #prefix: string

  /**
   * @param prefix The session's namespace, which is removed from the paths in the label `queue`.
   */
  constructor(prefix = '') {
    this.#prefix = prefix
    subscribe(START, this.#onStart)
    subscribe(END, this.#onEnd)
  }

  close(): void {
    unsubscribe(START, this.#onStart)
    unsubscribe(END, this.#onEnd)
  }

  figures(): JobFigures {
    const named = [...this.#named].map(([queue, tally]) => tally.series(queue))
    return { all: this.#all.series(), byQueue: [this.#rest.series(), ...named] }
  }

  readonly #onStart = (context: unknown): void => {
    this.#startedAt.set(context as JobContext, performance.now())
  }

  readonly #onEnd = (message: unknown): void => {
    const context = message as JobContext
    const startedAt = this.#startedAt.get(context)
    if (startedAt === undefined) return
    const seconds = (performance.now() - startedAt) / 1000
    for (const tally of [this.#all, this.#tallyOf(context.queue)])
      tally.add(seconds, 'error' in context)
  }

  #tallyOf(path: string): Tally {
    if (!path.startsWith(`${this.#prefix}/`)) return this.#rest
    const queue = path.slice(this.#prefix.length)
    if (this.#named.size < NAMED_MAX && !this.#named.has(queue)) this.#named.set(queue, new Tally())
    return this.#named.get(queue) ?? this.#rest
  }
}

class Tally {
  readonly #counts = { finished: 0, failed: 0 }
  readonly #durations = new Histogram(BOUNDS)

  add(seconds: number, hasFailed: boolean): void {
    this.#counts[hasFailed ? 'failed' : 'finished'] += 1
    this.#durations.observe(seconds)
  }

  series(queue?: string): JobSeries {
    return { queue, ...this.#counts, durations: this.#durations.counts() }
  }
}
