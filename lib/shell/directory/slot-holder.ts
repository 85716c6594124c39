/**
 * The file `N.pid` names the process that holds a slot. A stopped process cannot answer, and a lock
 * does not tell its owner. The lock alone decides which process has the slot. The file is used for
 * messages, for the limit on the state (memory-use.ts), and as a part of the proof that the holder
 * has exited (slot-death.ts).
 */
import { closeSync, existsSync, statSync, writeSync } from 'node:fs'
import { hostname } from 'node:os'
import { Log } from '../logging/log.js'
import type { ProcessIdentity } from '../../core/protocol/member.js'
import { openNewFile } from '../storage/file-access.js'
import { readText, rmSync } from '../platform/files.js'
import { isKnownPid } from '../platform/processes.js'
import { HAS_PROC } from '../platform/system.js'
import { UNREADABLE, ignore } from '../logging/ignored-errors.js'
import type { MemoryUse } from './memory-use.js'
import { isGone, isStopped, ownPidNamespace, ownProcess } from './process-identity.js'
import type { Slot } from './slots.js'

const log = new Log('slots')

/** A Mac changes its host name with its network. */
const FIRST_HOST = hostname()

type HeldSlot = Pick<Slot, 'lockPath'>

interface HolderFile extends MemoryUse {
  readonly pid: number
  readonly host: string
  /** Only Linux provides it. */
  readonly identity?: ProcessIdentity | undefined
  /** Replaces `identity` where /proc hides the boot id. */
  readonly pidNamespace?: string | undefined
  /** Identifies the lock file. A copy of the directory has another one. */
  readonly lock?: string | undefined
  /** Set once the holder has opened the database. */
  readonly incarnationKey?: number | undefined
}

/** What this process knows of the process that holds a slot. */
export interface Holder {
  /** `undefined` if the pid is unknown, or belongs to another pid namespace. */
  readonly pid: number | undefined
  /** Names the process in a message. */
  readonly name: string
  /** True if the system says that the process is stopped. */
  readonly isStopped: boolean
}

const UNKNOWN: Holder = { pid: undefined, name: 'a process with an unknown pid', isStopped: false }

/**
 * Writes the pid file for this process. Call it while this process holds the lock. If the file
 * cannot be written, the replica works without it.
 */
export function recordHolder(slot: HeldSlot, incarnationKey?: number, use?: MemoryUse): void {
  try {
    const identity = ownProcess()
    const pidNamespace = identity === undefined ? ownPidNamespace() : undefined
    const own = { pid: process.pid, host: hostname(), identity, pidNamespace }
    const holder: HolderFile = { ...own, lock: lockOf(slot), incarnationKey, ...use }
    rmSync(pathOf(slot), { force: true })
    // The liveness socket of an earlier holder must not count as proof that this process has exited
    // (liveness-socket.ts).
    rmSync(livenessPathOf(slot), { force: true })
    const file = openNewFile(pathOf(slot))
    try {
      writeSync(file, `${JSON.stringify(holder)}\n`)
    } finally {
      closeSync(file)
    }
  } catch (error) {
    log.failure(error, 'the pid cannot be recorded')
  }
}

/**
 * Returns what the process `pid` has recorded about its replica in the slot; `undefined` if it has
 * closed that replica. The result is empty if the slot is not in this directory.
 */
export function memoryUseOf(slot: HeldSlot, pid: number): MemoryUse | undefined {
  const file = read(pathOf(slot))
  if (file?.pid === pid) return file
  return existsSync(slot.lockPath) ? undefined : {}
}

/** True if the file names this process. */
export function isRecordedHolder(slot: HeldSlot): boolean {
  const file = read(pathOf(slot))
  return file?.pid === process.pid && file.identity?.pidNamespace === ownProcess()?.pidNamespace
}

/**
 * Deletes the pid file and the liveness socket. Call it before this process releases the lock,
 * unless the process exits.
 */
export function eraseHolder(slot: HeldSlot): void {
  try {
    // The sessions have ended, so the next holder need not wait for the application's thread.
    rmSync(livenessPathOf(slot), { force: true })
    rmSync(pathOf(slot), { force: true })
  } catch (error) {
    log.failure(error, 'the pid cannot be erased')
  }
}

/** Reads the pid file. It may be missing, or name a process that was killed. */
export function holderOf(slot: HeldSlot): Holder {
  const file = read(pathOf(slot))
  if (file === undefined) return UNKNOWN
  const { pid, host, identity } = file
  if (!isVisible(file, slot)) {
    const name = `process ${pid} of another pid namespace (host name ${host})`
    return { ...UNKNOWN, name }
  }
  if (identity === undefined ? !isKnownPid(pid) : isGone(identity)) return UNKNOWN
  return { pid, name: `process ${pid}`, isStopped: isStopped(pid) }
}

/**
 * True if the file names that incarnation, on this host and with this lock file, and the kernel
 * knows no such pid. Always false if both processes have /proc, because process-identity.ts decides
 * then.
 *
 * @param isLocal  True if that incarnation certainly ran on this host, under any host name.
 */
export function isHolderGone(slot: HeldSlot, incarnationKey: number, isLocal: boolean): boolean {
  const file = read(pathOf(slot))
  if (file?.incarnationKey !== incarnationKey) return false
  if (file.identity !== undefined && ownProcess() !== undefined) return false
  if (file.lock === undefined || file.lock !== lockOf(slot)) return false
  return (isLocal || [FIRST_HOST, hostname()].includes(file.host)) && !isKnownPid(file.pid)
}

function lockOf({ lockPath }: HeldSlot): string | undefined {
  const stats = statSync(lockPath, { bigint: true, throwIfNoEntry: false })
  return stats && `${stats.dev} ${stats.ino}`
}

/** True if the holder's pid means the same process here. */
function isVisible({ host, identity, pidNamespace, lock }: HolderFile, slot: HeldSlot): boolean {
  const own = ownProcess()
  if (own !== undefined && identity !== undefined)
    return own.bootId === identity.bootId && own.pidNamespace === identity.pidNamespace
  // Other systems have no pid namespaces. On Linux, a process without /proc may be in any. Without
  // a boot id, the host name stands for the machine.
  if (HAS_PROC) {
    const namespace = identity?.pidNamespace ?? pidNamespace
    return namespace !== undefined && namespace === ownPidNamespace() && host === hostname()
  }
  return (
    host === hostname() || (identity === undefined && lock !== undefined && lock === lockOf(slot))
  )
}

function read(path: string): HolderFile | undefined {
  try {
    const file = JSON.parse(readText(path)) as HolderFile
    const { pid, host, identity } = file
    const isValid = Number.isInteger(pid) && pid > 0 && pid < 2 ** 31 && /^[!-~]{0,255}$/.test(host)
    return isValid && (identity === undefined || identity.pid === pid) ? file : undefined
  } catch (error) {
    // The file is missing, or its process has not finished writing it.
    ignore(error, 'read the holder of a slot', UNREADABLE, 'SyntaxError')
    return undefined
  }
}

function livenessPathOf({ lockPath }: HeldSlot): string {
  return lockPath.replace(/lock$/, 'life')
}

function pathOf({ lockPath }: HeldSlot): string {
  return lockPath.replace(/lock$/, 'pid')
}
