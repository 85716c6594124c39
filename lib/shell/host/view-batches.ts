/**
 * Collects the inputs for each View until they are sent. Also knows which Views trace disk
 * transactions.
 */
import type { FsyncTrace, ViewInput } from '../../core/replica/view-message.js'

/** The number of the main thread's View, which is attached first. */
export const MAIN_VIEW = 0

/**
 * Each backup attaches as a View, numbered from this value. Lower numbers belong to threads of the
 * application.
 */
export const FIRST_BACKUP_VIEW: number = 2 ** 40

export class ViewBatches {
  readonly #batches = new Map<number, ViewInput[]>()
  readonly #fsyncListeners = new Set<number>()

  attach(view: number): void {
    this.#batches.set(view, [])
  }

  detach(view: number): void {
    this.#batches.delete(view)
    this.#fsyncListeners.delete(view)
  }

  get ids(): readonly number[] {
    return [...this.#batches.keys()]
  }

  push(view: number, input: ViewInput): void {
    this.#batches.get(view)?.push(input)
  }

  traceFsyncs(view: number, isOn: boolean): void {
    if (isOn) this.#fsyncListeners.add(view)
    else this.#fsyncListeners.delete(view)
  }

  /**
   * The receiver of reports about disk transactions; `undefined` while no View wants them. These
   * reports come from `Disk`, not from the replica.
   */
  get fsyncListener(): ((trace: FsyncTrace) => void) | undefined {
    return this.#fsyncListeners.size === 0 ? undefined : this.#onFsync
  }

  /** Sends one batch to each View that has inputs. */
  flush(toView: (view: number, inputs: readonly ViewInput[]) => void): void {
    for (const [view, inputs] of this.#batches) {
      if (inputs.length === 0) continue
      this.#batches.set(view, [])
      toView(view, inputs)
    }
  }

  readonly #onFsync = (trace: FsyncTrace): void => {
    for (const view of this.#fsyncListeners) this.push(view, { kind: 'trace', traces: [trace] })
  }
}
