/**
 * Error codes: ZooKeeper's names and numbers, and a few more for an embedded library.
 *
 * The numbers are those of `KeeperException.Code`; the additional ones are outside its ranges (−900 and below).
 */
export const ERRNO = {
  RUNTIME_INCONSISTENCY: -2,
  CONNECTION_LOSS: -4,
  UNIMPLEMENTED: -6,
  BAD_ARGUMENTS: -8,
  /** No majority of the new list of voters is connected and in sync, or the new voter is not in sync. */
  NEW_CONFIG_NO_QUORUM: -13,
  /** Another change of the voters is not decided yet. */
  RECONFIG_IN_PROGRESS: -14,
  NO_NODE: -101,
  NO_AUTH: -102,
  BAD_VERSION: -103,
  NO_CHILDREN_FOR_EPHEMERALS: -108,
  NODE_EXISTS: -110,
  NOT_EMPTY: -111,
  SESSION_EXPIRED: -112,
  INVALID_ACL: -114,
  AUTH_FAILED: -115,
  /** Another connection has taken over the session. */
  SESSION_MOVED: -118,
  /** There is no such watch to remove. */
  NO_WATCHER: -121,
  RECONFIG_DISABLED: -123,
  /** The write would exceed the hard limit of a quota, or the limit for the ephemerals of one session. */
  QUOTA_EXCEEDED: -125,
  /** The write may or may not have taken effect. Promise P3 in docs/reference/promises.md lists the only cases. */
  OUTCOME_UNKNOWN: -901,
  /** The data is over the limit. The request was not sent. */
  DATA_TOO_LARGE: -902,
  /** There are too many unsettled requests, sessions, identities, watches or unread events. Nothing was sent. */
  OVERLOADED: -903,
  /** The data cannot be decoded with the requested encoding. */
  BAD_DATA: -904,
  /** The session was closed by its owner. */
  SESSION_CLOSED: -905,
  /** The replica has stopped and will not start again. `cause` has the reason. */
  REPLICA_FAILED: -906,
  /** Every slot of the directory is held by a living process. */
  NO_SLOT: -907,
  /** The slot, directory or address is held by another process or replica. */
  SLOT_TAKEN: -908,
  /** The data directory belongs to another cluster. */
  FOREIGN_CLUSTER: -909,
  /** The data directory belongs to another replica id or another set of voters. */
  FOREIGN_REPLICA: -910,
  /** The data directory was written by a newer version. */
  NEWER_FORMAT: -911,
  /** A data file is not a database of this library, or cannot be read. */
  DAMAGED: -912,
  /** The disk failed: full, read-only, or an I/O error. */
  STORAGE: -913,
  /** A part of the installation is missing: the worker's entry file or the native addon. */
  INSTALLATION: -914,
  /** The address is open to the network, and neither a secret nor TLS protects it. */
  INSECURE: -915,
  /** The data directory was written by an older version, which this one does not read. */
  OLDER_FORMAT: -916,
  /** The replica was removed from the voters. */
  MEMBER_REMOVED: -918,
  /** A program that `vivarium/cluster` started keeps exiting. */
  WORKER_FAILED: -917,
  /** A subscriber of a topic has missed messages, or may have. */
  MESSAGES_MISSED: -930,
} as const

export type ErrorCode = keyof typeof ERRNO

/** The error codes that a txn can record: decided by the leader, the same on every replica. */
export const TXN_ERROR_CODES = [
  'NO_NODE',
  'NO_AUTH',
  'INVALID_ACL',
  'BAD_VERSION',
  'NO_CHILDREN_FOR_EPHEMERALS',
  'NODE_EXISTS',
  'NOT_EMPTY',
  'BAD_ARGUMENTS',
  'SESSION_EXPIRED',
  'QUOTA_EXCEEDED',
  'RUNTIME_INCONSISTENCY',
] as const

export type TxnErrorCode = (typeof TXN_ERROR_CODES)[number]
