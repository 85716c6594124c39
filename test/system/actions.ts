/**
 * The requests to a remote replica. Only data is transferred; see remote-program.ts for the
 * meaning.
 */
import type { JoinInternals } from '../../lib/app/join/join.js'
import type { JoinOptions } from '../../lib/app/join/join-options.js'
import type { CreateOptions } from '../../lib/app/api/request-body.js'
import type { SessionState } from '../../lib/app/session/lifecycle/session-events.js'
import type { Reconfiguration, Status, Voter } from '../../lib/app/session/handle.js'
import type { Stat } from '../../lib/core/protocol/stat.js'

/** The number of a session of that process; 0 is the one from `join`. */
export type SessionNumber = number

export interface Joined {
  readonly id: number
  readonly session: number
  readonly timeout: number
}

/** One reported change of a session's state. */
export interface StateSeen {
  readonly session: SessionNumber
  readonly state: SessionState
  readonly code: string | undefined
  /** Wall clock, ms. */
  readonly at: number
}

export interface WriterReport {
  readonly writes: number
  readonly longestGapMs: number
}

export interface BlockReport {
  readonly aliveBefore: boolean
  /** Read by the first instruction after the block. */
  readonly aliveAfter: boolean
  readonly stateAfter: SessionState
}

export interface Actions {
  join(options: JoinOptions, internals: JoinInternals | undefined): Joined
  openSession(timeout: number): Joined & { readonly number: SessionNumber }
  create(path: string, data: string, options?: CreateOptions, number?: SessionNumber): string
  /** Pipelined: all issued before the first is answered. */
  createMany(parent: string, first: number, count: number, bytes: number): void
  setMany(path: string, count: number, bytes: number): Stat
  /** Sends requests without waiting for them; `settled` returns how many were answered by now. */
  issue(parent: string, first: number, count: number): void
  settled(): { readonly resolved: number; readonly rejected: number }
  setData(path: string, data: string, version?: number): Stat
  delete(path: string): void
  exists(path: string): boolean
  /** From memory, without a request to others. */
  children(path: string): string[]
  data(path: string): string
  sync(): void
  status(): Status
  reconfigure(change: Reconfiguration): readonly Voter[]
  metrics(): Readonly<Record<string, number>>
  states(): readonly StateSeen[]
  state(number?: SessionNumber): { readonly state: SessionState; readonly alive: boolean }
  /** Blocks the main thread for this time. */
  block(ms: number): BlockReport
  /** Creates `<path>.begun`, then blocks the main thread until `path` exists. */
  blockUntil(path: string): BlockReport
  startWriter(path: string, pauseMs?: number): void
  stopWriter(): WriterReport
  /** Reads the file and closes it again, as a backup script would. */
  readFile(path: string): number
  closeSession(number: SessionNumber): void
  close(timeout?: number): { readonly ms: number }
  drain(): boolean
  exit(): void
  memory(): { readonly heapUsed: number; readonly rss: number }
}

/** Parent → child. */
export interface Call {
  readonly number: number
  readonly action: keyof Actions
  readonly args: readonly unknown[]
}

/** Child → parent. */
export type Reply =
  | { readonly number: number; readonly value: unknown }
  | { readonly number: number; readonly error: { readonly code: string; readonly message: string } }
