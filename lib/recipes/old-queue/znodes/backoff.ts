/** The one rule for the time from an item's latest failure or crash to its next attempt. */
import { RETRY_DELAY_MS_MAX, itemOf, parseRegistration, versionOfOverride } from './queue-format.js'
import type { ItemName, ItemStat } from './queue-format.js'

/**
 * Returns the shortest of the item's backoff overrides for its version, or else the exponential
 * backoff from `retryDelayMs`; `undefined` if there is neither.
 *
 * @param version The item's version. Without overrides, any count of failures.
 */
export function backoffMs<Ms extends number | undefined>(
  retryDelayMs: Ms,
  version: number,
  overrides?: readonly string[],
): number | Ms {
  const fitting = overrides?.filter((name) => versionOfOverride(name) === version)
  if (fitting?.length) return Math.min(...fitting.map(waitMsOfOverride))
  if (!retryDelayMs) return retryDelayMs
  return version <= 0 ? 0 : Math.min(retryDelayMs * 2 ** (version - 1), RETRY_DELAY_MS_MAX)
}

/**
 * Returns the time from which the item's backoff counts. An item that was never written backs off
 * only after crashes, and its override then has the due time itself.
 */
export function backoffStartOf({ version, mtime }: Pick<ItemStat, 'version' | 'mtime'>): number {
  return version === 0 ? 0 : mtime
}

function waitMsOfOverride(name: string): number {
  return Number(name.slice(name.lastIndexOf('-') + 1)) || 0
}

/**
 * Computes when failed items are due, from the names of the registrations and backoff overrides in
 * `RETRIES`.
 */
export class RetryTimes {
  /** The greatest `retryDelay` among the registrations; `undefined` if there are none. */
  #delayMs: number | undefined
  readonly #overrides = new Map<string, string[]>()

  get isEmpty(): boolean {
    return !this.#delayMs && this.#overrides.size === 0
  }

  add(name: string): void {
    const [item, delayMs] = [itemOf(name), parseRegistration(name)]
    if (delayMs !== undefined) this.#delayMs = Math.max(this.#delayMs ?? 0, delayMs)
    else if (item !== name) this.#overrides.set(item, [...(this.#overrides.get(item) ?? []), name])
  }

  /**
   * Returns the item's retry delay; `undefined` if it has no override and no consumer is
   * registered.
   */
  waitMsOf(name: string, version: number): number | undefined {
    return backoffMs(this.#delayMs, version, this.#overrides.get(name))
  }

  /**
   * Returns the end of the item's delay or retry delay, by the leader's clock; `undefined` if it
   * has neither.
   */
  dueAtOf({ name, delayMs }: ItemName, stat: ItemStat): number | undefined {
    if (delayMs > 0) return stat.ctime + delayMs
    const waitMs = this.waitMsOf(name, stat.version)
    return waitMs ? backoffStartOf(stat) + waitMs : undefined
  }
}
