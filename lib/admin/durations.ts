/**
 * Measures how long writes, fsyncs and elections take, using the diagnostics channels. Also
 * measures the delay of this thread's event loop. The measurements begin when the object is
 * created, and end with `close`.
 */
import { subscribe, tracingChannel, unsubscribe } from 'node:diagnostics_channel'
import type { RequestContext } from '../app/api/diagnostics.js'
import { clearInterval, performance, setInterval } from '../shell/time/real-time.js'
import type { Timer } from '../shell/time/real-time.js'

const REQUESTS = 'vivarium:request'
const WRITES = new Set(['create', 'delete', 'setData', 'setACL', 'multi'])
/** The interval of the timer that measures the delay of the event loop. */
const PROBE_MS = 200

export interface HistogramCounts {
  /** For each bound in seconds, the number of durations up to it. The last bound is `+Inf`. */
  readonly buckets: readonly (readonly [bound: string, count: number])[]
  readonly sum: number
}

export class Durations {
  readonly #writes = new Histogram()
  readonly #fsyncs = new Histogram()
  readonly #elections = new Histogram()
  readonly #startedAt = new WeakMap<object, number>()
  readonly #delays = new Histogram()
  readonly #probe: Timer
  #probedAt: number = performance.now()

  constructor() {
    tracingChannel(REQUESTS).subscribe(this.#requests)
    subscribe('vivarium:fsync', this.#onFsync)
    subscribe('vivarium:election', this.#onElection)
    this.#probe = setInterval(() => this.#onProbe(), PROBE_MS).unref()
  }

  close(): void {
    tracingChannel(REQUESTS).unsubscribe(this.#requests)
    unsubscribe('vivarium:fsync', this.#onFsync)
    unsubscribe('vivarium:election', this.#onElection)
    clearInterval(this.#probe)
  }

  histograms(): Readonly<Record<string, HistogramCounts>> {
    return {
      write: this.#writes.counts(),
      fsync: this.#fsyncs.counts(),
      election: this.#elections.counts(),
      event_loop_delay: this.#delays.counts(),
    }
  }

  #onProbe(): void {
    const now = performance.now()
    this.#delays.observe(Math.max(0, now - this.#probedAt - PROBE_MS) / 1000)
    this.#probedAt = now
  }

  readonly #requests = {
    start: (context: unknown): void => {
      if (isWrite(context)) this.#startedAt.set(context, performance.now())
    },
    end: (): void => undefined,
    asyncStart: (context: unknown): void => {
      if (!isWrite(context)) return
      const startedAt = this.#startedAt.get(context)
      if (startedAt !== undefined) this.#writes.observe((performance.now() - startedAt) / 1000)
    },
    asyncEnd: (): void => undefined,
    error: (): void => undefined,
  }

  readonly #onFsync = (message: unknown): void => this.#fsyncs.observe(secondsOf(message))
  readonly #onElection = (message: unknown): void => this.#elections.observe(secondsOf(message))
}

function isWrite(context: unknown): context is RequestContext {
  return WRITES.has((context as RequestContext).operation)
}

/**
 * Returns the duration, in seconds, that a message of `vivarium:fsync` or `vivarium:election`
 * reports.
 */
function secondsOf(message: unknown): number {
  return (message as { readonly durationMs: number }).durationMs / 1000
}

/**
 * The upper bounds of the histogram's buckets in seconds. They range from a fast fsync to a long
 * election.
 */
const BOUNDS = [
  0.0001, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
]

/**
 * A histogram as in Prometheus: for each bucket, it reports the number of durations up to the
 * bucket's bound.
 */
export class Histogram {
  readonly #bounds: readonly number[]
  /**
   * The number of durations in each bucket; the last bucket is `+Inf`. `counts` makes them
   * cumulative.
   */
  readonly #counts: number[]
  #sum = 0

  constructor(bounds: readonly number[] = BOUNDS) {
    this.#bounds = bounds
    this.#counts = Array.from({ length: bounds.length + 1 }, () => 0)
  }

  observe(seconds: number): void {
    const bucket = this.#bounds.findIndex((bound) => seconds <= bound)
    const index = bucket === -1 ? this.#bounds.length : bucket
    this.#counts[index] = (this.#counts[index] ?? 0) + 1
    this.#sum += seconds
  }

  counts(): HistogramCounts {
    let count = 0
    const buckets = this.#counts.map((inBucket, index) => {
      count += inBucket
      return [String(this.#bounds[index] ?? '+Inf'), count] as const
    })
    return { buckets, sum: this.#sum }
  }
}
