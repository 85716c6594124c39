/** Graceful shutdown of a command on SIGINT and SIGTERM. */

/** The usual exit codes of a shell for a process that was ended by a signal. */
const SIGNALS = { SIGINT: 130, SIGTERM: 143 } as const

type Signal = keyof typeof SIGNALS

/**
 * Handles both signals until `stop` is called. The first signal lets the command clean up; the
 * second exits the process at once.
 */
export class Interruption {
  readonly #controller = new AbortController()
  readonly #onSignal = (signal: Signal): void => {
    if (this.signal.aborted) process.exit(SIGNALS[signal])
    this.#controller.abort()
  }

  constructor() {
    for (const signal of Object.keys(SIGNALS)) process.on(signal, this.#onSignal)
  }

  /** Aborted by the first SIGINT or SIGTERM. */
  get signal(): AbortSignal {
    return this.#controller.signal
  }

  /** Resolves when the first SIGINT or SIGTERM arrives. */
  interrupted(): Promise<void> {
    const { signal } = this
    if (signal.aborted) return Promise.resolve()
    return new Promise((resolve) => {
      signal.addEventListener('abort', () => resolve(), { once: true })
    })
  }

  /** Restores the default handling of signals. */
  stop(): void {
    for (const signal of Object.keys(SIGNALS)) process.off(signal, this.#onSignal)
  }
}
