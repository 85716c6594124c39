/** The messages between a member of the rounds and its parent process. */
import type { Reconfiguration } from '../../../lib/app/session/handle.js'
import type { JoinOptions } from '../../../lib/app/join/join-options.js'

export interface MemberOptions {
  readonly number: number
  readonly membership: JoinOptions
  /** Writes a second, on average. */
  readonly rate: number
}

export type Order =
  | { readonly kind: 'change'; readonly number: number; readonly change: Reconfiguration }
  /** Ends the writing, and answers when every write is settled. */
  | { readonly kind: 'rest'; readonly number: number }
  | { readonly kind: 'go'; readonly number: number }
  | { readonly kind: 'read'; readonly number: number; readonly paths: readonly string[] }

export interface Counter {
  readonly data: string
  readonly version: number
}

/** A member writes 1, 2, 3 … to its own znode, so that each write has its version. */
export interface Progress {
  readonly kind: 'progress'
  readonly path: string
  readonly sent: number
  readonly acked: number
  /** Longest time between two answers. */
  readonly gapMs: number
  readonly voters: readonly number[]
  readonly established: boolean
}

export interface Answer {
  readonly kind: 'answer'
  readonly number: number
  readonly error?: string
  readonly counters?: readonly (Counter | undefined)[]
}

export type Told = Progress | Answer
