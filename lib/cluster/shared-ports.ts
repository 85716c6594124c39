/**
 * The ports on which the workers listen through the primary. Node has no API for this, so this file
 * reads the messages of node:cluster. If their form changes, it knows no ports.
 */
import type { ChildProcess } from 'node:child_process'
import { getSystemErrorName } from 'node:util'
import { HAS_UNIX_SOCKETS } from '../shell/platform/system.js'
import { isSocketReachable, listenAtSocket, releaseSocket } from './shared-sockets.js'
import type { ProcessEvents } from './supervisor/machine.js'

export const CLUSTER = 'NODE_CLUSTER'

export interface ClusterMessage {
  readonly cmd?: unknown
  readonly act?: unknown
  /** The number of a message, and the number of the message that it answers. */
  readonly seq?: unknown
  readonly ack?: unknown
  /** Identifies a listening socket. */
  readonly key?: unknown
  readonly errno?: unknown
  readonly accepted?: unknown
  /** These belong to a worker's `listen`. */
  readonly address?: unknown
  readonly addressType?: unknown
  readonly port?: unknown
  readonly readableAll?: unknown
  readonly writableAll?: unknown
}

export type PortEvents = Pick<ProcessEvents, 'onListenError' | 'onWarning'>

/** One listening socket. Node closes it when the last worker leaves. */
export interface Port {
  readonly workers: Set<ChildProcess>
  /** `undefined` if the system has chosen the address, so that no client can rely on it. */
  readonly name: string | undefined
  /** The file of a Unix socket. */
  readonly path: string | undefined
  /** The `listen` of its first worker, which has decided on its settings. */
  readonly request: ClusterMessage
}

/** The open ports by their keys. Like node:cluster's own table, it is one for the process. */
const ports = new Map<unknown, Port>()

/** Call it with each new worker's process. */
export function trackPorts(child: ChildProcess, events: PortEvents): void {
  const unanswered = new Map<unknown, ClusterMessage>()
  const [emit, send] = [child.emit.bind(child), child.send.bind(child)]
  child.emit = (...args: unknown[]): boolean => {
    const pass = (): boolean => Reflect.apply(emit, undefined, args) as boolean
    const [event, message] = args as [string, ClusterMessage | undefined]
    if (event !== 'internalMessage' || message?.cmd !== CLUSTER || message.act !== 'queryServer')
      return pass()
    unanswered.set(message.seq, message)
    const path = pathOf(message)
    if (path === undefined) return pass()
    // Node would never remove a worker that has exited meanwhile.
    listenAtSocket(path, () => child.connected && pass())
    return true
  }
  child.send = (...args: unknown[]): boolean => {
    const { cmd, act, key, ack, errno } = (args[0] ?? {}) as ClusterMessage
    // Besides a connection, only the answer to a worker's `listen` has a key.
    if (cmd === CLUSTER && key !== undefined && act !== 'newconn') {
      const request = unanswered.get(ack) ?? {}
      unanswered.delete(ack)
      const name = nameOf(request)
      if (!errno) enter(key, child, request, events)
      else if (name !== undefined) events.onListenError(name, codeOf(errno))
    }
    return Reflect.apply(send, undefined, args) as boolean
  }
  child.on('internalMessage', ({ cmd, act, key }: ClusterMessage) => {
    if (cmd === CLUSTER && act === 'close') leave(key, child)
  })
  child.once('disconnect', () => {
    for (const key of ports.keys()) leave(key, child)
  })
}

export function portOf(key: unknown): Port | undefined {
  return ports.get(key)
}

/** Returns the ports at which clients can reach that worker. */
export function portsOf(child: ChildProcess): Port[] {
  return [...ports.values()].filter(
    ({ workers, path }) => workers.has(child) && (path === undefined || isSocketReachable(path)),
  )
}

function enter(
  key: unknown,
  child: ChildProcess,
  request: ClusterMessage,
  events: PortEvents,
): void {
  const port = ports.get(key) ?? {
    workers: new Set(),
    name: nameOf(request),
    path: pathOf(request),
    request,
  }
  port.workers.add(child)
  ports.set(key, port)
  if (port.path !== undefined && !isSocketReachable(port.path))
    events.onListenError(port.name!, 'its file is gone')
  const differs = (option: 'readableAll' | 'writableAll'): boolean =>
    Boolean(request[option]) !== Boolean(port.request[option])
  if (port.path !== undefined && (differs('readableAll') || differs('writableAll')))
    events.onWarning(
      `asks for another readableAll or writableAll of ${port.name}, which only the next start of the service will use`,
    )
}

function leave(key: unknown, child: ChildProcess): void {
  const port = ports.get(key)
  if (port?.workers.delete(child) !== true || port.workers.size > 0) return
  ports.delete(key)
  if (port.path !== undefined) releaseSocket(port.path)
}

function codeOf(errno: unknown): string {
  return Number.isInteger(errno) && Number(errno) < 0
    ? getSystemErrorName(Number(errno))
    : String(errno)
}

function nameOf({ address, addressType, port }: ClusterMessage): string | undefined {
  if (addressType === -1) return `the socket ${String(address)}`
  if (!(Number(port) > 0)) return undefined
  return `${typeof addressType === 'string' ? 'UDP ' : ''}port ${Number(port)}`
}

/** The name of an abstract socket contains a null byte. */
function pathOf({ address, addressType }: ClusterMessage): string | undefined {
  const isPath = HAS_UNIX_SOCKETS && addressType === -1 && typeof address === 'string'
  return isPath && !address.includes('\0') ? address : undefined
}
