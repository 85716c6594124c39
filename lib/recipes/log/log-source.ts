/**
 * What a log does differently on a replica and on a client. A replica reads the log's znodes
 * from its own tree (replica-source.ts), and a client from a cache (client-source.ts).
 */
import type { Acl } from '../../core/protocol/acl.js'
import type { Stat } from '../common/persistent-watch.js'

export interface LogSource {
  /**
   * True if the znodes come from a server. A load then needs requests, and watch events can skip
   * states.
   */
  readonly isRemote: boolean
  /** True if the znodes show one point in time, and all their watch events have fired. */
  readonly isExact: boolean
  /** True if other processes have just been compacting faster than this one can read. */
  readonly isOutrun: boolean
  /** The stat of the log's path; `undefined` if that znode is missing or not loaded. */
  readonly stat: Pick<Stat, 'czxid' | 'aversion'> | undefined
  /** True if `childAcl` and `nextPosition` are right, so that a batch may be written. */
  readonly isPrepared: boolean
  /**
   * The position that the next batch gets. It may be `Infinity` instead, unless an import has reset
   * it to that of the last batch or lower.
   */
  readonly nextPosition: number
  /** True if the sequence numbers have run out, so that new batches must be unnumbered. */
  readonly isExhausted: boolean

  /** Returns the ACL for batches and checkpoints: that of the path, because rows may be secrets. */
  childAcl(): readonly Acl[] | undefined
  /** Tells whether a session is alive; `undefined` if this process cannot see that. */
  hasSession(id: number | string): boolean | undefined
  /** Starts working towards `isExact`. */
  seekExact(): void
  /** Waits until `isExact` is true, or for `release`. */
  whenExact(): Promise<void> | undefined
  /** Creates the log's path, if `prepare` needs it. */
  create(): Promise<void> | undefined
  /** Waits until `isPrepared` is true, or the path turns out to be missing. */
  prepare(): Promise<void> | undefined
  /** Call this after a load, with the position of the last batch. It can reset `isPrepared`. */
  checkPosition(position: number): void
  /**
   * Call this if a batch got no usable sequence number.
   *
   * @returns false if this source's numbers cannot run out.
   */
  markExhausted(): boolean
  release(): void
}
