/**
 * The whole state in this thread's memory, for tools that show it to operators. ACLs are not checked here. A tool that
 * shows more than paths must read the znodes through a session.
 */
import type { SessionId, SessionOrigin } from '../protocol/request.js'
import type { Zxid } from '../protocol/zxid.js'
import { badArguments } from './arguments.js'
import type { ReplicaHandle } from './handle.js'
import { viewOf } from './remote-sessions.js'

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

export interface ZnodeEntry {
  /** Id of the session that owns the ephemeral; 0 for a persistent znode. */
  readonly owner: SessionId
  readonly czxid: Zxid
  readonly ctime: number
  /** `undefined` if the znode has no data (null in ZooKeeper). */
  readonly data: Uint8Array | undefined
}

/** All sessions and znodes. The maps are not copies: they change as txns are applied. */
export interface WholeState {
  /** The sessions in the order in which they were opened. */
  readonly sessions: ReadonlyMap<SessionId, SessionEntry>
  /** The znodes by path, parents before their children. */
  readonly znodes: ReadonlyMap<string, ZnodeEntry>
}

/** @throws TypeError (`BAD_ARGUMENTS`) if `replica` is not a replica of this library. */
export function wholeState(replica: ReplicaHandle): WholeState {
  const view = viewOf(replica)
  if (view === undefined) throw badArguments('the replica argument must be `session.replica`')
  return view.localState.tree
}
