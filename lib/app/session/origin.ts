/** What recipes need of a session besides its public methods, in a form that fits replicas and clients. */
import type { AnySessionId, Stat } from '../../core/protocol/stat.js'
import type { Decoded, Encoding } from '../api/data.js'
import type { ReadOptions } from './read.js'

/** Reads that answer from memory. A replica has the whole tree. A client has the parts that recipes have asked for. */
export interface LocalReads<Id extends AnySessionId = AnySessionId> {
  existsSync(path: string, options?: ReadOptions): Stat<Id> | null
  getDataSync<E extends Encoding = 'buffer'>(
    path: string,
    options?: ReadOptions & { readonly encoding?: E | undefined },
  ): { data: Decoded[E]; stat: Stat<Id> }
  getChildrenSync(path: string, options?: ReadOptions): { children: string[]; stat: Stat<Id> }
}

export interface SessionOptions {
  /**
   * Session timeout in ms. Default: 10,000. Limited to the range from 500 ms to one day: `session.timeout` has the
   * actual value.
   */
  readonly timeout?: number | undefined
  /** After an expiry, go on in the next session, as with the option `resume` of `join`. Default: false. */
  readonly resume?: boolean | undefined
  /** Aborts the wait for the session. Has no effect once the session is open. */
  readonly signal?: AbortSignal | undefined
}

/** Opens further sessions: the handle of a replica, or a client. */
export interface SessionOpener<S> {
  openSession(options?: SessionOptions): Promise<S>
}

/** The replica or the servers behind a session. Further sessions get its namespace and its identities. */
export interface Origin<S = unknown> extends SessionOpener<S> {
  /** The same object for all sessions of this thread with this origin. */
  readonly identity: object
  /** The limit on the size of the state; `Infinity` if it is unknown. */
  stateLimitBytes(): number
  /** The oldest protocol version among the members; `Infinity` if none is known to be older than this release. */
  oldestProtocol(): number
  /** The size of the largest request. */
  readonly requestBytesMax: number
  /** Apache ZooKeeper by default refuses the option `ttl`, and its sequence numbers have 32 bits. */
  isZooKeeper(): boolean
  /** A number that never falls. `scope.openedAt` is the position at which a session was opened. */
  position(): number
}
