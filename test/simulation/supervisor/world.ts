/** The real supervisor on a simulated machine, under virtual time. */
import type { Order } from '../../../lib/cluster/messages.js'
import { checkWorkersOptions } from '../../../lib/cluster/options.js'
import type { Settings, WorkersOptions } from '../../../lib/cluster/options.js'
import type {
  Cancel,
  Launch,
  Machine,
  Notice,
  ProcessEvents,
} from '../../../lib/cluster/supervisor/machine.js'
import { Supervisor } from '../../../lib/cluster/supervisor/supervisor.js'
import type { WorkerStatus } from '../../../lib/cluster/worker-status.js'
import type { Random } from '../../../lib/core/base/random.js'
import { Scheduler } from '../../../lib/testing/scheduler.js'
import { SimulatedProcess } from './process.js'
import type { Release } from './process.js'
import { Votes } from './votes.js'

const STEP_MS = 200

export type Signal = Order | { readonly act: 'SIGTERM' | 'SIGKILL' }

export interface Observer {
  /** @param child `undefined` if the launch has failed. */
  onLaunch(number: number, child: SimulatedProcess | undefined, isByTimer: boolean): void
  onReady(child: SimulatedProcess): void
  onOrder(child: SimulatedProcess, order: Signal): void
  onExit(child: SimulatedProcess): void
  onStatus(status: WorkerStatus): void
  onStep(): void
}

export class World implements Machine {
  readonly random: Random
  readonly settings: Settings
  readonly supervisor: Supervisor
  readonly votes: Votes
  readonly notices: Notice[] = []
  /** The pending timers of the supervisor. */
  readonly timers: Set<object> = new Set()
  processes: readonly SimulatedProcess[] = []
  /** What the next process runs. */
  link: Release = 'good'
  observer: Partial<Observer> = {}
  print: ((line: string) => void) | undefined
  /** Adding to it is a pause of the whole machine. */
  offsetMs = 0
  readonly #scheduler = new Scheduler()
  #launches = 0
  #isInTimer = false

  constructor(random: Random, options: Partial<WorkersOptions>) {
    this.random = random
    this.settings = checkWorkersOptions({ exec: '/a.js', size: 1, workers: 1, ...options })
    this.votes = new Votes(options.size ?? 1)
    this.supervisor = new Supervisor(this, this.settings, (status) =>
      this.observer.onStatus?.(status),
    )
    this.supervisor.onNotice((notice) => {
      this.notices.push(notice)
      this.print?.(notice.text)
    })
    this.#step()
  }

  now(): number {
    return this.#scheduler.now + this.offsetMs
  }

  after(delayMs: number, run: () => void): Cancel {
    const due = this.#scheduler.after(delayMs, () => {
      this.timers.delete(due)
      this.touch()
      this.#isInTimer = true
      run()
      this.#isInTimer = false
    })
    this.timers.add(due)
    return () => {
      due.isCancelled = true
      this.timers.delete(due)
    }
  }

  every(intervalMs: number, run: () => void): Cancel {
    const fire = (): void => {
      cancel = this.after(intervalMs, fire)
      run()
    }
    let cancel = this.after(intervalMs, fire)
    return () => cancel()
  }

  randomBetween(min: number, max: number): number {
    return this.random.range(min, max)
  }

  release(): string {
    return this.link
  }

  launch(launch: Launch, events: ProcessEvents): SimulatedProcess {
    if (this.link === 'cannot be launched') {
      this.observer.onLaunch?.(launch.number, undefined, this.#isInTimer)
      throw new Error('ENOENT')
    }
    const child = new SimulatedProcess(++this.#launches, launch, events, this)
    this.processes = [...this.processes, child]
    this.print?.(`process ${child.pid} starts as worker ${child.number}: ${child.release}`)
    this.observer.onLaunch?.(child.number, child, this.#isInTimer)
    return child
  }

  stoppedAmong(): number[] {
    return this.processes.filter(({ blocked }) => blocked?.isSuspended).map(({ pid }) => pid)
  }

  onReady(child: SimulatedProcess): void {
    this.print?.(`process ${child.pid} is ready`)
    this.observer.onReady?.(child)
  }

  onOrder(child: SimulatedProcess, order: Signal): void {
    if (order.act !== 'restarts') this.print?.(`process ${child.pid} gets ${JSON.stringify(order)}`)
    this.observer.onOrder?.(child, order)
  }

  /** Must be called with each event for the supervisor, so that its promises go on. */
  touch(): void {
    this.#scheduler.isTouched = true
  }

  /** Resolves with true as soon as `isDone` returns true, or with false after `ms`. */
  async advance(ms: number, isDone?: () => boolean): Promise<boolean> {
    await this.#scheduler.drain()
    await this.#scheduler.drain()
    return this.#scheduler.runUntil(this.#scheduler.now + ms, isDone)
  }

  /** Lets time pass until the promise has settled. */
  async finish<T>(promise: Promise<T>, limitMs = 3_600_000): Promise<T> {
    let isSettled = false
    void Promise.allSettled([promise]).then(() => (isSettled = true))
    if (await this.advance(limitMs, () => isSettled)) return promise
    throw new Error(`a call still waits for ${this.supervisor.awaited(0).join(', ')}`)
  }

  #step(): void {
    this.#scheduler.after(STEP_MS, () => this.#step())
    this.observer.onStep?.()
    for (const child of this.processes) {
      if (child.death === undefined) continue
      this.processes = this.processes.filter((each) => each !== child)
      this.print?.(`process ${child.pid} exits with ${child.death.signal ?? child.death.code}`)
      this.touch()
      child.events.onExit(child.death)
      this.observer.onExit?.(child)
    }
    const now = this.now()
    this.votes.step(this.processes, now)
    // The singleton runs in the oldest process, and moves when that has exited.
    const holder = this.processes.find(({ announced }) => announced !== undefined)
    if (holder?.release === 'hangs with the singleton') holder.block(Infinity)
    // As in the real primary, promises go on between the messages of different processes.
    for (const child of this.processes)
      this.#scheduler.after(0, () => child.step(this.votes.reportOf(child), now))
  }
}
