/** When a client blames its gateway, and when it leaves it, under virtual time. */
import test from 'ava'
import type { Connection } from '../../../lib/client/link/connection.js'
import { GatewayWatch } from '../../../lib/client/link/gateway-watch.js'
import type { GatewayHealth } from '../../../lib/client/link/gateway-watch.js'
import type { Target } from '../../../lib/client/link/network.js'
import { ServerSearch } from '../../../lib/client/link/server-search.js'
import { DEFAULT_TIME_BUDGET, leaseOverdueMs } from '../../../lib/core/base/time-budget.js'
import { VirtualClock } from '../session/virtual-clock.js'

const { electionTimeoutMs, lateMs, recoveryMs, sessionTimeoutMs } = DEFAULT_TIME_BUDGET
const OVERDUE_MS = leaseOverdueMs(DEFAULT_TIME_BUDGET, sessionTimeoutMs)
const STEP_MS = 10
const PRESENT: Target = { name: 'a:2181', host: 'a', port: 2181, address: '192.0.2.1' }
const OTHER: Target = { name: 'b:2181', host: 'b', port: 2181, address: '192.0.2.2' }

/** A client whose watch starts a search, as in a link. Its gateway has just answered. */
class Scene {
  readonly clock = new VirtualClock()
  readonly watch: GatewayWatch
  /** How the gateway treats a lease request. */
  gateway: GatewayHealth = 'healthy'
  searches = 0
  openProbes = 0
  hasMoved = false
  readonly #connection = { heardMono: this.clock.mono() }
  #renewedMono = this.clock.mono()
  #isAsked = false
  #search: ServerSearch | undefined
  #onFound: ((target: Target) => void) | undefined

  constructor() {
    this.watch = new GatewayWatch({
      connection: this.#connection as Connection,
      clock: this.clock,
      timeoutMs: sessionTimeoutMs,
      electionTimeoutMs,
      ask: () => (this.#isAsked = true),
      onTrouble: () => this.#startSearch(),
    })
    this.watch.onAnswer(0)
  }

  /** As in Node, the timers that are due fire before an answer is read. */
  run(ms: number): void {
    for (let passedMs = 0; passedMs < ms; passedMs += STEP_MS) {
      this.clock.advance(STEP_MS)
      if (!this.#isAsked || this.gateway === 'silent') continue
      const now = this.clock.mono()
      this.#isAsked = false
      this.#connection.heardMono = now
      this.watch.onAnswer(now - this.#renewedMono)
      if (this.gateway === 'healthy') this.#renewedMono = now
    }
  }

  /** Lets the gateway fail, until the client searches. */
  fail(gateway: GatewayHealth): this {
    this.gateway = gateway
    for (let ms = 0; this.searches === 0 && ms < sessionTimeoutMs / 2; ms += STEP_MS)
      this.run(STEP_MS)
    return this
  }

  /** That server opens the probe. */
  find(target: Target): void {
    this.#onFound!(target)
  }

  #startSearch(): void {
    if (this.#search?.isOver === false) return
    this.searches += 1
    this.#search = new ServerSearch({
      clock: this.clock,
      present: PRESENT,
      watch: this.watch,
      openProbe: (_times, onConnected) => {
        const probe = {
          target: undefined as Target | undefined,
          close: async () => (this.openProbes = 0),
        }
        this.openProbes += 1
        this.#onFound = (target) => {
          probe.target = target
          onConnected()
        }
        return probe
      },
      onRecovery: () => undefined,
      mayMove: () => true,
      move: () => (this.hasMoved = true),
    })
  }
}

test('a client that was blocked does not blame its gateway for the old lease', (t) => {
  const scene = new Scene()
  scene.run(sessionTimeoutMs)
  scene.clock.block(OVERDUE_MS + lateMs)
  scene.run(sessionTimeoutMs)
  t.is(scene.searches, 0)
})

test('a client that was blocked does not blame its gateway for an unread answer', (t) => {
  const scene = new Scene()
  scene.gateway = 'silent'
  scene.run(lateMs)
  scene.gateway = 'healthy'
  scene.clock.block(2 * lateMs)
  scene.run(sessionTimeoutMs)
  t.is(scene.searches, 0)
})

test('a client that was blocked still notices a silent gateway', (t) => {
  const scene = new Scene()
  scene.gateway = 'silent'
  scene.run(lateMs)
  scene.clock.block(2 * lateMs)
  scene.run(lateMs + 2 * STEP_MS)
  t.deepEqual([scene.watch.health, scene.searches], ['silent', 1])
})

for (const [title, gateway, found, hasMoved] of [
  ['does not redial the same address for an overdue lease', 'overdue', PRESENT, false],
  ['redials the same address for a silent gateway', 'silent', PRESENT, true],
  ['moves to another server for an overdue lease', 'overdue', OTHER, true],
  ['stays with a silent gateway while no server opens the probe', 'silent', undefined, false],
] as const) {
  test(`a client ${title}`, (t) => {
    const scene = new Scene().fail(gateway)
    if (found !== undefined) scene.find(found)
    scene.run(recoveryMs)
    t.deepEqual([scene.watch.health, scene.searches, scene.hasMoved], [gateway, 1, hasMoved])
  })
}

test('a client stays if its gateway renews the lease just after an election', (t) => {
  const scene = new Scene().fail('overdue')
  scene.run(recoveryMs)
  scene.find(OTHER)
  scene.gateway = 'healthy'
  scene.run(recoveryMs)
  t.deepEqual([scene.watch.health, scene.hasMoved], ['healthy', false])
})

test('the recovery of the gateway ends the search and its probe', (t) => {
  const scene = new Scene().fail('silent')
  t.is(scene.openProbes, 1)
  scene.gateway = 'healthy'
  scene.run(recoveryMs)
  scene.watch.stop()
  t.deepEqual([scene.openProbes, scene.clock.timers], [0, 0])
})
