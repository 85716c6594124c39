/**
 * The ports on which the workers listen through the primary. Node has no API for this, so this file
 * reads the messages of node:cluster. If their form changes, it knows no ports.
 */
import type { ChildProcess, SendHandle } from 'node:child_process'
import { getSystemErrorName } from 'node:util'
import { SOCKET_PATH_BYTES_MAX } from '../core/base/limits.js'
import { HAS_UNIX_SOCKETS } from '../shell/platform/system.js'
import { portName } from './offers.js'
import { realPlaceOf } from './release-links.js'
import { isSocketReachable, listenAtSocket, releaseSocket } from './shared-sockets.js'
import type { Connection } from './shared-sockets.js'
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
  address?: unknown
  readonly addressType?: unknown
  readonly port?: unknown
  readonly readableAll?: unknown
  readonly writableAll?: unknown
}

export type PortEvents = Pick<ProcessEvents, 'onWarning'>

/** One listening socket. Node closes it when the last worker leaves. */
export interface Port {
  readonly workers: Set<ChildProcess>
  /** The path that each worker has asked for. A symbolic link in it may change. */
  readonly askedPaths: WeakMap<ChildProcess, string>
  /** `undefined` if the system has chosen the address, so that no client can rely on it. */
  readonly name: string | undefined
  /** The file of a Unix socket. */
  readonly path: string | undefined
  /** The `listen` of its first worker, which has decided on its settings. */
  readonly request: ClusterMessage
}

/** The open ports by their keys. Like node:cluster's own table, it is one for the process. */
const ports = new Map<unknown, Port>()
/** What to do with a worker's answer to each message of `forward`. */
const forwarded = new WeakMap<ChildProcess, Map<unknown, (isAccepted: boolean) => void>>()
let forwardCount = 0

/** Call it with each new worker's process. */
export function trackPorts(child: ChildProcess, events: PortEvents): void {
  const unanswered = new Map<unknown, ClusterMessage>()
  const askedPaths = new WeakMap<ClusterMessage, string>()
  const [emit, send] = [child.emit.bind(child), child.send.bind(child)]
  child.emit = (...args: unknown[]): boolean => {
    const pass = (): boolean => Reflect.apply(emit, undefined, args) as boolean
    const [event, message] = args as [string, ClusterMessage | undefined]
    if (event !== 'internalMessage' || message?.cmd !== CLUSTER || message.act !== 'queryServer')
      return pass()
    unanswered.set(message.seq, message)
    const asked = pathOf(message)
    if (asked === undefined) return pass()
    // Release folders that link to one directory share its sockets.
    const path = socketPathOf(asked)
    message.address = path
    askedPaths.set(message, asked)
    // Node would never remove a worker that has exited meanwhile.
    listenAtSocket(
      path,
      () => child.connected && pass(),
      (connection) => forward(path, connection),
    )
    return true
  }
  child.send = (...args: unknown[]): boolean => {
    const { cmd, act, key, ack, errno } = (args[0] ?? {}) as ClusterMessage
    // Besides a connection, only the answer to a worker's `listen` has a key.
    if (cmd === CLUSTER && key !== undefined && act !== 'newconn') {
      const request = unanswered.get(ack) ?? {}
      unanswered.delete(ack)
      const name = nameOf(request)
      if (!errno) enter(key, child, request, events, askedPaths.get(request))
      else if (name !== undefined) events.onWarning(`cannot listen on ${name} (${codeOf(errno)})`)
    }
    return Reflect.apply(send, undefined, args) as boolean
  }
  const onAnswers = new Map<unknown, (isAccepted: boolean) => void>()
  forwarded.set(child, onAnswers)
  child.on('internalMessage', ({ cmd, act, key, ack, accepted }: ClusterMessage) => {
    if (cmd !== CLUSTER) return
    if (act === 'close') leave(key, child)
    onAnswers.get(ack)?.(accepted === true)
    onAnswers.delete(ack)
  })
  child.once('disconnect', () => {
    for (const key of ports.keys()) leave(key, child)
  })
}

/**
 * Passes a connection to the workers of a socket in turn, with the message of node:cluster. Like
 * Node, it avoids a worker that has not answered yet, because that one may be blocked.
 */
function forward(path: string, connection: Connection): void {
  const [key, port] = [...ports].find(([, each]) => each.path === path) ?? []
  const workers = [...(port?.workers ?? [])].filter(({ connected }) => connected)
  const least = Math.min(...workers.map((each) => forwarded.get(each)!.size))
  const free = workers.filter((each) => forwarded.get(each)!.size === least)
  const child = free[++forwardCount % free.length]
  if (child === undefined) return connection.close?.()
  // Node's own messages have numbers.
  const seq = `forwarded ${forwardCount}`
  forwarded
    .get(child)
    ?.set(seq, (isAccepted) => (isAccepted ? connection.close?.() : forward(path, connection)))
  child.send({ cmd: CLUSTER, act: 'newconn', key, seq }, connection as SendHandle, () => undefined)
}

export function portOf(key: unknown): Port | undefined {
  return ports.get(key)
}

/** Returns the names of the ports and sockets at which clients can reach that worker. */
export function addressesOf(child: ChildProcess): string[] {
  const own = [...ports.values()].filter((port) => port.workers.has(child))
  return own.flatMap((port) => (isReachable(port, child) && port.name) || [])
}

function isReachable({ path, askedPaths }: Port, child: ChildProcess): boolean {
  if (path === undefined) return true
  return isSocketReachable(path) && socketPathOf(askedPaths.get(child) ?? path) === path
}

function socketPathOf(asked: string): string {
  const real = realPlaceOf(asked)
  return Buffer.byteLength(real) <= SOCKET_PATH_BYTES_MAX ? real : asked
}

function enter(
  key: unknown,
  child: ChildProcess,
  request: ClusterMessage,
  events: PortEvents,
  askedPath: string | undefined,
): void {
  const port: Port = ports.get(key) ?? {
    workers: new Set(),
    askedPaths: new WeakMap(),
    name: nameOf(request),
    path: pathOf(request),
    request,
  }
  port.workers.add(child)
  if (askedPath !== undefined) port.askedPaths.set(child, askedPath)
  ports.set(key, port)
  if (port.path !== undefined && !isSocketReachable(port.path))
    events.onWarning(`cannot listen on ${port.name} (its file is gone)`)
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
  return portName(port, address, typeof addressType === 'string')
}

/** The name of an abstract socket contains a null byte. */
function pathOf({ address, addressType }: ClusterMessage): string | undefined {
  const isPath = HAS_UNIX_SOCKETS && addressType === -1 && typeof address === 'string'
  return isPath && !address.includes('\0') ? address : undefined
}
