/**
 * The whole state in this thread's memory, for tools that show it to operators. ACLs are not
 * checked here. A tool must check what it shows with visibility.ts, or read it through a session.
 */
import type { Retention } from '../../core/protocol/retention.js'
import type { SessionId, SessionOrigin } from '../../core/protocol/request.js'
import type { Stat } from '../../core/protocol/stat.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import type { MemberRecord } from '../../core/tree/record.js'
import type { Znodes } from '../../core/tree/znode-map.js'
import { retentionOf } from '../../core/tree/leader/expired.js'
import { badArguments } from '../api/arguments.js'
import type { ReplicaHandle } from '../session/session.js'
import { viewOf } from './gateway-sessions.js'

export interface SessionEntry {
  readonly id: SessionId
  readonly timeoutMs: number
  /** True if the session belongs to a client of a gateway. */
  readonly isRemote: boolean
  /** The replica to which the session is connected. */
  readonly origin: SessionOrigin
  /** Paths of the session's ephemerals. */
  readonly ephemerals: ReadonlySet<string>
}

/** A znode of the tree. The object is valid only until the next txn is applied. */
export interface ZnodeEntry {
  /** Id of the session that owns the ephemeral; 0 for a persistent znode. */
  readonly owner: SessionId
  readonly czxid: Zxid
  readonly ctime: number
  readonly mtime: number
  readonly version: number
  readonly childNames: readonly string[]
  readonly stat: Stat
  /** `undefined` if the znode has no data (null in ZooKeeper). */
  readonly data: Uint8Array | undefined
}

/** All sessions and znodes. The maps are not copies: they change as txns are applied. */
export interface WholeState {
  /** The sessions in the order in which they were opened. */
  readonly sessions: ReadonlyMap<SessionId, SessionEntry>
  /** The newest incarnation of each member that a leader has served, by id. */
  readonly members: ReadonlyMap<number, MemberRecord>
  /** The znodes by path, parents before their children. */
  readonly znodes: Znodes<ZnodeEntry>
}

/**
 * Returns the rule by which the leader deletes the znode automatically, such as a TTL; `undefined`
 * if there is no such znode.
 */
export function retentionAt(replica: ReplicaHandle, path: string): Retention | undefined {
  const znode = viewOf(replica)?.localState.tree.get(path)
  return znode && retentionOf(znode)
}

/** @throws TypeError (`BAD_ARGUMENTS`) if `replica` is not a replica of this library. */
export function wholeState(replica: ReplicaHandle): WholeState {
  const view = viewOf(replica)
  if (view === undefined) throw badArguments('the replica argument must be `session.replica`')
  return view.localState.tree
}
