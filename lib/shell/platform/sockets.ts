/** Listens at the path of a socket, and connects to it, on every system. */
import type { Stats } from 'node:fs'
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { codeOf } from '../../core/base/kind.js'
import { clearTimeout, setTimeout } from '../time/real-time.js'
import { UNREADABLE, ignore } from '../logging/ignored-errors.js'
import type { Endpoint } from './endpoint.js'
import { absentPipe, createPipe, pipeAt } from './pipes.js'
import { HAS_UNIX_SOCKETS } from './system.js'

/** A dead pipe fails at once. For a busy one, libuv waits 30 s. */
const BUSY_AFTER_MS = 500

/** The mode of a Unix socket's file decides who may connect. */
function unixSocket(name: string): Endpoint {
  return {
    name,
    onAccepted: (_, admit) => admit(),
    onDialled: (socket, onOpen) => void (onOpen && socket.once('connect', onOpen)),
    close: () => undefined,
  }
}

/** Creates the endpoint for a listener. No file may exist at `path`. */
export function newEndpoint(path: string): Endpoint {
  return HAS_UNIX_SOCKETS ? unixSocket(path) : createPipe(path)
}

/**
 * Returns the endpoint to connect to. If the file of a pipe cannot be read, the connection fails.
 */
function endpointAt(path: string): Endpoint {
  if (HAS_UNIX_SOCKETS) return unixSocket(path)
  try {
    return pipeAt(path)
  } catch (error) {
    ignore(error, 'read the file of a pipe', UNREADABLE, 'EBUSY')
    return absentPipe()
  }
}

/**
 * The pipes whose listener did not answer a link's connection. A pipe stays here until a further
 * connection is answered or closed.
 */
const silentPipes = new Set<string>()

/**
 * Like `endpointAt`, for a caller that retries for ever, and so would fill the backlog of a
 * suspended process. The wait for a busy pipe cannot be cancelled, and would keep this thread from
 * exiting. So attempts fail at once while that process does not answer.
 */
export function endpointForLink(path: string): Pick<Endpoint, 'name' | 'onDialled'> {
  const endpoint = endpointAt(path)
  if (HAS_UNIX_SOCKETS) return endpoint
  if (silentPipes.has(endpoint.name)) return absentPipe()
  return {
    name: endpoint.name,
    onDialled(socket, onOpen) {
      endpoint.onDialled(socket, onOpen)
      socket.once('close', (hasFailed) => {
        if (!hasFailed && socket.bytesRead === 0) awaitAnswer(endpoint)
      })
    },
  }
}

function awaitAnswer(pipe: Endpoint): void {
  silentPipes.add(pipe.name)
  const socket = connect(pipe.name).unref()
  socket.on('error', () => undefined).once('close', () => silentPipes.delete(pipe.name))
  pipe.onDialled(socket, () => socket.destroy())
}

/** After a power cut, the file of a pipe can have any content. */
export function isSocketFile(stats: Stats): boolean {
  return HAS_UNIX_SOCKETS ? stats.isSocket() : stats.isFile()
}

export function connectTo(path: string): Socket {
  const endpoint = endpointAt(path)
  const socket = connect(endpoint.name)
  endpoint.onDialled(socket)
  return socket
}

/**
 * Resolves with the code of the error by which a new socket fails to connect, or else with
 * `undefined`. A busy pipe counts as connected, like a Unix socket whose listener has not accepted
 * it yet.
 */
export function connectErrorOf(socket: Socket): Promise<string | undefined> {
  return new Promise((resolve) => {
    const end = (error?: unknown): void => {
      clearTimeout(timer)
      resolve(error === undefined ? undefined : (codeOf(error) ?? 'EIO'))
    }
    // After a pause of this thread, a timer fires before an error that is already pending. So the
    // wait is split into two timers.
    const onLate = (): void => void (timer = setTimeout(() => end(), BUSY_AFTER_MS / 2))
    let timer = HAS_UNIX_SOCKETS ? undefined : setTimeout(onLate, BUSY_AFTER_MS / 2)
    socket.once('connect', end).on('error', end)
  })
}

/**
 * True if that result of `connectErrorOf` or `probeSocket` shows a listener. One with a full
 * backlog is alive too.
 */
export function showsListener(refusal: string | undefined): boolean {
  if (refusal === undefined || refusal === 'EAGAIN') return true
  return !HAS_UNIX_SOCKETS && !showsNoListener(refusal)
}

/**
 * True if that result proves that no process listens. Any other error, such as EMFILE or EACCES,
 * proves nothing. macOS reports ENOTSOCK for another kind of file, and Linux ECONNREFUSED.
 */
export function showsNoListener(refusal: string | undefined): boolean {
  // The listener has closed while the connection was in its backlog.
  if (refusal === 'ECONNRESET') return HAS_UNIX_SOCKETS
  return refusal === 'ENOENT' || refusal === 'ECONNREFUSED' || refusal === 'ENOTSOCK'
}

/**
 * Connects, and disconnects at once. Resolves like `connectErrorOf`. `showsListener` and
 * `showsNoListener` interpret the result.
 */
export async function probeSocket(path: string): Promise<string | undefined> {
  let socket: Socket
  try {
    socket = connect(HAS_UNIX_SOCKETS ? path : pipeAt(path).name)
  } catch (error) {
    return codeOf(error) ?? 'EIO'
  }
  const refusal = await connectErrorOf(socket)
  socket.destroy()
  return !HAS_UNIX_SOCKETS && refusal === 'ENOENT' ? 'ECONNREFUSED' : refusal
}
