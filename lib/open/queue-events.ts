/** The events of a whole queue, which any process can listen for. */
import { Listeners } from '../app/api/listeners.js'
import { decodeValue } from '../app/api/value-text.js'
import type { ErrorContext } from '../app/session/service.js'
import { longRunning } from '../recipes/common/call-lifecycle.js'
import { watchOutcomes } from '../recipes/queue/outcomes.js'
import type { Outcome, OutcomeReceiver } from '../recipes/queue/outcomes.js'
import type { Note } from '../recipes/queue/stored/notes.js'
import { OpenQueue } from '../recipes/queue/stored/open-queue.js'
import { inBackground, inOrder } from './background.js'
import type { Running } from './background.js'
import type { OpenService } from './open-service.js'

/** The fields that all events of a queue have. They lack the job's value, which may be gone. */
export interface QueueEvent {
  /** The job's id. A job of `put` may have none. */
  readonly id: string | undefined
  /** The job's `name`, if it has one. */
  readonly name: string | undefined
  /** The job's `key`, if it has one. */
  readonly key: string | undefined
  /** The number of the attempt, from 1. Crashes do not count. */
  readonly attempt: number
}

/** The argument of a queue's event `completed`. */
export interface CompletedQueueEvent<Result = unknown> extends QueueEvent {
  /** What the job's function has returned, if its worker has the option `keepCompleted`. */
  readonly result: Result | undefined
}

/** The argument of a queue's event `failed`. */
export interface FailedQueueEvent extends QueueEvent {
  /** The text of the error, unless it was not stored, or is gone by the time of the event. */
  readonly error: string | undefined
  /** True if the job is now a dead letter. Otherwise it runs again. */
  readonly isDead: boolean
}

/** The events of a queue, with their listeners. See {@link SharedQueue.on}. */
export interface QueueEvents<Result = unknown> {
  /** A job has succeeded in any process. */
  completed: (job: CompletedQueueEvent<Result>) => unknown
  /** An attempt has failed in any process, or crashes have made a job a dead letter. */
  failed: (job: FailedQueueEvent) => unknown
}

/** The listeners of one queue. It is watched only while there are any. */
export class QueueListeners implements OutcomeReceiver {
  readonly #listeners = new Listeners<QueueEvents>(['completed', 'failed'])
  readonly #service: OpenService
  readonly #context: ErrorContext
  readonly #path: string
  readonly #call: (listener: () => unknown) => Promise<void> | undefined
  #watch: Running | undefined

  constructor(service: OpenService, context: ErrorContext, path: string) {
    this.#service = service
    this.#context = { ...context }
    this.#path = path
    this.#call = inOrder(service, context)
  }

  add<Name extends keyof QueueEvents>(
    name: Name,
    listener: QueueEvents[Name],
    once: boolean,
  ): void {
    const { session } = this.#service
    this.#listeners.add(name, listener, once)
    this.#watch ??= inBackground(this.#service, this.#context, (signal) =>
      longRunning(session, `the events of ${this.#path}`, signal, (stop) =>
        watchOutcomes(OpenQueue.of(session, this.#path), this, stop),
      ),
    )
  }

  remove<Name extends keyof QueueEvents>(name: Name, listener: QueueEvents[Name]): void {
    this.#listeners.remove(name, listener)
    this.#stopIfUnused()
  }

  async onOutcome({ kind, ...fields }: Outcome, { result, error }: Note): Promise<void> {
    let calling: Promise<void> | undefined
    if (kind === 'completed')
      this.#listeners.emitEach('completed', (listener) => {
        calling = this.#call(() => listener({ ...fields, result: result && decodeValue(result) }))
      })
    else
      this.#listeners.emitEach('failed', (listener) => {
        calling = this.#call(() => listener({ ...fields, error, isDead: kind === 'dead' }))
      })
    this.#stopIfUnused()
    await calling
  }

  onOverflow(error: Error): void {
    this.#service.report(error, this.#context)
  }

  #stopIfUnused(): void {
    if (this.#listeners.has('completed') || this.#listeners.has('failed')) return
    void this.#watch?.stop()
    this.#watch = undefined
  }
}
