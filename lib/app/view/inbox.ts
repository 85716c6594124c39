/**
 * Hands a View its inputs, so that a read reaches its caller before a later change fires a watch on
 * the read's path (promise P5).
 *
 * Watches are called synchronously, but a result takes any number of microtasks. So after a read of
 * a watched path, the next txn or snapshot waits until no microtask is left. To the program, that
 * looks as if it had come in a later message.
 *
 * The inputs also wait while a store holds back events, so that no sync or lock overtakes those.
 */
import { Fifo } from '../../core/base/fifo.js'
import type { ViewInput } from '../../core/replica/view-message.js'
import type { Positioned } from '../../core/tree/tree.js'
import { SHARES_TICK, afterMicrotasks } from '../api/microtask.js'
import type { SessionHost } from '../session/lifecycle/session-host.js'

export interface InboxOptions {
  readonly view: Pick<SessionHost, 'clock' | 'localState'> & { readonly isOver: boolean }
  /** May evaluate reads, and is called again after a wait. Returns false to skip the txn. */
  readonly beforeTxn: (entry: Positioned) => boolean
  readonly onTxn: (entry: Positioned) => void
  /** Gets an input with txns after those txns. */
  readonly onInput: (input: ViewInput) => void
  /** Called when no input is left. */
  readonly onEmpty: () => void
  readonly onError: (error: unknown) => void
}

export class Inbox {
  readonly #options: InboxOptions
  readonly #inputs = new Fifo<ViewInput>()
  readonly #readPaths = new Set<string | undefined>()
  /** The number of the first input's txns that the View has got. */
  #txnsDone = 0
  #isBusy = false

  constructor(options: InboxOptions) {
    this.#options = options
  }

  push(inputs: readonly ViewInput[]): void {
    for (const input of inputs) this.#inputs.push(input)
    if (!this.#isBusy) this.#run()
  }

  readonly #run = (): void => {
    const { view, onEmpty, onError } = this.#options
    this.#isBusy = true
    if (!SHARES_TICK) this.#readPaths.clear()
    view.localState.readPaths = this.#readPaths
    try {
      for (; this.#inputs.length > 0 && !view.isOver; this.#inputs.shift())
        if (!this.#handle(this.#inputs.first!)) return afterMicrotasks(view.clock, this.#run)
      if (this.#hasHeldEvents) return afterMicrotasks(view.clock, this.#run)
      if (!view.isOver) onEmpty()
    } catch (error) {
      onError(error)
    }
    this.#isBusy = false
    view.localState.readPaths = undefined
    if (this.#readPaths.size > 0) this.#readPaths.clear()
    if (view.isOver) this.#inputs.clear()
  }

  /** @returns false if the rest of the input must wait. */
  #handle(input: ViewInput): boolean {
    const { beforeTxn, onTxn, onInput } = this.#options
    if (this.#hasHeldEvents) return false
    if (input.kind === 'snapshotEnd' && this.#takeWatchedReads()) return false
    for (; input.kind === 'txns' && this.#txnsDone < input.entries.length; this.#txnsDone++) {
      const entry = input.entries[this.#txnsDone]!
      if (this.#hasHeldEvents) return false
      if (!beforeTxn(entry)) continue
      if (this.#takeWatchedReads()) return false
      onTxn(entry)
    }
    this.#txnsDone = 0
    onInput(input)
    return true
  }

  get #hasHeldEvents(): boolean {
    return this.#options.view.localState.deliveries.holdsEvents
  }

  /** Tells whether a watched path was read since the last call. */
  #takeWatchedReads(): boolean {
    if (this.#readPaths.size === 0) return false
    const { watches } = this.#options.view.localState
    let isWatched = false
    for (const path of this.#readPaths) isWatched ||= watches.covers(path)
    this.#readPaths.clear()
    return isWatched
  }
}
