/**
 * `SharedLimit`, the rate limiter behind `shared.limit`: the per-key methods of the recipe
 * `RateLimiter`.
 */
import type { ErrorContext } from '../app/session/service.js'
import { namedPath } from '../recipes/common/named-paths.js'
import type { TimeoutOptions } from '../recipes/common/timeouts.js'
import { refuseSurplusArguments } from '../app/api/surplus-arguments.js'
import { RateLimiter } from '../recipes/limits/rate-limiter.js'
import type { RateLimiterOptions } from '../recipes/limits/rate-limiter.js'
import type { Consumption } from '../recipes/store/key-points.js'
import type { OpenService } from './open-service.js'

/**
 * The options of {@link Shared.limit}: each key gets at most `limit` points within any `interval`
 * ms.
 */
export interface SharedLimitOptions extends RateLimiterOptions {}

/**
 * A sliding-window rate limiter that counts for each key, in all processes together. Get it from
 * {@link Shared.limit}. A key is a string of up to 1,024 characters, so shorten keys that come from
 * user input.
 *
 * Each method takes `{ timeout, signal }` in its last argument, and rejects with a `TimeoutError`
 * or with `OUTCOME_UNKNOWN` after that timeout, as {@link Shared} describes.
 */
export class SharedLimit {
  /** The znode of the limiter: `/limits/<name>`, with the name encoded by {@link encodeName}. */
  readonly path: string
  readonly #service: OpenService
  readonly #context: ErrorContext
  readonly #limiter: RateLimiter

  /** @internal Called only by `Shared`. */
  constructor(service: OpenService, name: string, options: SharedLimitOptions | undefined) {
    this.path = namedPath('limits', name)
    this.#service = service
    this.#context = { kind: 'limit', name }
    this.#limiter = new RateLimiter(service.session, this.path, options as RateLimiterOptions)
  }

  /**
   * Takes points from a key's limit if it has enough left. It never waits for points, and a refusal
   * does not reject: check `allowed` in the result, whose `retryAfter` has the ms until the points
   * are available.
   *
   * A refusal takes no points, and is usually answered from memory. So a flood from one key costs
   * no writes.
   *
   * @param points The cost of the request, 1 by default.
   * @throws TypeError (`BAD_ARGUMENTS`) if the key, the points or an option is invalid.
   * @throws ZooKeeperError `QUOTA_EXCEEDED` if the key is new, the limiter is full, and `evict` is
   *   `false`.
   * @throws A `TimeoutError` if nothing was written within the timeout, or ZooKeeperError
   *   `OUTCOME_UNKNOWN` if the write may still take effect.
   * @example
   * ```ts
   * import { open } from 'vivarium'
   *
   * const shared = await open()
   * const requests = shared.limit('requests', { limit: 10, interval: 60_000 })
   * console.log((await requests.consume('ada', 8)).remaining) // prints: 2
   *
   * const { allowed, retryAfter } = await requests.consume('ada', 8)
   * if (!allowed) console.log(`try again in ${retryAfter} ms`) // prints: try again in … ms
   * await shared.close()
   * ```
   */
  consume(key: string, points = 1, options?: TimeoutOptions): Promise<Consumption> {
    return this.#write(options, (effective) => this.#limiter.consume(key, points, effective))
  }

  /**
   * Resolves with the state of a key's limit, without consuming points. `allowed` and `retryAfter`
   * are for a request of one point.
   */
  peek(key: string, options?: TimeoutOptions): Promise<Consumption> {
    return this.#service.call(this.path, options, (effective) => this.#limiter.read(key, effective))
  }

  /**
   * Gives back the points that a key has consumed most recently, for example after a request has
   * failed. Other processes may refuse the key for a moment longer.
   *
   * @param points The number of points, 1 by default.
   */
  refund(key: string, points = 1, options?: TimeoutOptions): Promise<void> {
    return this.#write(options, (effective) => this.#limiter.refund(key, points, effective))
  }

  /**
   * Gives a key its whole limit again, for example after a successful login. Other processes may
   * refuse the key for a moment longer.
   */
  reset(key: string, options?: TimeoutOptions): Promise<void> {
    return this.#write(options, (effective) => this.#limiter.reset(key, effective))
  }

  #write<T>(
    options: TimeoutOptions | undefined,
    run: (options: TimeoutOptions) => Promise<T>,
  ): Promise<T> {
    return this.#service.write(this.#context, this.path, options, run)
  }
}

refuseSurplusArguments(SharedLimit.prototype, {
  rejecting: [
    'consume(key, points, options)',
    'refund(key, points, options)',
    'reset(key, options)',
    'peek(key, options)',
  ],
})
