/// <reference types="node" preserve="true" />
/** The public API of vivarium: `join`, sessions, and their types. */
export type { PeerStatus, ReplicaRole, StalledVoter } from './replica/view-message.js'
export { join } from './session/join.js'
export type { ReplicaMessage } from './session/join.js'
export type { AttachOptions, JoinOptions } from './session/join-options.js'
export { Session } from './session/session.js'
export type { Data } from './session/session.js'
export type { CreateOptions, CreatePathOptions } from './session/request-body.js'
export type { CloseOptions } from './session/session-chain.js'
export type { DrainOptions } from './session/drain.js'
export type { RequestOptions } from './session/arguments.js'
export type { SessionEvents, SessionState } from './session/session-events.js'
export type { ReadOptions, ReadResult, ReadResults } from './session/read.js'
export type {
  RemoveWatchesOptions,
  WatchMode,
  WatchOptions,
  WatchType,
} from './session/session-watches.js'
export type {
  DiskRetry,
  Reconfiguration,
  ReplicaEvents,
  ReplicaHandle,
  SessionOptions,
  Status,
  Voter,
} from './session/handle.js'
export type { RequestContext } from './session/diagnostics.js'
export type { ElectionMessage, FsyncMessage, SnapshotMessage } from './session/replica-traces.js'
export { op } from './session/op.js'
export type { Op, ReadOp } from './session/op.js'
export type { Transaction } from './session/transaction.js'
export { decodeName, encodeName } from './session/names.js'
export { acl } from './session/acl.js'
export type { Quota, QuotaLimits } from './session/quota.js'
export { PERMS } from './protocol/acl.js'
export { OPEN_ACL } from './protocol/acl.js'
export type { Acl, Identity } from './protocol/acl.js'
export { ZooKeeperError } from './protocol/zookeeper-error.js'
export type { ErrorCode } from './protocol/error-code.js'
export type { OperationResult as OpResult } from './protocol/request.js'
export type { Stat } from './protocol/stat.js'
export type { WatchEvent, WatchEventType } from './protocol/watch-event.js'
