/**
 * All limits of the system. At a limit the caller gets a coded error, or has to wait. Memory does
 * not grow further.
 */
import { assert } from './assert.js'

const KIB = 1024
const MIB = 1024 * KIB

/** Bytes of one znode's data. */
export const DATA_BYTES_MAX: number = MIB
/**
 * Bytes of a value in a store, of a job, and of a job's result. Their logs store them in chunks.
 */
export const VALUE_BYTES_MAX: number = 8 * MIB
/** Bytes (UTF-8) of one path. */
export const PATH_BYTES_MAX: number = 4 * KIB
/**
 * Longest key of a store or a limiter, id or key of a queue's item, and name of `open`, in UTF-16
 * code units.
 */
export const KEY_UNITS_MAX = 1024
/**
 * Total length of the paths of one session's ephemerals. It is limited because the txn that closes
 * the session lists them.
 */
export const EPHEMERAL_BYTES_MAX: number = 4 * MIB
/** Operations of one multi. */
export const MULTI_OPERATIONS_MAX = 1000
/** Bytes of data, paths and ACLs in one request, a multi's operations together. */
export const REQUEST_BYTES_MAX: number = 4 * MIB
/** A value or a multi that is known to be larger is refused without finding its exact size. */
export const UNCHECKED_BYTES_MAX: number = 2 * REQUEST_BYTES_MAX
/**
 * Maximum entries of one ACL, after entries of the scheme `auth` were replaced by the session's
 * identities.
 */
export const ACL_ENTRIES_MAX = 128
/**
 * Maximum bytes of one ACL, with entries of the scheme `auth` expanded. It applies to each create
 * of a multi.
 */
export const ACL_BYTES_MAX: number = 8 * KIB
/** Maximum length of one ACL identity, in UTF-16 code units. */
export const IDENTITY_UNITS_MAX = 256
/** Interval between a leader's checks of TTL znodes and, by default, of containers. */
export const CLEANER_INTERVAL_MS = 1000
/**
 * Expired znodes that a leader deletes in one batch. Each new container or TTL znode allows one
 * deletion more.
 */
export const CLEANED_MAX = 64
/**
 * A new leader examines at most this many of the already existing containers and TTL znodes in one
 * check.
 */
export const CLEANER_EXAMINED_MAX = 20_000
/** The lowest value of the option `maxStateBytes`. */
export const STATE_BYTES_MIN: number = 64 * KIB
/** The default limit on the state is never below this, however little memory there is. */
export const STATE_BYTES_DEFAULT_MIN: number = 8 * MIB
/**
 * Bytes by which temporary znodes, such as those of locks and elections, may grow a state that has
 * reached its limit.
 */
export const STATE_RESERVE_BYTES: number = 2 * MIB
/**
 * The part of `STATE_RESERVE_BYTES` for writes that replace a persistent znode, or that store the
 * errors of jobs. They get only a part, because their bytes stay in use.
 */
export const REPLACING_RESERVE_BYTES: number = 1.25 * MIB
/** The logs of queues may grow a full state by its own size, and at least by this many bytes. */
export const QUEUE_LOG_RESERVE_BYTES_MIN: number = 8 * MIB
/** A queue's log with this many znodes gets its reserve only for a compaction. */
export const QUEUE_LOG_ZNODES_MAX = 10_000
/** The znodes by which the rate limiters of queues may exceed a hard quota. */
export const QUOTA_RESERVE_COUNT = 1000
/** The bytes of data by which they may exceed it. */
export const QUOTA_RESERVE_BYTES: number = 64 * 1024
/**
 * Bytes of the state without its data, in a heap of any size. More znodes would exceed the 2²⁴
 * entries of a `Map`.
 */
export const STATE_HEAP_BYTES_MAX: number = 9 * 1024 * MIB
/** Bytes of buffers that a tree may keep although it uses less than half of each. */
export const SPARSE_BYTES_MAX: number = 2 * MIB
/** Identities of one session, added by `addAuth`. */
export const IDENTITIES_MAX = 64

/**
 * The greatest length in bytes of the path of a Unix socket. Node.js 20 silently cuts a path after
 * 107 bytes (103 on macOS). Two peers whose paths have the same beginning would then share one
 * socket.
 */
export const SOCKET_PATH_BYTES_MAX = 100
/** Bytes of the password of a remote session, as in ZooKeeper. */
export const PASSWORD_BYTES = 16
/**
 * Unanswered requests of one session. Also limits the request outcomes that are stored for the
 * session.
 */
export const REQUESTS_PER_SESSION_MAX = 16_384
/** Bytes of unanswered requests of one View. */
export const REQUEST_BYTES_IN_FLIGHT_MAX: number = 64 * MIB
/** Longest session timeout: a day. */
export const SESSION_TIMEOUT_MS_LIMIT: number = 24 * 60 * 60 * 1000
/** Sessions of one View. */
export const SESSIONS_PER_VIEW_MAX = 10_000
/** Bytes of one frame between members. */
export const FRAME_BYTES_MAX: number = 16 * MIB
/** Bytes of proposals in one message; a single txn may be larger. */
export const PROPOSAL_BYTES_MAX: number = MIB
/** Bytes of proposals that were sent to one learner and not acknowledged yet. */
export const LEARNER_WINDOW_BYTES: number = 16 * MIB
/**
 * Bytes of txns that a leader may hold back to send them as one batch. A larger batch would save
 * nothing, and block its receiver for longer.
 */
export const PACED_BYTES_MAX: number = 64 * 1024
/**
 * Bytes of requests or txns in one message of a direct link. More go through the View's replica,
 * where a batch of that size already shares the cost of waking it.
 */
export const DIRECT_BATCH_BYTES_MAX: number = 64 * KIB
/** Bytes that a leader queues for the direct link of a blocked View, before it closes the link. */
export const DIRECT_QUEUE_BYTES_MAX: number = 256 * KIB
/**
 * Bytes of a direct link's latest frames in each direction that the View's replica can read. A
 * leader sends a replica its txns at once when it lacks half as many (`PACED_BYTES_MAX`).
 */
export const DIRECT_JOURNAL_BYTES: number = 128 * KIB
/** Bytes of txns that an observer collects for one transaction on its disk. */
export const UNSTORED_BYTES_MAX: number = 256 * 1024
/**
 * Smaller requests of other sessions may overtake a request of at least this size on the way to the
 * leader.
 */
export const LARGE_REQUEST_BYTES: number = 16 * KIB
/** Guests of one replica, which are connected members that are not in its list of peers. */
export const GUESTS_MAX = 255
/** Bytes that may wait to be sent on one link. Above this limit, the link is closed. */
export const LINK_QUEUE_BYTES_MAX: number = 512 * MIB
/**
 * Bytes that were sent to one View and not confirmed by it yet. Above this limit, the View gets its
 * txns later, from the log.
 */
export const VIEW_CREDIT_BYTES: number = 8 * MIB
/**
 * Batches that were sent to one View and not handled by it yet. Above this limit, the View gets no
 * traces and fewer status reports.
 */
export const VIEW_BATCHES_MAX = 4096
/**
 * Unread batches of a starting View. Above this limit, its replica pauses loading while the View
 * makes progress.
 */
export const PRELOADED_BATCHES_MAX = 16
/**
 * Undecided proposals of a leader. Above this limit, requests wait until a quorum has acknowledged
 * older ones.
 */
export const OUTSTANDING_PROPOSALS_MAX = 8192
/** Bytes of requests after which a leader takes no more in one step. */
export const STEP_REQUEST_BYTES: number = 64 * KIB
/** Bytes of one slice of a snapshot. */
export const SNAPSHOT_SLICE_BYTES: number = 256 * KIB
/**
 * A starting replica drops a larger state when a leader's snapshot begins to arrive, so that it
 * does not hold both.
 */
export const REPLACED_BYTES_MAX: number = 8 * MIB
/** Bytes of log after which a snapshot is taken (more if the tree is large). */
export const LOG_BYTES_BEFORE_SNAPSHOT: number = 16 * MIB
/** Upper limit of {@link LOG_BYTES_BEFORE_SNAPSHOT} for a large tree. */
export const LOG_BYTES_BEFORE_SNAPSHOT_MAX: number = 32 * MIB
/**
 * Bytes of log at which a leader stops proposing, until a snapshot makes it possible to trim the
 * log.
 */
export const LOG_BYTES_MAX: number = 128 * MIB
/**
 * Bytes of log kept for one slow receiver of a snapshot. Above this limit, the receiver must begin
 * again.
 */
export const LOG_BYTES_PINNED_MAX: number = 96 * MIB
/**
 * Bytes of log kept from before a snapshot, so that a member that was away for a short time needs
 * no snapshot.
 */
export const LOG_BYTES_RETAINED: number = 4 * MIB
/**
 * A learner sends the last zxid of at most this many epochs, so that the leader finds where their
 * logs diverge.
 */
export const EPOCH_ENDS_MAX = 1024
/** Approximate bytes of memory for one remote session's watches. */
export const REMOTE_WATCH_BYTES_MAX: number = 16 * MIB
/**
 * The watches of one View may take the heap that the state leaves free, but at least and at most
 * this many bytes.
 */
export const WATCH_BYTES_MIN: number = 8 * MIB
export const WATCH_BYTES_MAX: number = 4096 * MIB
/** Sessions of one View reserved for its own process; remote clients cannot use them. */
export const SESSIONS_RESERVED = 1000
/** Events buffered by one watch iterator. */
export const WATCH_EVENTS_BUFFERED_MAX = 10_000

assert(EPHEMERAL_BYTES_MAX * 3 < FRAME_BYTES_MAX, 'a closeSession txn must fit in a frame')
assert(DATA_BYTES_MAX < REQUEST_BYTES_MAX, 'one znode must fit in a request')
assert(REQUEST_BYTES_MAX * 2 < FRAME_BYTES_MAX, 'a request must fit in a frame')
assert(
  MULTI_OPERATIONS_MAX * ACL_BYTES_MAX + REQUEST_BYTES_MAX + PROPOSAL_BYTES_MAX < FRAME_BYTES_MAX,
  'a multi must fit in a frame with all its access control lists',
)
assert(
  LOG_BYTES_PINNED_MAX < LOG_BYTES_MAX,
  'the log kept for a slow snapshot receiver must stay below the size that blocks writes',
)
assert(LOG_BYTES_MAX * 2 < LINK_QUEUE_BYTES_MAX, 'a whole log must fit in the send queue of a link')
assert(FRAME_BYTES_MAX < LINK_QUEUE_BYTES_MAX, 'a frame must fit in the send queue of a link')
assert(PROPOSAL_BYTES_MAX + REQUEST_BYTES_MAX < FRAME_BYTES_MAX, 'a proposal must fit in a frame')
assert(
  LEARNER_WINDOW_BYTES + FRAME_BYTES_MAX < LINK_QUEUE_BYTES_MAX,
  'the unacknowledged proposals for a learner must fit in the send queue of a link',
)
assert(
  SNAPSHOT_SLICE_BYTES + DATA_BYTES_MAX < FRAME_BYTES_MAX,
  'a snapshot slice must fit in a frame',
)
