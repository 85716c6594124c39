/**
 * Receives the messages of the replica's thread for a View. Keeps the messages that arrive before
 * the View exists.
 */
import type { ThreadEvents } from '../../shell/thread/thread.js'
import { warn } from '../api/warning.js'

export class ThreadPort implements ThreadEvents {
  readonly vacancy: AbortController = new AbortController()
  /**
   * Set if the replica has failed. `OpenReplica` reads this field when it is created; later
   * failures are passed to `onFailure`.
   */
  failure: Error | undefined
  onFailure: ((error: Error) => void) | undefined
  /** Set by the code that starts the replica. */
  filesRestored: ThreadEvents['filesRestored']
  onClosing: ((timeoutMs: number) => void) | undefined
  #onBatch: ((batch: ArrayBuffer) => void) | undefined
  #buffered: ArrayBuffer[] = []
  #isClosed = false
  readonly warn: ThreadEvents['warn'] = warn
  readonly lookUp: ThreadEvents['lookUp']
  readonly askArchive: ThreadEvents['askArchive']

  constructor(lookUp?: ThreadEvents['lookUp'], askArchive?: ThreadEvents['askArchive']) {
    this.askArchive = askArchive
    this.lookUp = lookUp
  }

  /** Sets the only receiver. It first gets the batches that arrived earlier, in order. */
  receive(onBatch: (batch: ArrayBuffer) => void): void {
    this.#onBatch = onBatch
    for (const batch of this.#buffered.splice(0)) this.batch(batch)
  }

  /** The receiver gets nothing after this call. */
  close(): void {
    this.#isClosed = true
  }

  batch(batch: ArrayBuffer): void {
    if (this.#isClosed) return
    if (this.#onBatch === undefined) this.#buffered.push(batch)
    else this.#onBatch(batch)
  }

  vacant(): void {
    this.vacancy.abort()
  }

  failed(error: Error): void {
    this.failure = error
    this.onFailure?.(error)
  }

  closing(timeoutMs: number): void {
    this.onClosing?.(timeoutMs)
  }
}
