/**
 * What this operating system offers. Code outside this folder checks for a capability, and never
 * for the system's name.
 */

export const IS_WINDOWS: boolean = process.platform === 'win32'

/** Only Linux has /proc. It also has pid namespaces, so there a pid alone identifies no process. */
export const HAS_PROC: boolean = process.platform === 'linux' || process.platform === 'android'

/**
 * Linux reports a failed write to the disk at the next fsync of every descriptor of the file. Other
 * systems may tell only the first caller.
 */
export const REPORTS_SYNC_ERRORS_TO_ALL: boolean = HAS_PROC

/** Windows has access lists instead, which a new file inherits from its directory. */
export const HAS_FILE_MODES: boolean = !IS_WINDOWS

/** Windows refuses to delete a database or a lock file that SQLite has open. */
export const CAN_DELETE_OPEN_FILES: boolean = !IS_WINDOWS

/** Bun and Deno have no TLS with pre-shared keys: they ignore `pskCallback`. */
export const HAS_SHARED_KEYS: boolean = !('bun' in process.versions || 'deno' in process.versions)

/** On Windows, Node has named pipes instead (pipes.ts). */
export const HAS_UNIX_SOCKETS: boolean = !IS_WINDOWS

/** Windows has no process groups, and each signal from another process ends its target at once. */
export const HAS_SIGNALS: boolean = !IS_WINDOWS

/**
 * On macOS and the BSDs, a Unix socket with a full backlog refuses a connection as if nobody
 * listened.
 */
export const HIDES_FULL_BACKLOGS: boolean = !IS_WINDOWS && !HAS_PROC

/** Hyper-V and WSL reserve blocks of ports. To listen on one fails with EACCES. */
export const RESERVES_PORTS: boolean = IS_WINDOWS

/**
 * The environment for a thread that listens. By default a pipe is busy after four connections that
 * it has not accepted.
 */
export const BACKLOG_ENV: Record<string, string> = IS_WINDOWS
  ? { NODE_PENDING_PIPE_INSTANCES: '128' }
  : {}
