/**
 * The observations that checkers get. They are plain data, so that a checker's test can spell out a
 * history. Zxids order them. `number` identifies a session or a request of the workload within the
 * run.
 */
import type { Identity } from '../../../lib/core/protocol/acl.js'
import type { OperationResult, RequestBody, SessionId } from '../../../lib/core/protocol/request.js'
import type { Stat } from '../../../lib/core/protocol/stat.js'
import type { WatchEvent, WatchKind } from '../../../lib/core/protocol/watch-event.js'
import type { Zxid } from '../../../lib/core/protocol/zxid.js'
import type { Txn } from '../../../lib/core/tree/txn.js'
import type { Entry } from '../../../lib/core/zab/entry.js'
import type { InsideObservation } from './inside.js'

/** The result of a read of one znode. */
export interface Shown {
  readonly stat: Stat
  /** Set for `getData`. */
  readonly data?: string
  /** Set for `getChildren`. */
  readonly children?: readonly string[]
}

export type ReadKind = 'exists' | 'getData' | 'getChildren'

/** A request of the workload, whole. `at` is true time, ms, here and below. */
export interface Asked {
  readonly kind: 'asked'
  readonly at: number
  readonly request: number
  readonly view: number
  readonly session: SessionId
  /** For a remote session: the txn that attached it to this View. */
  readonly attached?: Zxid
  /**
   * The number of the request in its session, from 1. A remote session counts again at each View.
   */
  readonly cxid: number
  readonly body: RequestBody
  /** The identities of the requester; absent if it is anonymous. */
  readonly auth?: readonly Identity[]
}

/** The complete answer to a request. */
export interface Settled {
  readonly kind: 'settled'
  readonly at: number
  readonly request: number
  /** The View's position at the answer. */
  readonly position: Zxid
  /** 'OK', or the error's code. */
  readonly code: string
  /** The created path, or the path in the error. */
  readonly path?: string
  /** Set for a setData, and for a create that requested it. */
  readonly stat?: Stat
  /** Set for a multi, also for a failed one. */
  readonly results?: readonly OperationResult[]
  readonly errno?: number
  /** The index of the failed operation of a multi. */
  readonly index?: number
  /** For a remote client: the zxid of the txn, and the number of operations that failed with it. */
  readonly remote?: { readonly zxid: Zxid; readonly count?: number | undefined }
}

/**
 * An asynchronous read was issued. Contains the session's last cxid and the View's position at that
 * time.
 */
export interface Reading {
  readonly kind: 'reading'
  readonly at: number
  readonly read: number
  readonly view: number
  readonly session: number
  readonly what: ReadKind
  readonly path: string
  readonly afterCxid: number
  /** The number of the session's newest sync, if it is unsettled and no request has followed it. */
  readonly afterSync?: number | undefined
  readonly position: Zxid
  /** Leaves a one-shot watch of this watcher, if it succeeds. */
  readonly watcher?: number
  /** The time of a sync call of the session whose effect this read must see. */
  readonly sinceSync?: number
}

/**
 * A read was answered while the View stood at `position`. A Sync form (`read` is undefined) shows
 * exactly that state; an asynchronous one was evaluated in the apply loop and is answered later,
 * when the View may have gone on.
 */
export interface Read {
  readonly kind: 'read'
  readonly at: number
  readonly read: number | undefined
  readonly view: number
  readonly session: number
  readonly what: ReadKind
  readonly path: string
  /** `undefined`: there is no such znode. */
  readonly shown: Shown | undefined
  readonly position: Zxid
  /** True inside a watch callback. Other watchers may not have the events of the same txn yet. */
  readonly isInCallback: boolean
}

export type Observation =
  | InsideObservation
  /** A leader is established. Tells whether it has all decided txns of earlier epochs. */
  | {
      readonly kind: 'established'
      readonly replica: number
      readonly epoch: number
      readonly incarnationKey: number
      readonly holdsAllDecided: boolean
    }
  /** A replica applied the next txn after `after`. */
  | {
      readonly kind: 'applied'
      readonly replica: number
      readonly after: Zxid
      readonly entry: Entry<Txn>
    }
  /** `replica` is the first to apply a txn. Counts the voting databases that lack it. */
  | {
      readonly kind: 'decided'
      readonly entry: Entry<Txn>
      readonly lacking: number
      readonly majority: number
    }
  /**
   * A disk has dropped entries. Counts the voting databases that now lack the newest decided txn.
   */
  | {
      readonly kind: 'logTruncated'
      readonly zxid: Zxid
      readonly lacking: number
      readonly majority: number
    }
  /** A state in memory, or in a snapshot, at a position. */
  | { readonly kind: 'state'; readonly where: string; readonly zxid: Zxid; readonly digest: number }
  /**
   * A session of this View began. A remote session was created or attached by the txn at
   * `attached`, and has another number at each View.
   */
  | {
      readonly kind: 'opened'
      readonly number: number
      readonly session: SessionId
      readonly attached?: Zxid
      /** The session's identities. They never change. */
      readonly auth?: readonly Identity[]
    }
  /** A View requests to attach a remote session. Its last known attachment is `from`. */
  | {
      readonly kind: 'wanted'
      readonly origin: string
      readonly session: SessionId
      readonly from: Zxid
    }
  /** A View has refused to attach that session. */
  | { readonly kind: 'unattached'; readonly session: SessionId; readonly code: string }
  /** An established leader of that epoch got a heartbeat of the session. */
  | { readonly kind: 'heardOf'; readonly epoch: number; readonly session: SessionId }
  /** An established leader of that epoch found expired sessions. */
  | { readonly kind: 'expiring'; readonly epoch: number }
  | Asked
  | Settled
  /** A sync that is no txn was called. `afterCxid` is the session's last cxid. */
  | {
      readonly kind: 'syncing'
      readonly at: number
      readonly request: number
      readonly view: number
      readonly session: number
      readonly afterCxid: number
    }
  /** That sync was settled in the apply loop, while its View stood at `position`. */
  | { readonly kind: 'synced'; readonly request: number; readonly position: Zxid }
  | Reading
  | Read
  /** An asynchronous read was refused: nothing was read, and no watch was left. */
  | { readonly kind: 'refused'; readonly read: number; readonly code: string }
  /** A watch was set, by a Sync form or by addWatch, while the View stood at `position`. */
  | {
      readonly kind: 'watching'
      readonly watcher: number
      readonly view: number
      readonly session: number
      readonly path: string
      readonly watch: WatchKind
      readonly position: Zxid
      readonly isInCallback: boolean
      /** True for an iterator, which buffers its events. */
      readonly isBuffered: boolean
    }
  /**
   * Watches on the path were removed: all kinds or one, of that watcher or of the whole session.
   */
  | {
      readonly kind: 'unwatched'
      readonly watcher: number | undefined
      readonly session: number
      readonly path: string
      readonly position: Zxid
      readonly watch?: WatchKind
      /** True if the removal causes no event. */
      readonly isSilent?: boolean
    }
  /** The consumer of that watcher's buffer has ended. */
  | { readonly kind: 'dropped'; readonly watcher: number }
  /** A watcher got an event, or took it from its buffer, while the View was at `position`. */
  | {
      readonly kind: 'heard'
      readonly watcher: number
      readonly event: WatchEvent
      readonly position: Zxid
    }
  /**
   * A View is about to catch up by a snapshot. `from` is its position right before the snapshot.
   */
  | { readonly kind: 'jumping'; readonly view: number; readonly from: Zxid; readonly to: Zxid }
  /** The ensemble has ended that session. `alive` is the value that its owner sees. */
  | { readonly kind: 'lease'; readonly session: SessionId; readonly alive: boolean }
  /** The owner's wall clock has stepped by `ms` when the session's lease had `leftMs` left. */
  | {
      readonly kind: 'wallStep'
      readonly session: SessionId
      readonly ms: number
      readonly leftMs: number
      readonly alive: boolean
    }
  /** The owner of a session is gone. Its requests are never settled. */
  | { readonly kind: 'abandoned'; readonly session: number }
  /** A session ended, as its owner was told while its View stood at `position`. */
  | { readonly kind: 'ended'; readonly session: number; readonly position: Zxid }
  /** Everything is healed, idle and caught up. */
  | { readonly kind: 'quiet'; readonly liveSessions: readonly SessionId[] }

/** A guarantee does not hold. */
export class Violation extends Error {
  override readonly name = 'Violation'
  readonly checker: string

  constructor(checker: string, message: string) {
    super(`${checker}: ${message}`)
    this.checker = checker
  }
}

export interface Checker {
  readonly name: string
  /** The kinds of observations that it gets. Default: all. */
  readonly sees?: readonly Observation['kind'][]
  /** Counts of the checked items. They are summed over many runs. */
  readonly counts?: ReadonlyMap<string, number>
  /** Throws a `Violation`. */
  observe(observation: Observation): void
}

export function demand(condition: boolean, checker: string, message: () => string): void {
  if (!condition) throw new Violation(checker, message())
}
