/**
 * The messages between an instance and its platform. All times are ms of the machine's monotonic
 * clock.
 */

export type Order =
  /** The network is ready. */
  | 'start'
  /** Keeps the lock until it is lost. */
  | 'cling'
  /** Asks for the version of every znode that is written. */
  | 'read'

/**
 * An instance writes its own znode again and again. The write number `count` must give it that
 * version.
 */
export interface Write {
  readonly kind: 'write'
  readonly path: string
  readonly count: number
  readonly version: number
  readonly waitedMs: number
}

/**
 * The lock was held at `from` and at `until`. The holder has raised a shared counter to `count`.
 */
export interface Hold {
  readonly kind: 'hold'
  readonly token: number
  readonly count: number
  readonly from: number
  readonly until: number
}

export interface Status {
  readonly kind: 'status'
  readonly id: number
  readonly isLeader: boolean
  readonly isSettled: boolean
  readonly voters: readonly number[]
}

export type Told =
  | Write
  | Hold
  | Status
  | { readonly kind: 'spawned' | 'clinging' }
  | { readonly kind: 'failure'; readonly error: string }
  | { readonly kind: 'versions'; readonly versions: Readonly<Record<string, number>> }

export const COUNTER = '/counter'
