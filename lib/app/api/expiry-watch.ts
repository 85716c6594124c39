/**
 * Warns before TLS credentials expire, and provides their metric. Open connections outlive a
 * certificate, so without this the first sign would be a process that cannot connect again.
 */
import { clearInterval, setInterval } from '../../shell/time/real-time.js'
import { withoutContext } from './caller-context.js'
import { warnOnce } from './warning.js'

/**
 * Each check reads the wall clock and the changed files. A timer for the day of the expiry would
 * miss a renewal, a step of the clock, and the time that the machine sleeps.
 */
const CHECK_EVERY_MS = 60_000

/** The part of `Credentials` (shell/tls/credentials.ts) that a watch needs. */
export interface Expiring {
  readonly expiryMs: number
  expiryWarnings(): readonly string[]
}

/** The credentials that one replica and its gateways use, or one client. */
export class ExpiryWatch {
  readonly #watched = new Set<{ readonly credentials: Expiring }>()

  /**
   * Checks the credentials now, and then regularly. The timer does not keep the process running.
   *
   * @returns A function that ends the checks. It is idempotent.
   */
  add(credentials: Expiring): () => void {
    const entry = { credentials }
    const check = (): void => {
      for (const warning of credentials.expiryWarnings()) warnOnce(warning)
    }
    check()
    const timer = withoutContext(() => setInterval(check, CHECK_EVERY_MS).unref())
    this.#watched.add(entry)
    return () => {
      clearInterval(timer)
      this.#watched.delete(entry)
    }
  }

  metrics(): Record<string, number> {
    const times = Array.from(this.#watched, ({ credentials }) => credentials.expiryMs)
    return expiryMetricsOf(Math.min(...times))
  }
}

/** The result is empty if nothing expires. */
export function expiryMetricsOf(expiryMs: number = Infinity): Record<string, number> {
  return expiryMs === Infinity ? {} : { tlsExpiryMs: expiryMs }
}
