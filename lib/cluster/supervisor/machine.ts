/**
 * Everything that the supervisor needs from outside: a clock, random numbers and processes. The
 * files of this folder use nothing else, so a simulation can run them under virtual time.
 */
import { Log } from '../../app/api/log.js'
import type { DataGuard, Order } from '../messages.js'
import type { Offers } from '../offers.js'
import type { Settings } from '../options.js'
import type { Report } from '../report.js'
import type { Death } from '../worker-status.js'

export const log: Log = new Log('workers')

/** The interval of the supervisor's periodic checks. */
export const CHECK_MS = 250

export type Cancel = () => void

export interface Machine {
  /** Returns monotonic ms. */
  now(): number
  after(delayMs: number, run: () => void): Cancel
  /** Unlike that of `after`, this timer does not keep the primary running. */
  every(intervalMs: number, run: () => void): Cancel
  /** Both ends are included. */
  randomBetween(min: number, max: number): number
  /** Returns the real path of the program that a new process would run. */
  release(): string
  /** Starts a process, or throws. No event comes before this call has returned. */
  launch(launch: Launch, events: ProcessEvents): WorkerProcess
  /** Returns those of the processes that a signal has suspended. */
  stoppedAmong(pids: readonly number[]): readonly number[]
}

export interface Launch {
  /** The number of the worker. */
  readonly number: number
  readonly guard: DataGuard
  readonly restarts: number
}

export interface WorkerProcess {
  /** `undefined` if the process could not be started. */
  readonly pid: number | undefined
  /** The real path of its program. */
  readonly release: string
  /** What it offers now. */
  readonly offers: Offers
  /** False once its channel to the primary is closed. */
  readonly isConnected: boolean
  /** True while it may be blocked by the reader of its output. */
  readonly isHeldUp: boolean
  send(order: Order): void
  kill(signal: 'SIGTERM' | 'SIGKILL'): void
}

/** `onExit` is the last event of a process. */
export interface ProcessEvents {
  onReport(report: Report): void
  /** The program has called `ready`, and has offered this. It happens at most once. */
  onReady(offers: Offers): void
  /** The process may run, but the operator must know. */
  onWarning(text: string): void
  onExit(death: Death): void
}

/** A message for the operator. Only `vivarium start` shows notes. */
export interface Notice {
  readonly kind: 'warning' | 'note' | 'cutOff'
  readonly text: string
}

/** What the parts of one supervisor share. */
export interface Context {
  readonly machine: Machine
  readonly settings: Settings
  readonly notify: (kind: Notice['kind'], text: string) => void
}
