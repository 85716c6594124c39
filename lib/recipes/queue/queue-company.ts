/**
 * Decides which items of a queue one session may process at the same time, in all its `consume` calls. Any number may run
 * together, but an item can ask to run alone. If the process then dies, no other item was the cause.
 */
import type { Coordinator } from '../../app/session/coordinator.js'
import { PerQueue } from './per-queue.js'
import { abortable } from '../common/requests.js'

const all = new PerQueue<Company>()

export class Company {
  readonly #forget: () => void
  #consumers = 0
  #running = 0
  #isReserved = false
  readonly #wakers: (() => void)[] = []

  private constructor(forget: () => void) {
    this.#forget = forget
  }

  /** Registers a `consume` call. It must call `leave` at its end. */
  static join(session: Coordinator, queue: string): Company {
    const company = all.get(session, queue, (forget) => new Company(forget))
    company.#consumers += 1
    return company
  }

  /** The number of `consume` calls. */
  get consumers(): number {
    return this.#consumers
  }

  /** True while an item runs alone or waits for that. No other item may begin then. */
  get isReserved(): boolean {
    return this.#isReserved
  }

  leave(): void {
    this.#consumers -= 1
    if (this.#consumers === 0) this.#forget()
  }

  /**
   * Waits until an item may begin.
   *
   * @returns The function to call when the item has ended.
   * @throws `signal.reason` if the signal is aborted.
   */
  async admit(isAlone: boolean, signal: AbortSignal): Promise<() => void> {
    while (this.#isReserved) await this.#change(signal)
    this.#isReserved = isAlone
    this.#running += 1
    const end = (): void => {
      this.#running -= 1
      if (isAlone) this.#isReserved = false
      for (const wake of this.#wakers.splice(0)) wake()
    }
    try {
      while (isAlone && this.#running > 1) await this.#change(signal)
    } catch (reason) {
      end()
      throw reason
    }
    return end
  }

  #change(signal: AbortSignal): Promise<void> {
    const change = new Promise<void>((resolve) => this.#wakers.push(resolve))
    return abortable(change, signal, () => undefined)
  }
}
