/**
 * The limits of connections. The limits of requests are those of the replica (core/base/limits.ts).
 * The gateway refuses a request that exceeds them, or stops reading from its client. So the replica
 * accepts every request that the gateway sends.
 */
import { REQUEST_BYTES_MAX } from '../core/base/limits.js'

const KIB = 1024
const MIB = 1024 * KIB

/**
 * The upper bound of the option `frameBytesMax`. A frame holds the data and paths of one request,
 * and the data of one znode may fill nearly the whole frame.
 */
export const FRAME_BYTES_LIMIT: number = REQUEST_BYTES_MAX
/**
 * The limit for the first frame of a connection in bytes. A connect request with a 16-byte password
 * has 45 bytes.
 */
export const CONNECT_BYTES_MAX: number = KIB
/**
 * The limit for the answer to one multiRead, in bytes of data and names. To read more, a client
 * must send several requests.
 */
export const MULTI_READ_BYTES_MAX: number = 16 * MIB
/**
 * The number of unanswered requests of one connection at which the gateway stops reading from it.
 * It is ZooKeeper's `globalOutstandingLimit`.
 */
export const OUTSTANDING_REQUESTS_MAX = 1000
/**
 * The gateway stops reading from a connection when its unanswered requests reach this many bytes.
 */
export const OUTSTANDING_BYTES_MAX: number = 4 * MIB
/**
 * The gateway stops reading from a client when this many bytes of output are waiting to be sent to
 * the client.
 */
export const OUTPUT_BYTES_MAX: number = 4 * MIB
/**
 * A connection is closed when its unsent output exceeds this many bytes. The limit is above
 * OUTPUT_BYTES_MAX, because answers and watch events still add output after reading has stopped.
 */
export const OUTPUT_BYTES_LIMIT: number = 64 * MIB
/**
 * Buffered output above this size is written to the socket at once. Smaller output is written in a
 * microtask.
 */
export const WRITE_BYTES: number = 256 * KIB
/**
 * The maximum number of znodes that are checked for missed changes when a client restores its
 * recursive watches.
 */
export const CATCH_UP_NODES_MAX = 10_000
/** The time in ms after which a connection without a connect request is closed. */
export const HANDSHAKE_MS_MAX = 10_000
/**
 * The time in ms after which a connection is closed if the client reads none of its pending output.
 */
export const STALLED_MS_MAX = 30_000
/**
 * The interval in ms between two checks of all connections for timeouts and for a missing leader.
 */
export const SWEEP_MS = 100
/** The time in ms that a client has to read its last answers before its connection is closed. */
export const LINGER_MS_MAX = 2000
/** The time in ms that clients have to read their last answers when the whole gateway closes. */
export const CLOSE_MS_MAX = 500
