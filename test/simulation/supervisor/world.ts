/** The real supervisor on a simulated machine, under virtual time. */
import type { Order } from '../../../lib/cluster/messages.js'
import { checkWorkersOptions } from '../../../lib/cluster/options.js'
import type { CheckedWorkers, WorkersOptions } from '../../../lib/cluster/options.js'
import type {
  Cancel,
  Machine,
  Notice,
  ProcessEvents,
} from '../../../lib/cluster/supervisor/machine.js'
import { Supervisor } from '../../../lib/cluster/supervisor/supervisor.js'
import type { Random } from '../../../lib/core/base/random.js'
import { Scheduler } from '../../../lib/testing/scheduler.js'
import { SimulatedProcess } from './process.js'
import type { Release } from './process.js'
import { Votes } from './votes.js'

const STEP_MS = 100

export type Signal = Order | { act: 'terminate' } | { act: 'kill' }
export type Flags = Partial<
  Pick<CheckedWorkers, 'waitsForReady' | 'hasStrictPorts' | 'needsSamePorts' | 'drainMs' | 'hangMs'>
>

export interface Observer {
  onLaunch(child: SimulatedProcess): void
  onOrder(child: SimulatedProcess, order: Signal): void
  onExit(child: SimulatedProcess): void
  onStep(): void
}

export class World implements Machine {
  readonly random: Random
  readonly settings: CheckedWorkers
  readonly supervisor: Supervisor
  readonly votes: Votes
  readonly notices: Notice[] = []
  /** The pending timers of the supervisor. */
  readonly timers: Set<object> = new Set()
  processes: readonly SimulatedProcess[] = []
  /** What the next process runs. */
  release: Release = 'good'
  memoryBytes: number = Infinity
  observer: Observer | undefined
  /** Adding to it is a pause of the whole machine. */
  offsetMs = 0
  readonly #scheduler = new Scheduler()
  #launches = 0
  #print: ((line: string) => void) | undefined
  #lastListing = ''

  constructor(random: Random, options: Partial<WorkersOptions>, flags: Flags = {}) {
    this.random = random
    this.settings = { ...checkWorkersOptions({ exec: '/a.js', size: 1, ...options }), ...flags }
    this.votes = new Votes(options.size ?? 1)
    this.supervisor = new Supervisor(this, this.settings, (status) =>
      this.#print?.(`status ${JSON.stringify(status)}`),
    )
    this.supervisor.onNotice((notice) => this.notices.push(notice))
    this.#step()
  }

  /** Prints everything that can be seen from outside the supervisor. */
  record(print: (line: string) => void): void {
    this.#print = print
  }

  /** Like a real clock, it never returns the same time twice. */
  now(): number {
    return this.#scheduler.now + (this.offsetMs += 1e-7)
  }

  after(delayMs: number, run: () => void): Cancel {
    const due = this.#scheduler.after(delayMs, () => {
      this.timers.delete(due)
      this.#scheduler.isTouched = true
      run()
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

  launch(number: number, events: ProcessEvents): SimulatedProcess {
    if (this.release === 'cannot be launched') throw new Error('ENOENT')
    const child = new SimulatedProcess(++this.#launches, number, this.release, events, this)
    this.processes = [...this.processes, child]
    this.#print?.(`process ${child.pid} starts as worker ${number}`)
    this.observer?.onLaunch(child)
    return child
  }

  stoppedAmong(): number[] {
    return this.processes.filter(({ blocked }) => blocked?.isSuspended).map(({ pid }) => pid)
  }

  overlapWarning(residentBytes: readonly number[]): string | undefined {
    const bytes = residentBytes.reduce((sum, each) => sum + each, Math.max(...residentBytes))
    return bytes > this.memoryBytes ? 'one more process does not fit' : undefined
  }

  onOrder(child: SimulatedProcess, order: Signal): void {
    this.#print?.(`process ${child.pid} gets ${JSON.stringify(order)}`)
    this.observer?.onOrder(child, order)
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
    this.#scheduler.isTouched = true
    for (const child of this.processes) {
      if (child.death === undefined) continue
      this.processes = this.processes.filter((each) => each !== child)
      this.#print?.(`process ${child.pid} exits with ${JSON.stringify(child.death)}`)
      child.events.onExit(child.death)
      this.observer?.onExit(child)
    }
    this.votes.step(this.processes, this.now())
    for (const child of this.processes) child.step(this.votes.reportOf(child))
    this.observer?.onStep()
    if (this.#print !== undefined) this.#printListing(this.#print)
  }

  /** What `vivarium workers` and a waiting command would say, if that has changed. */
  #printListing(print: (line: string) => void): void {
    const rows = this.supervisor.health().map(({ pid, state, problem }) => [pid, state, problem])
    const listing = `lists ${JSON.stringify(rows)}, and waits for ${this.supervisor.awaited(0).join('; ')}`
    if (listing !== this.#lastListing) print(listing)
    this.#lastListing = listing
  }
}
