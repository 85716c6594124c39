/**
 * Makes sure that each connection that the primary has accepted is either answered or closed.
 *
 * The primary of node:cluster accepts a connection, sends it to a worker, and keeps it open until
 * the worker answers. Node leaves a client waiting for ever in three situations:
 *
 * - The worker exits before it has answered.
 * - The last worker of a port returns the connection, because it has just closed its server. Node
 *   queues the connection for a listening socket that it has already discarded.
 * - The worker exits while a connection is in transit. Node then never emits `disconnect`, so the
 *   port goes on accepting connections for that worker.
 *
 * Node has no API for this, so this file reads the messages of node:cluster. If their form changes,
 * it does nothing.
 */
import type { ChildProcess } from 'node:child_process'
import cluster from 'node:cluster'

const CLUSTER = 'NODE_CLUSTER'

interface ClusterMessage {
  readonly cmd?: unknown
  readonly act?: unknown
  /** The number of a message, and the number of the message that it answers. */
  readonly seq?: unknown
  readonly ack?: unknown
  /** Identifies a listening socket. */
  readonly key?: unknown
  readonly errno?: unknown
  readonly accepted?: unknown
}

interface Connection {
  close?(): void
}

/** The workers that share one listening socket. Node closes it when the last one leaves. */
type Port = Set<ChildProcess>

interface Handoff {
  readonly connection: Connection | undefined
  readonly port: Port | undefined
}

/** The open ports by their keys. Like node:cluster's own table, it is one for the process. */
const ports = new Map<unknown, Port>()
const tracked = new WeakSet<ChildProcess>()

/** Call it with each new worker's process. */
export function trackHandoffs(child: ChildProcess): void {
  // A process that could not be started has no channel.
  if (typeof child.send !== 'function') return
  tracked.add(child)
  const unanswered = new Map<unknown, Handoff>()
  const send = child.send.bind(child)
  child.send = (...args: unknown[]): boolean => {
    const [message, connection] = args as [ClusterMessage | undefined, Connection | undefined]
    if (message?.cmd === CLUSTER && message.key !== undefined) {
      const { act, seq, key, errno } = message
      if (act === 'newconn') unanswered.set(seq, { connection, port: ports.get(key) })
      // The only other message with a key answers the worker's `listen`.
      else if (!errno) ports.set(key, (ports.get(key) ?? new Set()).add(child))
    }
    return Reflect.apply(send, undefined, args) as boolean
  }
  child.on('internalMessage', ({ cmd, act, key, ack, accepted }: ClusterMessage) => {
    if (cmd !== CLUSTER) return
    if (act === 'close') leave(key, child)
    const handoff = unanswered.get(ack)
    unanswered.delete(ack)
    if (accepted === false && isClosed(handoff?.port)) handoff?.connection?.close?.()
  })
  // Unlike `exit`, this event comes after the last answer of the worker.
  child.once('close', () => {
    for (const [ack, { connection, port }] of unanswered) {
      // A worker that had closed its server has read nothing, so another one can answer.
      const canReturn = port !== undefined && port.size > 0 && !port.has(child)
      if (canReturn) child.emit('internalMessage', { cmd: CLUSTER, ack, accepted: false })
      else connection?.close?.()
    }
    if (tracked.has(child)) child.emit('disconnect')
  })
  child.once('disconnect', () => {
    tracked.delete(child)
    for (const key of ports.keys()) leave(key, child)
  })
}

/** Returns the number of ports on which that worker listens through the primary. */
export function portCountOf(child: ChildProcess): number {
  return [...ports.values()].filter((port) => port.has(child)).length
}

function leave(key: unknown, child: ChildProcess): void {
  const port = ports.get(key)
  if (port?.delete(child) === true && port.size === 0) ports.delete(key)
}

/** False if a worker that the application has forked itself may still listen on the port. */
function isClosed(port: Port | undefined): boolean {
  if (port?.size !== 0) return false
  const connected = Object.values(cluster.workers ?? {}).filter((worker) => worker?.isConnected())
  return connected.every((worker) => worker !== undefined && tracked.has(worker.process))
}
