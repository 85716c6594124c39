/**
 * Identifies this process, and proves that another process has exited (promise P7 in
 * docs/reference/promises.md).
 *
 * A pid is not enough. It is reused for later processes, and means another process in another pid
 * namespace. Together with the boot id, the namespaces and the start time it is unique. Only Linux
 * provides these values. Other systems use the proof in slot-death.ts.
 */
import { readFileSync, readlinkSync } from 'node:fs'
import { codeOf } from '../../core/base/kind.js'
import type { ProcessIdentity } from '../../core/protocol/member.js'
import { isKnownPid } from '../platform/processes.js'
import { HAS_PROC } from '../platform/system.js'
import { HOST_FAULTS, UNREADABLE, ignore, isOneOf } from '../logging/ignored-errors.js'

/**
 * Indexes of fields in /proc/<pid>/stat, counted after the command. The command is in parentheses
 * and may contain any character.
 */
const STATE_FIELD = 0
const START_TIME_FIELD = 19

/** Gets the error of a read of /proc. If it returns, the value counts as unknown. */
type OnError = (error: unknown, action: string) => void

const tolerate: OnError = (error, action) => ignore(error, action, UNREADABLE)

/**
 * Like `ownProcess`, for a caller that keeps the result.
 *
 * @throws The error of the file system if the identity cannot be read only for the moment.
 */
export function lastingIdentity(): ProcessIdentity | undefined {
  return ownProcess((error, action) => {
    if (isOneOf(error, HOST_FAULTS)) throw error
    tolerate(error, action)
  })
}

/** Returns the identity of this process; `undefined` where the system does not provide it. */
export function ownProcess(onError: OnError = tolerate): ProcessIdentity | undefined {
  const machine = ownMachine(onError)
  if (machine === undefined) return undefined
  const stat = statOf(process.pid, onError)
  if (stat === 'gone' || stat === 'unknown') return undefined
  return { ...machine, pid: process.pid, startTime: stat.startTime }
}

/**
 * True only if the process has certainly exited. For a process that is suspended, blocked or
 * unreachable it is false.
 */
export function isGone(identity: ProcessIdentity): boolean {
  const machine = ownMachine()
  if (machine === undefined) return false
  if (machine.bootId !== identity.bootId || machine.pidNamespace !== identity.pidNamespace)
    return false
  const stat = statOf(identity.pid)
  if (stat === 'unknown') return false
  if (stat === 'gone') return true
  return stat.state === 'Z' || stat.state === 'X' || stat.startTime !== identity.startTime
}

/** True if the process certainly runs on this machine, in the namespaces of this process. */
export function isRunningHere(identity: ProcessIdentity): boolean {
  const machine = ownMachine()
  if (machine?.bootId !== identity.bootId || machine.pidNamespace !== identity.pidNamespace)
    return false
  return !isGone(identity)
}

/**
 * True if a signal has stopped the process. False for a process that a debugger holds, and on other
 * systems than Linux.
 */
export function isStopped(pid: number): boolean {
  const stat = ownPidNamespace() === undefined ? 'unknown' : statOf(pid)
  return typeof stat === 'object' && stat.state === 'T'
}

function ownMachine(
  onError = tolerate,
): Pick<ProcessIdentity, 'bootId' | 'pidNamespace'> | undefined {
  const pidNamespace = ownPidNamespace(onError)
  if (pidNamespace === undefined) return undefined
  try {
    return { bootId: readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim(), pidNamespace }
  } catch (error) {
    // /proc shows only processes, as with `ProcSubset=pid` of systemd.
    onError(error, 'read the boot id')
    return undefined
  }
}

/** Names the namespaces of this process. Other machines use the same names. */
export function ownPidNamespace(onError: OnError = tolerate): string | undefined {
  if (!HAS_PROC) return undefined
  try {
    // A /proc that was mounted for another pid namespace is unusable, because its pids mean other
    // processes.
    if (Number(readlinkSync('/proc/self')) !== process.pid) return undefined
    // The time namespace is included, because start times count from its boot time.
    return `${readlinkSync('/proc/self/ns/pid')} ${timeNamespace(onError)}`
  } catch (error) {
    // Access to /proc is restricted.
    onError(error, 'read the namespaces')
    return undefined
  }
}

function timeNamespace(onError: OnError): string {
  try {
    return readlinkSync('/proc/self/ns/time')
  } catch (error) {
    // The kernel has no time namespaces.
    onError(error, 'read the time namespace')
    return ''
  }
}

interface ProcessStat {
  readonly state: string
  readonly startTime: number
}

function statOf(pid: number, onError = tolerate): ProcessStat | 'gone' | 'unknown' {
  let text: string
  try {
    text = readFileSync(`/proc/${pid}/stat`, 'utf8')
  } catch (error) {
    onError(error, 'read the state of a process')
    const code = codeOf(error)
    // Other errors (EPERM, EACCES, EMFILE) do not prove that the process has exited.
    const isMissing = code === 'ENOENT' || code === 'ESRCH'
    // With the mount option `hidepid`, processes of other users have no entry in /proc, but signal
    // 0 still finds them.
    return isMissing && !isKnownPid(pid) ? 'gone' : 'unknown'
  }
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
  const state = fields[STATE_FIELD]
  const startTime = Number(fields[START_TIME_FIELD])
  if (state === undefined || !Number.isSafeInteger(startTime)) return 'unknown'
  return { state, startTime }
}
