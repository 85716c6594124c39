/**
 * The port through which another thread of the application attaches its own View (its copy of the
 * tree) to the replica of its process. One end goes to the replica's thread. The application sends
 * the other end to the thread of its choice.
 *
 * A first message, the `PortInfo`, is queued when the port is created. The receiving thread reads
 * it synchronously to verify that the port is an attach port.
 */
import { readFileSync } from 'node:fs'
import { MessageChannel, receiveMessageOnPort } from 'node:worker_threads'
import type { MessagePort } from 'node:worker_threads'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { ignore } from '../logging/ignored-errors.js'
import { ownFile } from './own-file.js'
import { makeBatchCounter } from './thread-options.js'
import type { AttachMessage, Port } from './thread-options.js'

interface PortInfo {
  readonly kind: 'vivarium ticket'
  /** The version of this package. Another version may not understand the messages. */
  readonly version: string
  /**
   * Shared memory. Element 0 becomes 1 when the replica has stopped, before it releases its
   * database.
   */
  readonly gone: Int32Array
  /** Shared memory. It counts the batches that this View has received. */
  readonly taken: Int32Array
  /** The directory of the replica's files. */
  readonly dir: string
}

/** The first message of a View. From then on the View receives the messages of the replica. */
export const GREETING = 'vivarium view'

export interface AttachPort extends Pick<PortInfo, 'gone' | 'taken' | 'dir'> {
  readonly port: MessagePort
}

/**
 * Creates a channel for a new View. Sends one end to the thread behind `replica`, and returns the
 * other end.
 */
export function makeAttachPort(dir: string, gone: Int32Array, replica: Port): MessagePort {
  const { port1, port2 } = new MessageChannel()
  const taken = makeBatchCounter()
  const info: PortInfo = { kind: 'vivarium ticket', version: packageVersion(), gone, taken, dir }
  port1.postMessage(info)
  replica.postMessage({ kind: 'attach', port: port1, taken } satisfies AttachMessage, [port1])
  return port2
}

/**
 * Transfers the port to this code, so that the application cannot close it. The replica treats a
 * closed port as the exit of the thread, and closes that thread's sessions.
 *
 * @returns `undefined` if the value is no attach port, was used before, or is closed.
 * @throws ZooKeeperError INSTALLATION if the port comes from another version of this package.
 */
export function takeAttachPort(given: unknown): AttachPort | undefined {
  const port = isPort(given) ? moved(given) : undefined
  const info: unknown = port && receiveMessageOnPort(port)?.message
  if (port !== undefined && isPortInfo(info) && info.version === packageVersion())
    return { port, gone: info.gone, taken: info.taken, dir: info.dir }
  port?.close()
  if (!isPortInfo(info)) return undefined
  throw new ZooKeeperError(
    'INSTALLATION',
    `this code has vivarium ${packageVersion()}, but the replica of this process has ${info.version}: use the same version in the whole process`,
  )
}

/**
 * Transfers a port to this same thread and returns the new port object; `undefined` if that fails.
 * This must be the first use of a port: Node.js 20 crashes when code reads from a port object that
 * was already transferred away.
 */
function moved(port: MessagePort): MessagePort | undefined {
  const { port1, port2 } = new MessageChannel()
  try {
    port1.postMessage(port, [port])
    const taken: unknown = receiveMessageOnPort(port2)?.message
    return isPort(taken) ? taken : undefined
  } catch (error) {
    // The other end of the port is closed, so it cannot be transferred.
    ignore(error, 'transfer a port', 'DataCloneError')
    return undefined
  } finally {
    port1.close()
  }
}

/**
 * Returns the version of the package that contains this file. The folder dist/lib/shell/thread is
 * four levels below the package's root.
 */
function packageVersion(): string {
  const text = readFileSync(ownFile('../../../../package.json', import.meta.url), 'utf8')
  const { version }: { readonly version: string } = JSON.parse(text)
  return version
}

/**
 * Checks the methods, not the class, because the port may belong to another context, such as
 * Jest's.
 */
function isPort(value: unknown): value is MessagePort {
  if (typeof value !== 'object' || value === null) return false
  return 'postMessage' in value && 'start' in value && 'close' in value
}

function isPortInfo(value: unknown): value is PortInfo {
  if (typeof value !== 'object' || value === null || !('kind' in value)) return false
  return value.kind === 'vivarium ticket'
}
