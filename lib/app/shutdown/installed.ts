/** The shutdown that `gracefulShutdown` has installed, as other copies of this package see it. */

/** A process has one shutdown, even if a framework has loaded several copies of this package. */
export const SHUTDOWN: unique symbol = Symbol.for('vivarium.shutdown')

export interface InstalledShutdown {
  /**
   * Starts the shutdown, but keeps the shared state open until `mayClose` resolves or the timeout
   * is over. Version 0.5.0 lacks this method.
   */
  startEarly?(mayClose: Promise<unknown>): void
}

export function installedShutdown(): InstalledShutdown | undefined {
  return (globalThis as { [SHUTDOWN]?: InstalledShutdown })[SHUTDOWN]
}
