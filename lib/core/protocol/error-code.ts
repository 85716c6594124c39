/**
 * Error codes: ZooKeeper's names and numbers, and a few more for an embedded library.
 *
 * The numbers are those of ZooKeeper's `KeeperException.Code`; the additional ones are outside its
 * ranges (−900 and below).
 */
export const ERRNO = {
  /**
   * In the `results` of a failed multi: this operation was not attempted, because an earlier one
   * had failed.
   */
  RUNTIME_INCONSISTENCY: -2,
  /**
   * An asynchronous read found no leader, or the state is being repaired. At a client: the
   * connection was lost.
   */
  CONNECTION_LOSS: -4,
  /**
   * The call is not available here, such as `attach()` and `reconfigure()` on an in-memory replica.
   */
  UNIMPLEMENTED: -6,
  /**
   * An argument is not acceptable: for example, the znode cannot be deleted, or the quota would be
   * nested in another.
   */
  BAD_ARGUMENTS: -8,
  /**
   * No majority of the new list of voters is connected and in sync, or the new voter is not in
   * sync.
   */
  NEW_CONFIG_NO_QUORUM: -13,
  /** Another change of the voters is not decided yet. */
  RECONFIG_IN_PROGRESS: -14,
  /** The znode does not exist. For `create`, its parent does not exist. */
  NO_NODE: -101,
  /** The znode's ACL does not give the session the required permission. */
  NO_AUTH: -102,
  /** The znode's version is not the expected one. */
  BAD_VERSION: -103,
  /** The parent is an ephemeral znode, which cannot have children. */
  NO_CHILDREN_FOR_EPHEMERALS: -108,
  /** The znode exists already. */
  NODE_EXISTS: -110,
  /** The znode cannot be deleted, because it has children. */
  NOT_EMPTY: -111,
  /**
   * The session has expired. Every later call fails too, unless the session resumes.
   * `nextSession()` gives a new session.
   */
  SESSION_EXPIRED: -112,
  /**
   * The ACL is empty, has an unknown scheme or an invalid id, or uses `auth` without a proved
   * identity.
   */
  INVALID_ACL: -114,
  /** `addAuth` proved no identity. */
  AUTH_FAILED: -115,
  /** Only for clients of a gateway: another connection has taken over the session. */
  SESSION_MOVED: -118,
  /** There is no such watch to remove. */
  NO_WATCHER: -121,
  /**
   * The change of members does not fit this ensemble: `size` is for a shared directory, and `add`
   * and `remove` are for listed members.
   */
  RECONFIG_DISABLED: -123,
  /**
   * The write would exceed the hard limit of a quota, the size limit of the state, a queue's share
   * of it, or the limit for the ephemerals of one session.
   */
  QUOTA_EXCEEDED: -125,
  /**
   * The write may or may not have taken effect, so check the state before you retry. It was already
   * sent when the call was aborted or timed out, the session was closed, the replica failed, or a
   * client lost its connection. It also occurs if the session expired and the replica caught up by
   * a snapshot.
   */
  OUTCOME_UNKNOWN: -901,
  /** The data, or a whole multi, is larger than its limit. The request was not sent. */
  DATA_TOO_LARGE: -902,
  /**
   * There are too many in-flight requests, reads, sessions, identities, watches or unread watch
   * events. Nothing was sent.
   */
  OVERLOADED: -903,
  /**
   * The data cannot be decoded with the requested encoding, `validate` refuses it, or a recipe
   * cannot use it.
   */
  BAD_DATA: -904,
  /** The session was closed by its owner. */
  SESSION_CLOSED: -905,
  /**
   * The replica, or this process's copy of one store or limit, has stopped permanently. `cause` has
   * the reason.
   */
  REPLICA_FAILED: -906,
  /**
   * No further process can join the directory, because 255 running processes share it. Look for a
   * loop that starts processes.
   */
  NO_SLOT: -907,
  /**
   * Another process listens on this member's address, a command holds its files, or this process
   * has already joined the directory with other options. Give each member its own `listen`, wait
   * for the command, or pass the same options to each `join`.
   */
  SLOT_TAKEN: -908,
  /**
   * The data directory and a majority of the voters belong to different ensembles, as after a
   * restore. Check `dir` and `peers`. Either side may have the data that you need, so inspect both
   * before you move one aside.
   */
  FOREIGN_CLUSTER: -909,
  /**
   * The data directory was created with another `size`, `id` or `peers`, or with `discover` on only
   * one side. Use the values that the message names: options alone change neither the size nor the
   * members.
   */
  FOREIGN_REPLICA: -910,
  /** The data directory was written by a newer version of Vivarium. Upgrade to open it. */
  NEWER_FORMAT: -911,
  /**
   * A data file is damaged and no other voter can supply the state, or a restore or recovery was
   * interrupted. Run an interrupted command again. Otherwise keep all files, and recover or
   * restore. In a client: the servers have older data than the client has seen.
   */
  DAMAGED: -912,
  /**
   * A file cannot be used: the disk is full, read-only or failing, a permission is missing, or
   * `dir` is a common directory such as `/tmp`. Correct the cause that the message names, keep all
   * files, and start again.
   */
  STORAGE: -913,
  /**
   * The installation is unusable: SQLite or the replica thread's entry file is missing, the library
   * was bundled, or the process has two versions of it (`npm ls vivarium` shows them). Or Node
   * could not read a file of the library, and the process must be restarted.
   */
  INSTALLATION: -914,
  /**
   * Others could reach a member over TCP without authenticating. Give all members a `secret`, or
   * `tls`. For a gateway's `host`, require a login or client certificates.
   */
  INSECURE: -915,
  /**
   * The data directory was written by a prototype, whose format this version does not read. Open it
   * with the version that wrote it, or join another directory.
   */
  OLDER_FORMAT: -916,
  /**
   * Another process of this service runs a release of Vivarium that cannot work together with this
   * one. Nothing was changed. Make a backup, stop all processes of the older release, and then
   * start the new ones.
   */
  INCOMPATIBLE_RELEASE: -919,
  /** The replica was removed from the voters, and has stopped. */
  MEMBER_REMOVED: -918,
  /**
   * From `vivarium/cluster`: a worker died three times in a row, was not ready in time, or the
   * workers were closed.
   */
  WORKER_FAILED: -917,
  /** A subscriber of a topic has missed messages, or may have. */
  MESSAGES_MISSED: -930,
  /** From a queue's `result`: the job is a dead letter. The message has its error. */
  JOB_FAILED: -931,
  /** The reason of `item.signal` after `cancel` with the option `running`. */
  JOB_CANCELLED: -932,
  /** A job has no stored result: it is unknown, cancelled or cleared, or its result is not kept. */
  NO_RESULT: -933,
  /**
   * A lock was lost while its function ran, so another holder may have run at the same time. What
   * the function has done is not undone. `cause` has the reason.
   */
  LOCK_LOST: -934,
} as const

/**
 * The `code` of a {@link ZooKeeperError}, such as `'NO_NODE'` or `'BAD_VERSION'`. Compare codes,
 * because messages may change.
 */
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

/** The error codes with which the leader can refuse a write. */
export type TxnErrorCode = (typeof TXN_ERROR_CODES)[number]
