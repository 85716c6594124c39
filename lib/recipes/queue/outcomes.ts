/** Reports the successes and failures of all jobs of a queue, as this process applies them. */
import { Fifo } from '../../core/base/fifo.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { onAbort, throwIfAborted } from '../../app/api/abort.js'
import { INTERRUPTED, ignoring } from '../../app/api/ignored-errors.js'
import { abortable } from '../common/requests.js'
import { parseNote } from './stored/notes.js'
import type { Note } from './stored/notes.js'
import type { OpenQueue, QueueListener } from './stored/open-queue.js'
import type { Job } from './table/job.js'

/** A receiver that is this far behind misses further outcomes. */
const WAITING_MAX = 100_000
/** The notes of this many outcomes are read at once. */
const READ_MAX = 100

/** The end of one attempt. */
export interface Outcome {
  readonly kind: 'completed' | 'failed' | 'dead'
  readonly id: string | undefined
  readonly key: string | undefined
  readonly name: string | undefined
  readonly attempt: number
}

export interface OutcomeReceiver {
  /**
   * The next outcome waits for the promise, which must not reject.
   *
   * @param note It is empty if nothing is stored, or no longer.
   */
  onOutcome(outcome: Outcome, note: Note): Promise<void>
  /** Called when outcomes begin to be dropped. */
  onOverflow(error: Error): void
}

/** Runs until the signal is aborted or the queue cannot be read, and then rejects. */
export async function watchOutcomes(
  queue: OpenQueue,
  receiver: OutcomeReceiver,
  signal: AbortSignal,
): Promise<never> {
  throwIfAborted(signal)
  const ending = new AbortController()
  const watch = new OutcomeWatch(queue, receiver, ending)
  const stops = [queue.listen(watch), onAbort(signal, () => ending.abort(signal.reason))]
  try {
    queue.updateUrgency()
    // The first load applies batches that are older than this call.
    const starting = queue.read(() => (watch.hasBegun = true), { signal })
    queue.writes.readFirst()
    await starting
    return await abortable(new Promise<never>(() => undefined), ending.signal)
  } finally {
    for (const stop of stops) stop()
  }
}

class OutcomeWatch implements QueueListener {
  readonly isWaiting = true
  hasBegun = false
  readonly #queue: OpenQueue
  readonly #receiver: OutcomeReceiver
  readonly #ending: AbortController
  readonly #waiting = new Fifo<readonly [Outcome, Job['note']]>()
  #isDelivering = false
  #hasOverflowed = false

  constructor(queue: OpenQueue, receiver: OutcomeReceiver, ending: AbortController) {
    this.#queue = queue
    this.#receiver = receiver
    this.#ending = ending
  }

  onOutcome({ id, key, options, state, failures, note }: Job, isSuccess: boolean): void {
    if (!this.hasBegun || this.#waiting.length === WAITING_MAX) return
    const kind = isSuccess ? 'completed' : state === 'dead' ? state : 'failed'
    const attempt = failures + Number(isSuccess)
    this.#waiting.push([{ kind, id, key, name: options?.name, attempt }, note])
  }

  onUpdate(): void {
    const { session, path } = this.#queue
    try {
      session.scope.checkOpen()
      // This applies the batches that a client has received.
      void this.#queue.table
    } catch (error) {
      this.#ending.abort(error)
    }
    if (this.#waiting.length === WAITING_MAX && !this.#hasOverflowed) {
      this.#hasOverflowed = true
      const message = `the listeners of ${path} are ${WAITING_MAX} events behind, and miss further ones`
      this.#receiver.onOverflow(new ZooKeeperError('QUOTA_EXCEEDED', message, { path }))
    }
    if (!this.#isDelivering && this.#waiting.length > 0) void this.#deliver()
  }

  async #deliver(): Promise<void> {
    this.#isDelivering = true
    while (this.#waiting.length > 0 && !this.#ending.signal.aborted) {
      const length = Math.min(this.#waiting.length, READ_MAX)
      const some = Array.from({ length }, () => this.#waiting.shift()!)
      const notes = await this.#queue.segments
        .read(some.map(([, note]) => note))
        .catch(ignoring('read the outcomes of jobs', 'NO_AUTH', INTERRUPTED))
      for (const [at, [outcome]] of some.entries())
        if (!this.#ending.signal.aborted)
          await this.#receiver.onOutcome(outcome, parseNote(notes?.[at]))
    }
    this.#isDelivering = this.#hasOverflowed = false
  }
}
