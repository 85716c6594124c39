/** A service on a replica or a client. It keeps a lock, makes calls, and notes what goes wrong. */
import type { Random } from '../../../lib/core/base/random.js'
import type { TimeBudget } from '../../../lib/core/base/time-budget.js'
import type { Coordinator } from '../../../lib/index.js'
import { OpenService } from '../../../lib/open/open-service.js'
import { Shared } from '../../../lib/open/shared.js'

/**
 * - `idle`: it only keeps its lock.
 * - `busy`: it also uses the recipes of `open`, and waits for a lock that is never released.
 * - `plain`: it writes without `zk.patient`, so on a client a reconnect would fail its write.
 */
export type Workload = 'idle' | 'busy' | 'plain'

export interface Write {
  readonly begunAt: number
  readonly endedAt: number
}

export const CONTENDED_LOCK = 'contended'
/** Longer than the timeout of a call. */
const WAIT_MS = 11_000
const FOR_EVER = (): Promise<never> => new Promise(() => undefined)

export class Service {
  readonly name: string
  readonly workload: Workload
  readonly failures: string[] = []
  readonly writes: Write[] = []
  lostAt: number | undefined
  readonly #now: () => number
  readonly #random: Random
  #shared!: Shared

  constructor(name: string, workload: Workload, now: () => number, random: Random) {
    this.name = name
    this.workload = workload
    this.#now = now
    this.#random = random
  }

  /** Resolves when the service has its lock. */
  async start(session: Coordinator, budget: TimeBudget): Promise<void> {
    const onError = (error: unknown): void => this.#note('onError', error)
    const service = new OpenService(session, { name: '', token: undefined, onError }, budget)
    this.#shared = new Shared(service)
    await this.hold(this.name)
    const { name } = this
    const [store, queue] = [this.#shared.store(name), this.#shared.queue(name)]
    if (this.workload === 'plain') {
      await session.createPath(`/${name}`)
      this.#repeat('setData', 300, () => this.#timed(session.setData(`/${name}`, 'x')))
    }
    if (this.workload !== 'busy') return
    // The first calls create their znodes. Together they would take a distant client 5 s.
    await store.set('key', 0)
    await queue.put(0)
    this.#repeat('set', 300, () => this.#timed(store.set('key', 1)))
    this.#repeat('get', 1000, () => store.get('key'))
    this.#repeat('update', 2000, () => store.update('count', (count = 0) => Number(count) + 1))
    this.#repeat('put', 2000, () => queue.put(1))
    this.#repeat('lock', 2000, () => this.#shared.lock(`${name} free`, () => undefined))
  }

  /**
   * Keeps making calls that wait for `CONTENDED_LOCK`, which a healthy service must have by now.
   */
  waitForLock(): void {
    if (this.workload !== 'busy') return
    this.#repeat('wait', 2000, async () => {
      const stop = new AbortController()
      this.#shared.zk.clock.setTimer(WAIT_MS, () => stop.abort())
      this.#shared
        .lock(CONTENDED_LOCK, FOR_EVER, { signal: stop.signal })
        .catch((error: unknown) => {
          if (!stop.signal.aborted) this.#note('a waiting lock', error)
        })
    })
  }

  /** Resolves when the service has the lock, which it never releases. */
  hold(name: string): Promise<void> {
    return new Promise((resolve, reject) => {
      const holding = this.#shared.lock(name, ({ lost }) => {
        lost.addEventListener('abort', () => (this.lostAt ??= this.#now()))
        resolve()
        return FOR_EVER()
      })
      holding.catch(reject)
    })
  }

  async #timed(write: Promise<unknown>): Promise<void> {
    const begunAt = this.#now()
    await write
    this.writes.push({ begunAt, endedAt: this.#now() })
  }

  /** Repeats the call until the session ends, with pauses of `meanMs` on average. */
  #repeat(what: string, meanMs: number, call: () => Promise<unknown>): void {
    const { zk } = this.#shared
    zk.clock.setTimer(1 + this.#random.integer(2 * meanMs), () => {
      if (zk.endReason !== undefined) return
      void call()
        .catch((error: unknown) => this.#note(what, error))
        .then(() => this.#repeat(what, meanMs, call))
    })
  }

  #note(what: string, error: unknown): void {
    this.failures.push(`${what} failed at ${this.#now().toFixed(0)}: ${String(error)}`)
  }
}
