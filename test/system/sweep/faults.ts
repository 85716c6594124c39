/** The faults of the sweep: which call fails, with which error, and for how long. */
import { constants } from 'node:os'

/**
 * The errors that the manual pages give for a lack of resources, a missing permission and a bad
 * disk. The names of the calls are those of shim.c, where `create` is the `open` of a new file.
 * With `EIO-cached`, the bytes of the failed sync stay readable for a while.
 */
const ERRORS: Readonly<Record<string, readonly string[]>> = {
  open: ['EMFILE', 'EACCES', 'EIO', 'ENOMEM'],
  create: ['ENOSPC', 'EMFILE', 'EACCES', 'EROFS'],
  read: ['EIO'],
  write: ['ENOSPC', 'EIO', 'EDQUOT'],
  sync: ['EIO', 'EIO-cached', 'ENOSPC'],
  truncate: ['EIO', 'EPERM'],
  close: ['EIO', 'ENOSPC'],
  stat: ['EIO', 'EACCES', 'ENOMEM'],
  statfs: ['EIO', 'EACCES', 'ENOMEM'],
  access: ['EIO', 'EACCES', 'ENOMEM'],
  readlink: ['EIO', 'EACCES', 'ENOMEM'],
  list: ['EMFILE', 'EACCES', 'EIO', 'ENOMEM'],
  mkdir: ['ENOSPC', 'EACCES', 'EROFS'],
  rmdir: ['EACCES', 'EROFS'],
  rename: ['ENOSPC', 'EACCES', 'EIO'],
  link: ['ENOSPC', 'EPERM', 'EIO'],
  unlink: ['EIO', 'EACCES', 'EROFS'],
  chmod: ['EPERM', 'EIO'],
  chown: ['EPERM', 'EIO'],
  lock: ['ENOLCK'],
  socket: ['EMFILE', 'ENOBUFS', 'EACCES'],
  bind: ['EACCES', 'ENOMEM'],
  listen: ['EADDRINUSE'],
  connect: ['EACCES', 'EAGAIN', 'EADDRNOTAVAIL'],
  accept: ['EMFILE', 'ENOBUFS', 'EPERM'],
  send: ['ENOBUFS', 'ENOMEM'],
  receive: ['ENOMEM'],
  getifaddrs: ['EMFILE', 'ENOMEM'],
  epoll_create: ['EMFILE', 'ENOMEM'],
  thread: ['EAGAIN'],
}

/** The calls that do not concern the disk. shim.c has the same list. */
const OFF_DISK =
  /^(lock|socket|bind|listen|connect|accept|send|receive|getifaddrs|epoll_create|thread) | proc\//
/** A second fault strikes one of this many calls on the disk that follow the first fault. */
const NEXT_CALLS = 4

export const LASTING_MS = 2000
/** Up to this number, each call of a kind fails in some trial. Then the numbers grow by half. */
const DENSE_CALLS = 6

export interface Fault {
  readonly call: string
  /** The name of the file, with `N` for numbers, or the family of the socket, or `-`. */
  readonly target: string
  readonly nth: number
  readonly error: string
  /**
   * `once`, or `lasting` for two seconds. With `then-K`, the K-th later call on the disk fails too,
   * and with `outage` each one for two seconds. Those fail with EIO.
   */
  readonly duration: string
}

export function errnoNameOf({ error }: Fault): string {
  return error.replace('-cached', '')
}

export function isLasting({ duration }: Fault): boolean {
  return duration === 'lasting' || duration === 'outage'
}

/** The argument NEXT of shim.c. */
function nextOf({ duration }: Fault): number {
  return duration === 'outage' ? -1 : Number(duration.split('then-')[1] ?? 0)
}

/** The command that makes shim.c count the calls, and inject the fault if there is one. */
export function commandOf(fault: Fault | undefined): string {
  if (fault === undefined) return 'count - - 0 0 0 0 0'
  const errno = constants.errno[errnoNameOf(fault) as keyof typeof constants.errno]
  const durationMs = isLasting(fault) ? LASTING_MS : 0
  const isCached = Number(fault.error.endsWith('-cached'))
  return `count ${fault.call} ${fault.target} ${fault.nth} ${errno} ${durationMs} ${isCached} ${nextOf(fault)}`
}

/**
 * Returns the faults for a run that has made these calls, each as `CALL TARGET`.
 *
 * @param isExhaustive  If false, long series of one kind of call are thinned out, and the errors of
 *   a call take turns. A sync always gets all its errors. Only the first and the last call of a
 *   kind get a second fault, and its distances take turns.
 * @param hasPairs  Whether to include two faults in a row.
 */
export function faultsOf(
  calls: readonly string[],
  isExhaustive: boolean,
  hasPairs: boolean,
): Fault[] {
  const faults: Fault[] = []
  for (const [index, kind] of [...new Set(calls)].toSorted().entries()) {
    const [call = '', target = ''] = kind.split(' ')
    // No disk is behind /proc.
    const errors = ERRORS[call]!.filter((error) => error !== 'EIO' || !target.startsWith('proc/'))
    const count = calls.filter((each) => each === kind).length
    for (const [turn, nth] of numbersUpTo(count, isExhaustive ? count : DENSE_CALLS).entries()) {
      for (const [shift, duration] of ['once', 'lasting'].entries()) {
        const next = errors[(index + turn + shift) % errors.length]!
        for (const error of isExhaustive || call === 'sync' ? errors : [next])
          faults.push({ call, target, nth, error, duration })
      }
      if (!hasPairs || OFF_DISK.test(kind) || !(isExhaustive || nth === 1 || nth === count))
        continue
      const distances = Array.from({ length: NEXT_CALLS }, (_, at) => `then-${at + 1}`)
      const chosen = isExhaustive ? distances : [distances[(index + turn) % NEXT_CALLS]!]
      for (const duration of [...chosen, 'outage'])
        faults.push({ call, target, nth, error: errors[0]!, duration })
    }
  }
  return faults
}

function numbersUpTo(last: number, dense: number): number[] {
  const numbers: number[] = []
  for (let nth = 1; nth < last; nth = nth < dense ? nth + 1 : Math.ceil(nth * 1.5))
    numbers.push(nth)
  return [...numbers, last]
}

const CLOSED = /the replica stopped|CONNECTION_LOSS/

/**
 * What an error must say where the library cannot learn the system's error. SQLite has only a code
 * for the failed call, and takes ENOLCK for a lock that another process holds. better-sqlite3 takes
 * any failed `access` for a missing directory. The other end of a socket sees only that it closes.
 */
const HIDDEN_CAUSES: Readonly<Record<string, RegExp>> = {
  open: /SQLITE_(CANTOPEN|READONLY)/,
  create: /SQLITE_CANTOPEN/,
  stat: /SQLITE_(CANTOPEN|IOERR)/,
  read: /SQLITE_(IOERR|CORRUPT)/,
  write: /SQLITE_(FULL|IOERR)/,
  sync: /SQLITE_IOERR/,
  truncate: /SQLITE_IOERR/,
  unlink: /SQLITE_IOERR/,
  lock: /SLOT_TAKEN|NO_SLOT/,
  access: /the directory does not exist/,
  listen: /is in use/,
  accept: CLOSED,
  send: CLOSED,
  receive: CLOSED,
}

/** True if a `Rejection` with this message has a code, and names the injected error. */
export function namesCause(message: string, fault: Fault): boolean {
  if (message.includes('rejects with undefined')) return false
  if (message.includes(errnoNameOf(fault))) return true
  // SQLite reports no error of the checkpoint at its close.
  if (message.includes('its disk is full or has failed')) return true
  // The second fault may strike any call.
  if (nextOf(fault) !== 0 && /EIO|SQLITE_|the directory does not exist/.test(message)) return true
  // The library can find out by itself that descriptors are still lacking.
  if (fault.error === 'EMFILE' && fault.duration === 'lasting') return false
  return HIDDEN_CAUSES[fault.call]?.test(message) === true
}
