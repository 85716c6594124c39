/** A simulated worker process: its program, its preload, and its shutdown. */
import { CLOSING_MS, HEARTBEAT_MS } from '../../../lib/cluster/messages.js'
import type { Order } from '../../../lib/cluster/messages.js'
import { NO_OFFERS } from '../../../lib/cluster/offers.js'
import type { Offers } from '../../../lib/cluster/offers.js'
import type { Report, ShutdownReport } from '../../../lib/cluster/report.js'
import type {
  Launch,
  ProcessEvents,
  WorkerProcess,
} from '../../../lib/cluster/supervisor/machine.js'
import type { Death } from '../../../lib/cluster/worker-status.js'
import type { World } from './world.js'

/** `warms up` blocks before it is ready. */
export const SOUND_RELEASES = ['good', 'also good', 'warms up'] as const
/** After `offers more`, the sound releases lack something. */
export const BROKEN_RELEASES = [
  'offers more',
  'cannot be launched',
  'crashes at once',
  'crashes late',
  'never joins',
  'lacks ready()',
  'starts halfway',
  'lacks the port',
  'lacks the queue',
  'opens other data',
  'hangs at once',
  'hangs with the singleton',
  'loses the queue later',
] as const
export type Release = (typeof SOUND_RELEASES)[number] | (typeof BROKEN_RELEASES)[number]

/** What the program does about SIGTERM. The last two have a listener of their own. */
export const MANNERS = ['shuts down', 'has a long timeout', 'exits at once', 'ignores it'] as const

export const PORT = 'port 8080'
export const QUEUE = 'the consumer of /jobs'
const NAMES: Partial<Record<Release, readonly string[]>> = {
  'offers more': [PORT, QUEUE, 'port 9090'],
  'starts halfway': [PORT],
  'lacks the port': [QUEUE],
  'lacks the queue': [PORT],
}
const WARM_UP_MS = 8000
const LONG_TIMEOUT_MS = 25_000

export class SimulatedProcess implements WorkerProcess {
  readonly pid: number
  readonly number: number
  readonly release: Release
  readonly startedAt: number
  readonly events: ProcessEvents
  isConnected = true
  isHeldUp = false
  /** What it really offers, what it has last told the primary, and what it had at `ready`. */
  actual: Offers = NO_OFFERS
  offers: Offers = NO_OFFERS
  announced: Offers | undefined
  announcedAt: number = Infinity
  reported: Report | undefined
  /** Replaces members of each report. */
  says: Partial<Report> = {}
  /** The main thread does nothing until then. A suspension also stops the replica. */
  blocked: { readonly since: number; until: number; readonly isSuspended: boolean } | undefined
  /** When its event loop has last run: at all, with a leader, and with all that it announced. */
  ranAt: number = -Infinity
  ledAt: number = -Infinity
  wholeAt: number = -Infinity
  /** When its event loop has found that it has no leader. */
  leaderlessSince: number = Infinity
  manner: (typeof MANNERS)[number] = 'shuts down'
  /** When its job and its request would be finished. */
  jobEnd: number = -Infinity
  requestEnd: number = -Infinity
  /** Its last backup, if it has an archive. */
  save: { readonly ms: number; readonly fails: boolean } | undefined
  lastSave: ShutdownReport['lastSave']
  /** The end of the time that its shutdown has claimed. */
  allowedUntil = 0
  lost: { readonly job: boolean; readonly request: boolean } = { job: false, request: false }
  /** Set when it is about to exit. */
  death: Death | undefined
  readonly #world: World
  readonly #launch: Launch
  readonly #inbox: Order[] = []
  readonly #joinAt: number
  #readyAt = Infinity
  #breakAt = Infinity
  #beatAt = 0
  #replica: Report | undefined
  #ping: number | undefined
  /** The phases of the shutdown end at these times. */
  #drainEnd: number | undefined
  #workEnd: number | undefined
  #saveEnd: number | undefined

  constructor(pid: number, launch: Launch, events: ProcessEvents, world: World) {
    this.pid = pid
    this.number = launch.number
    this.release = world.link
    this.events = events
    this.startedAt = world.now()
    this.#world = world
    this.#launch = launch
    this.#joinAt = this.startedAt + world.random.range(0, 1500)
  }

  get hasJoined(): boolean {
    return this.actual.data.length > 0
  }

  get isShuttingDown(): boolean {
    return this.#drainEnd !== undefined
  }

  get blockedMs(): number {
    return this.blocked === undefined ? 0 : this.#world.now() - this.ranAt
  }

  send(order: Order): void {
    if (!this.isConnected) return
    this.#world.onOrder(this, order)
    this.#inbox.push(order)
  }

  kill(signal: 'SIGTERM' | 'SIGKILL'): void {
    this.#world.onOrder(this, { act: signal })
    if (signal === 'SIGKILL' || this.reported === undefined) this.exit(null, signal)
    else this.#inbox.push({ act: 'stop', drainMs: 0, blamesJobs: false })
  }

  exit(code: number | null, signal: string | null = null): void {
    if (this.death !== undefined) return
    this.death = { code, signal }
    if (code !== null) this.#report()
    this.#giveUpWork()
  }

  lose(name: string): void {
    if (!this.actual.names.includes(name)) return
    this.actual = { ...this.actual, names: this.actual.names.filter((each) => each !== name) }
  }

  block(forMs: number, isSuspended = false): void {
    const since = this.#world.now()
    if (this.reported !== undefined) this.blocked ??= { since, until: since + forMs, isSuspended }
  }

  /** Runs the main thread. @param replica What its replica would report now. */
  step(replica: Report, now: number): void {
    if (this.death !== undefined || now < (this.blocked?.until ?? 0)) return
    this.blocked = undefined
    // As in Node, a timer that is due runs before the messages that have arrived.
    if (now >= this.#breakAt) this.#break()
    if (this.death !== undefined || this.blocked !== undefined) return
    const isDue = now >= this.#beatAt || this.#inbox.length > 0 || replica !== this.#replica
    this.#replica = replica
    this.ranAt = now
    if (replica.inSync) this.ledAt = now
    const isLeaderless = this.hasJoined && !replica.inSync
    this.leaderlessSince = isLeaderless ? Math.min(this.leaderlessSince, now) : Infinity
    if (this.isConnected && this.actual === (this.announced ?? this.actual)) this.wholeAt = now
    for (const order of this.#inbox.splice(0)) {
      if (order.act === 'ping') this.#ping = order.ping
      if (order.act === 'stop')
        this.#drainEnd = Math.min(this.#drainEnd ?? Infinity, now + order.drainMs)
    }
    if (isDue) this.#report()
    if (this.#drainEnd === undefined) this.#start(replica.inSync, now)
    else this.#shutDown(this.#drainEnd, now)
  }

  #start(isInSync: boolean, now: number): void {
    const { release } = this
    if (release === 'crashes at once') return this.exit(1)
    if (!this.hasJoined) return now < this.#joinAt ? undefined : this.#join()
    if (isInSync && this.#readyAt === Infinity) {
      this.#readyAt = now + this.#world.random.range(1, 300)
      if (release === 'warms up') this.block(WARM_UP_MS)
    }
    if (now < this.#readyAt || this.#breakAt !== Infinity) return
    this.#breakAt = now + (release === 'hangs at once' ? 0 : this.#world.random.range(0, 6000))
    this.actual = { ...this.actual, names: NAMES[release] ?? [PORT, QUEUE] }
    this.#report()
    if (release === 'lacks ready()' || release === 'starts halfway' || !this.isConnected) return
    this.announced = this.actual
    this.announcedAt = now
    this.#world.onReady(this)
    this.events.onReady(this.actual)
  }

  #join(): void {
    if (this.release === 'never joins') return
    const place = this.release === 'opens other data' ? '/other' : '/data'
    const { former, mayMove } = this.#launch.guard
    if (!mayMove && former.some((each) => each.place !== place)) return this.exit(1)
    this.actual = { names: [], data: [{ place, id: undefined, isDirectory: true }] }
  }

  #break(): void {
    const { release } = this
    if (release === 'crashes late') this.exit(1)
    if (release === 'hangs at once') this.block(Infinity)
    if (release === 'loses the queue later' && this.actual === this.announced) this.lose(QUEUE)
  }

  #shutDown(drainEnd: number, now: number): void {
    if (this.manner === 'ignores it') return
    if (this.manner === 'exits at once') return this.exit(this.isConnected ? 0 : 1)
    if (this.#workEnd === undefined) {
      if (now < Math.min(drainEnd, this.jobEnd)) return
      const usualMs = this.#world.settings.stopMs - CLOSING_MS
      this.#workEnd = now + (this.manner === 'shuts down' ? usualMs : LONG_TIMEOUT_MS)
      this.allowedUntil = this.#workEnd + CLOSING_MS
      this.#report()
    }
    if (now < Math.min(this.#workEnd, Math.max(this.jobEnd, this.requestEnd))) return
    if (this.#saveEnd === undefined) {
      this.#giveUpWork()
      this.#saveEnd = now + (this.save?.ms ?? 0)
      this.lastSave = this.save && 'running'
      this.#report()
    }
    if (now < this.#saveEnd) return
    this.lastSave = this.save?.fails === true ? 'failed' : undefined
    this.exit(this.lost.request || this.lastSave === 'failed' ? 1 : 0)
  }

  #giveUpWork(): void {
    const [now, { job, request }] = [this.#world.now(), this.lost]
    this.lost = { job: job || now < this.jobEnd, request: request || now < this.requestEnd }
    this.jobEnd = this.requestEnd = -Infinity
  }

  #report(): void {
    const now = this.#world.now()
    this.#beatAt = now + HEARTBEAT_MS - 1
    if (!this.isConnected || this.#replica === undefined) return
    const work = (job: boolean, request: boolean): ShutdownReport['running'] => ({
      jobs: job ? [`job ${this.pid}`] : [],
      requests: Number(request),
    })
    const shutdown = this.isShuttingDown && {
      running: work(now < this.jobEnd, now < this.requestEnd),
      cutOff: work(this.lost.job, this.lost.request),
      restMs: Math.max(this.allowedUntil - now, 0),
      lastSave: this.#saveEnd === undefined ? this.save && ('due' as const) : this.lastSave,
      isFinal: this.death !== undefined,
    }
    this.offers = this.actual
    this.reported = Object.assign(
      { ping: this.#ping, residentBytes: 2 ** 26, delayMs: 0, shutdown: shutdown || undefined },
      this.#replica,
      this.says,
    )
    this.#world.touch()
    this.events.onReport(this.reported)
  }
}
