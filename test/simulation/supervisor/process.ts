/** A simulated worker process: its program, its preload, and its shutdown. */
import { HEARTBEAT_MS } from '../../../lib/cluster/messages.js'
import type { Order } from '../../../lib/cluster/messages.js'
import type { Report } from '../../../lib/cluster/report.js'
import type { ProcessEvents, WorkerProcess } from '../../../lib/cluster/supervisor/machine.js'
import type { Death } from '../../../lib/cluster/worker-status.js'
import type { Random } from '../../../lib/core/base/random.js'

export const BROKEN_RELEASES = [
  'cannot be launched',
  'crashes at once',
  'crashes late',
  'never joins',
  'never listens',
  'never announces',
  'blocks',
  'closes its port',
  'warms up between its ports',
  'takes no jobs',
] as const
/** `warms up` blocks between joining and listening. */
export type Release = 'good' | 'warms up' | (typeof BROKEN_RELEASES)[number]

export const PORTS: readonly string[] = ['port 9090', 'port 8080']
export const CONSUMER = 'the consumer of /jobs'
/** Longer than one of the hang timeouts, and shorter than the time after which it is a hang. */
const WARM_UP_MS = 8000

/** The timeout of the program's own shutdown. */
export const SHUTDOWN_MS = 7000

interface Surroundings {
  readonly random: Random
  now(): number
  onOrder(child: SimulatedProcess, order: Order | { act: 'terminate' } | { act: 'kill' }): void
}

export class SimulatedProcess implements WorkerProcess {
  readonly pid: number
  readonly number: number
  readonly release: Release
  readonly startedAt: number
  readonly events: ProcessEvents
  isConnected = true
  ports: readonly string[] = []
  hasJoined = false
  hasAnnounced = false
  /** The ports that it lacked when it announced readiness, and so has given up on purpose. */
  droppedPorts: readonly string[] = []
  leaks = false
  /** The main thread does nothing until then. A suspension also stops the replica. */
  blocked: { readonly since: number; until: number; readonly isSuspended: boolean } | undefined
  /** When the running job would be finished. */
  jobEnd: number = -Infinity
  /** Set when the process is about to exit. */
  death: Death | undefined
  reported: Report | undefined
  /** True if its latest heartbeat has named a running job. */
  hasReportedJob = false
  readonly #around: Surroundings
  readonly #inbox: Order[] = []
  readonly #joinAt: number
  #listenAt = Infinity
  #announceAt = Infinity
  #breakAt = Infinity
  #beatAt = 0
  #replica: Report | undefined
  #opened = 0
  #hasWarmedUp = false
  #isPinged = false
  #isClosing = false
  /** When the timeout of its shutdown begins. */
  #drainEnd: number | undefined

  constructor(
    pid: number,
    number: number,
    release: Release,
    events: ProcessEvents,
    around: Surroundings,
  ) {
    this.pid = pid
    this.number = number
    this.release = release
    this.events = events
    this.#around = around
    this.startedAt = around.now()
    this.#joinAt = release === 'never joins' ? Infinity : this.#soon(1500)
  }

  get job(): string | undefined {
    return this.#around.now() < this.jobEnd ? `job ${this.pid}` : undefined
  }

  get portCount(): number {
    return this.ports.length
  }

  /** The program starts its consumer after its servers. */
  get hasConsumer(): boolean {
    return this.#opened === PORTS.length && this.release !== 'takes no jobs'
  }

  get takesWork(): boolean {
    return this.portCount > 0 && !this.#isClosing
  }

  send(order: Order): void {
    this.#around.onOrder(this, order)
    if (!this.isConnected) return
    this.#inbox.push(order)
  }

  terminate(): void {
    this.#around.onOrder(this, { act: 'terminate' })
    this.#inbox.push({ act: 'drain', drainMs: 0 })
  }

  kill(): void {
    this.#around.onOrder(this, { act: 'kill' })
    this.death ??= { code: null, signal: 'SIGKILL' }
  }

  crash(): void {
    this.death ??= { code: 1, signal: null }
  }

  closePort(): void {
    this.ports = this.ports.slice(0, -1)
  }

  /** As `cluster.worker.disconnect()` does. */
  disconnect(): void {
    this.isConnected = false
    this.ports = []
  }

  block(forMs: number, isSuspended = false): void {
    const since = this.#around.now()
    this.blocked ??= { since, until: since + forMs, isSuspended }
  }

  /** Runs the main thread. @param replica What its replica would report now. */
  step(replica: Report): void {
    const now = this.#around.now()
    if (this.death !== undefined || now < (this.blocked?.until ?? 0)) return
    // As in Node, a timer that is due runs before the messages that have arrived.
    if (now >= this.#breakAt && this.release === 'crashes late') return this.crash()
    if (now >= this.#breakAt && this.release === 'blocks') {
      this.blocked = { since: this.blocked?.since ?? now, until: Infinity, isSuspended: false }
      return
    }
    if (now >= this.#breakAt && this.release === 'closes its port') this.ports = []
    this.blocked = undefined
    if (this.#inbox.length > 0) this.#beatAt = 0
    for (const order of this.#inbox.splice(0)) this.#carryOut(order, now)
    if (now >= this.#beatAt) this.#beat(false)
    this.#report(replica)
    if (this.#drainEnd === undefined) return this.#runProgram(replica.inSync, now)
    if (this.job !== undefined && now < this.#drainEnd + SHUTDOWN_MS) return
    this.#beat(true)
    this.death = { code: 0, signal: null }
  }

  #carryOut(order: Order, now: number): void {
    if (order.act === 'ping') this.#isPinged = true
    else this.#isClosing = true
    if (order.act === 'drain') this.#drainEnd = now + order.drainMs
    if (order.act === 'endDrain') this.#drainEnd = Math.min(this.#drainEnd ?? now, now)
  }

  #runProgram(isInSync: boolean, now: number): void {
    const { release } = this
    if (release === 'crashes at once') return this.crash()
    this.hasJoined = now >= this.#joinAt
    if (isInSync && this.#listenAt === Infinity && release !== 'never listens') {
      this.#listenAt = this.#soon(300)
      if (release !== 'never announces') this.#announceAt = this.#listenAt + 100
      this.#breakAt = this.#listenAt + 300
    }
    while (now >= this.#listenAt && this.isConnected && this.#opened < PORTS.length) {
      const warmsUp = release === (this.#opened === 0 ? 'warms up' : 'warms up between its ports')
      if (warmsUp && !this.#hasWarmedUp) {
        this.#hasWarmedUp = true
        return this.block(WARM_UP_MS)
      }
      this.ports = [...this.ports, PORTS[this.#opened++]!]
      this.events.onListening()
      this.events.onConnection(this.ports.at(-1)!)
    }
    if (now >= this.#announceAt && !this.hasAnnounced && this.isConnected) {
      this.hasAnnounced = true
      this.droppedPorts = PORTS.filter((port) => !this.ports.includes(port))
      this.events.onReadyMessage()
    }
  }

  #report(replica: Report): void {
    const own = {
      isPinged: this.#isPinged,
      haveRequestsEnded: this.#isClosing,
      excessiveBytes: this.leaks ? 2 ** 30 : undefined,
      work: this.hasConsumer ? [CONSUMER] : [],
    }
    const last = this.reported
    const isSame =
      replica === this.#replica &&
      own.isPinged === last?.isPinged &&
      own.haveRequestsEnded === last.haveRequestsEnded &&
      own.work.length === last.work?.length &&
      own.excessiveBytes === last.excessiveBytes
    if (isSame || !this.isConnected) return
    this.#replica = replica
    this.reported = { ...replica, ...own }
    this.events.onReport(this.reported)
  }

  #beat(isExiting: boolean): void {
    this.#beatAt = this.#around.now() + HEARTBEAT_MS - 1
    if (!this.isConnected) return
    const work = { requests: 0, jobs: this.#isClosing && this.job ? [this.job] : [] }
    this.hasReportedJob = !isExiting && work.jobs.length > 0
    const residentBytes = this.leaks ? 2 ** 30 : 2 ** 26
    this.events.onHeartbeat({ residentBytes, delayMs: 0, [isExiting ? 'cutOff' : 'running']: work })
  }

  #soon(maxMs: number): number {
    return this.#around.now() + this.#around.random.range(0, maxMs)
  }
}
