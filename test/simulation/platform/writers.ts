/**
 * The application in the instances. Each has one session, which creates znodes one after the other.
 */
import { ZooKeeperError } from '../../../lib/core/protocol/zookeeper-error.js'
import type { ReplicaHandle, Session } from '../../../lib/app/session/session.js'
import type { InstanceHost } from './instance-host.js'
import type { Platform } from './platform.js'

/** Some instance begins a write this often. */
const PAUSE_MS = 150
const SESSION_TIMEOUT_MS = 6000

export class Writers {
  writes = 0
  /** The number of writes that have failed in instances that stay. */
  failures = 0
  /** The longest time that a write has waited in an instance that stays. */
  longestWaitMs = 0
  readonly #platform: Platform
  readonly #sessions = new WeakMap<InstanceHost, Session>()
  readonly #busy = new WeakSet<InstanceHost>()
  #begun = 0

  constructor(platform: Platform) {
    this.#platform = platform
    this.#next()
  }

  #next(): void {
    const { random, world, instances } = this.#platform
    world.scheduler.after(PAUSE_MS * (0.5 + random.next()), () => this.#next())
    const idle = instances.filter((each) => each.state === 'staying' && !this.#busy.has(each))
    if (idle.length === 0) return
    world.scheduler.isTouched = true
    void this.#write(random.pick(idle))
  }

  async #write(host: InstanceHost): Promise<void> {
    const { ledger, now: begunAt } = this.#platform
    const session = this.#sessions.get(host)
    this.#busy.add(host)
    try {
      if (session === undefined) return await this.#open(host)
      const { path, stat } = await session.create(`/${++this.#begun}`, '', { stat: true })
      ledger.acknowledged(host.process, path, stat.czxid)
      this.writes += 1
      if (host.state === 'staying')
        this.longestWaitMs = Math.max(this.longestWaitMs, this.#platform.now - begunAt)
    } catch (error) {
      if (!(error instanceof ZooKeeperError)) throw error
      if (host.state === 'staying') this.failures += 1
      this.#sessions.delete(host)
      void session?.close()
    } finally {
      this.#busy.delete(host)
    }
  }

  async #open(host: InstanceHost): Promise<void> {
    const owner = { replica: {} as ReplicaHandle }
    for (const { view } of host.process.views)
      this.#sessions.set(host, await view.openSession({ timeout: SESSION_TIMEOUT_MS }, owner))
  }
}
