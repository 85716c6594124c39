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
import { setImmediate } from '../shell/time/real-time.js'
import { CLUSTER, portOf, trackPorts } from './shared-ports.js'
import type { ClusterMessage, Port, PortEvents } from './shared-ports.js'
import type { Connection } from './shared-sockets.js'

interface Handoff {
  readonly connection: Connection | undefined
  readonly port: Port | undefined
}

const tracked = new WeakSet<ChildProcess>()

/** Call it with each new worker's process. */
export function trackHandoffs(child: ChildProcess, events: PortEvents): void {
  // A process that could not be started has no channel.
  if (typeof child.send !== 'function') return
  tracked.add(child)
  trackPorts(child, events)
  const unanswered = new Map<unknown, Handoff>()
  const send = child.send.bind(child)
  child.send = (...args: unknown[]): boolean => {
    const [message, connection] = args as [ClusterMessage | undefined, Connection | undefined]
    if (message?.cmd === CLUSTER && message.act === 'newconn')
      unanswered.set(message.seq, { connection, port: portOf(message.key) })
    return Reflect.apply(send, undefined, args) as boolean
  }
  child.on('internalMessage', ({ cmd, ack, accepted }: ClusterMessage) => {
    if (cmd !== CLUSTER) return
    const handoff = unanswered.get(ack)
    unanswered.delete(ack)
    if (accepted === false && isClosed(handoff?.port)) handoff?.connection?.close?.()
  })
  afterExit(child, () => {
    for (const [ack, { connection, port }] of unanswered) {
      // A worker that had closed its server has read nothing, so another one can answer.
      const canReturn = port !== undefined && port.workers.size > 0 && !port.workers.has(child)
      if (canReturn) child.emit('internalMessage', { cmd: CLUSTER, ack, accepted: false })
      else connection?.close?.()
    }
    if (tracked.has(child)) child.emit('disconnect')
  })
  child.once('disconnect', () => tracked.delete(child))
}

/**
 * Calls `run` when the process has exited, and its last messages and output have been read. The
 * event `close` would also wait for the worker's own children, which may have inherited its pipes.
 */
export function afterExit(
  child: ChildProcess,
  run: (code: number | null, signal: string | null) => void,
): void {
  // Node reads what is left between these two immediates.
  child.once('exit', (code, signal) => setImmediate(() => setImmediate(() => run(code, signal))))
}

/** False if a worker that the application has forked itself may still listen on the port. */
function isClosed(port: Port | undefined): boolean {
  if (port?.workers.size !== 0) return false
  const connected = Object.values(cluster.workers ?? {}).filter((worker) => worker?.isConnected())
  return connected.every((worker) => worker !== undefined && tracked.has(worker.process))
}
