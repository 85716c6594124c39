/**
 * Checks whether a living process answers at an address. This happens before the files of that slot
 * are opened.
 *
 * The lock of a slot alone is not enough, because it can vanish while its owner lives: POSIX
 * removes it when any code of that process closes a descriptor of the lock file. If another process
 * then opened the database, it would reset the write-ahead log, and acknowledged writes of the
 * owner would be lost.
 */
import { connect } from 'node:net'
import { basename, dirname } from 'node:path'
import { codeOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { HOST_FAULTS, ignore, isOneOf } from '../logging/ignored-errors.js'
import { socketNamesOf } from '../platform/processes.js'
import { probeSocket, showsListener, showsNoListener } from '../platform/sockets.js'
import { HIDES_FULL_BACKLOGS } from '../platform/system.js'
import { accessErrorOf } from '../storage/file-access.js'
import { isLocked } from '../storage/slot-lock.js'
import { parseAddress } from '../transport/address.js'
import { realPathsIn } from '../transport/transport-error.js'
import { holderOf } from './slot-holder.js'
import { exists } from '../platform/presence.js'

/**
 * The timeout of the probe. A local process answers at once. A wrong address must not delay the
 * start for long; listening on that address fails later with a clear error.
 */
const ANSWER_MS_MAX = 500

/**
 * True if a process listens at the address. A TCP address that cannot be reached counts as free.
 *
 * @throws ZooKeeperError STORAGE if this process cannot ask, as without a free descriptor.
 * @throws TransportError if the address is invalid.
 */
export async function isAnswered(listen: string): Promise<boolean> {
  const address = parseAddress(listen)
  if (address.kind === 'unix') return exists(address.path) && hasListener(address.path)
  return new Promise((resolve, reject) => {
    const socket = connect(address.port, address.host)
    let isTaken = false
    socket.setTimeout(ANSWER_MS_MAX, () => socket.destroy())
    socket.once('connect', () => {
      isTaken = true
      socket.destroy()
    })
    socket.once('error', (error) => {
      if (isOneOf(error, HOST_FAULTS)) reject(probeError(listen, codeOf(error)))
      // EAGAIN: the listen backlog is full, so there is a listener.
      isTaken = 'code' in error && error.code === 'EAGAIN'
    })
    socket.once('close', () => resolve(isTaken))
  })
}

async function hasListener(path: string): Promise<boolean> {
  const refusal = await probeSocket(path)
  if (showsListener(refusal)) return true
  if (!showsNoListener(refusal)) throw probeError(realPathsIn(path), refusal)
  return refusal === 'ECONNREFUSED' && HIDES_FULL_BACKLOGS && isHolderBusy(path)
}

/** True if that result of `probeSocket` shows that this user may not connect. */
export function showsNoPermission(refusal: string | undefined): boolean {
  return refusal === 'EACCES' || refusal === 'EPERM' || refusal === 'EROFS'
}

/**
 * True if this user may not connect to a socket of the slot, but its lock file is free. So a user
 * may examine the files that a crash has left, and may start after another user's process.
 */
export function isStoppedByLock(refusal: string | undefined, lockPath: string): boolean {
  if (!showsNoPermission(refusal)) return false
  try {
    return exists(lockPath) && !isLocked(lockPath)
  } catch (error) {
    ignore(error, 'check the lock of a slot', 'STORAGE')
    return false
  }
}

/** Returns the error for a connection that has failed with `code`, which proves nothing. */
export function probeError(address: string, code: string | undefined): ZooKeeperError {
  const cause = Object.assign(new Error(`connecting failed with ${code}`), { code })
  const reason = (accessErrorOf(address, cause) ?? cause).message
  const message = `cannot tell whether a process listens on ${address}: ${reason}`
  return new ZooKeeperError('STORAGE', message, { cause })
}

/**
 * True if the process of that socket's slot still has sockets in the directory. A check of the pid
 * alone would not do, because pids are reused.
 */
async function isHolderBusy(path: string): Promise<boolean> {
  const { pid } = holderOf({ lockPath: path.replace(/\w+$/, 'lock') })
  if (pid === undefined || pid === process.pid) return false
  // A listener keeps its temporary name (socket-file.ts). `lsof` escapes unusual characters.
  const folderEnd = /[\w-]*$/.exec(basename(dirname(path)))![0]
  const pattern = new RegExp(`${folderEnd}/\\.\\w{6}/s\\b`, 'i')
  return (await socketNamesOf(pid))?.some((name) => pattern.test(name)) ?? true
}
