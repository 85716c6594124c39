/**
 * Everything that the supervisor needs from outside: a clock, random numbers and processes. The
 * files of this folder use nothing else, so a simulation can run them under virtual time.
 */
import { Log } from '../../app/api/log.js'
import type { Heartbeat, Order } from '../messages.js'
import type { CheckedWorkers } from '../options.js'
import type { Report } from '../report.js'
import type { Death } from '../worker-status.js'

export const log: Log = new Log('workers')

export type Cancel = () => void

export interface Machine {
  /** Returns monotonic ms. */
  now(): number
  after(delayMs: number, run: () => void): Cancel
  /** Unlike that of `after`, this timer does not keep the primary running. */
  every(intervalMs: number, run: () => void): Cancel
  /** Both ends are included. */
  randomBetween(min: number, max: number): number
  /** Starts a process for that worker, or throws. No event comes before this call has returned. */
  launch(number: number, events: ProcessEvents): WorkerProcess
  /** Returns those of the processes that a signal has suspended. */
  stoppedAmong(pids: readonly number[]): readonly number[]
  /** Returns a warning if one more process does not fit into the memory beside these. */
  overlapWarning(residentBytes: readonly number[]): string | undefined
}

export interface WorkerProcess {
  /** `undefined` if the process could not be started. */
  readonly pid: number | undefined
  /** The real path of its program. */
  readonly release: string
  /** The number of ports on which it listens through the primary. */
  readonly portCount: number
  /** The names of those that the program has chosen, such as `port 8080`. */
  readonly ports: readonly string[]
  /** False once its channel to the primary is closed. */
  readonly isConnected: boolean
  send(order: Order): void
  /** Sends SIGTERM. */
  terminate(): void
  /** Sends SIGKILL. */
  kill(): void
}

/** `onExit` is the last event of a process. */
export interface ProcessEvents {
  onReport(report: Report): void
  onHeartbeat(heartbeat: Heartbeat): void
  onListening(): void
  /** A client has connected to that port. */
  onConnection(port: string): void
  /** @param code A short reason, such as `EADDRINUSE`. */
  onListenError(port: string, code: string): void
  /** The program has called `process.send('ready')`, as for pm2. */
  onReadyMessage(): void
  /** The process has opened the wrong data, and must not run. */
  onObjection(reason: string): void
  /** The process may run, but the operator must know. */
  onWarning(text: string): void
  /** The process has opened other data than the one before it. */
  onMove(text: string): void
  onExit(death: Death): void
}

/** A message for the operator. Only `vivarium start` shows other kinds than warnings. */
export interface Notice {
  readonly kind: 'warning' | 'note' | 'cutOff'
  readonly text: string
}

/** What the parts of one supervisor share. */
export interface Context {
  readonly machine: Machine
  readonly settings: CheckedWorkers
  readonly notify: (kind: Notice['kind'], text: string) => void
}
