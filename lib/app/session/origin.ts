/** What recipes need of a session besides its public methods, in a form that fits replicas and clients. */
import type { AnySessionId, Stat } from '../../core/protocol/stat.js'
import type { Decoded, Encoding } from '../api/data.js'
import type { Coordinator } from './coordinator.js'
import type { SessionOptions } from './handle.js'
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

/** Opens further sessions: the handle of a replica, or a client. */
export interface SessionOpener<S extends Coordinator = Coordinator> {
  openSession(options?: SessionOptions): Promise<S>
}

/** The replica or the servers behind a session. Further sessions get its namespace and its identities. */
export interface Origin extends SessionOpener {
  /** The same object for all sessions of this thread with this origin. */
  readonly identity: object
  /** The limit on the size of the state; `Infinity` if it is unknown. */
  stateLimitBytes(): number
  /** The size of the largest request. */
  readonly requestBytesMax: number
  /** Apache ZooKeeper by default refuses the option `ttl`, and its sequence numbers have 32 bits. */
  isZooKeeper(): boolean
  /** A number that never falls. The `id` of a session's core is the position at which it was opened. */
  position(): number
}
