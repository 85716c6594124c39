/**
 * The liveness socket `N.life` shows that the process of a slot is alive. The slot's lock and other
 * sockets close with the replica's thread, so the application's thread listens on this one. The
 * kernel answers for it even while that thread is blocked.
 *
 * - If the replica's thread dies of a full heap, the application trusts its leases until the next
 *   tick of its event loop. So no process takes the slot while the socket answers: a new replica in
 *   the slot would close those sessions (promise P8 in docs/reference/promises.md).
 * - On Linux without /proc, an unknown pid proves nothing, because it may belong to another pid
 *   namespace. The file is deleted before the socket is closed. So only the exit of the process
 *   leaves a file without a listener.
 */
import { statSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { setTimeout } from '../time/real-time.js'
import { groupOf } from '../storage/file-access.js'
import { ListenRetry } from '../transport/listen-retry.js'
import { SocketFile, removeTemporary, temporaryName } from '../transport/socket-file.js'
import { probeSocket, newEndpoint } from '../platform/sockets.js'
import { UNREADABLE, UNWRITABLE, ignore } from '../logging/ignored-errors.js'
import { isAnswered } from './probe.js'
import { SharedDirectory } from './shared-directory.js'
import { exists } from '../platform/presence.js'

/**
 * Listens on the slot's liveness socket, and returns a function that closes it. After an error, the
 * replica works without the socket until a further attempt succeeds.
 */
export function openLivenessSocket(dir: string, id: number): () => void {
  const retry = new ListenRetry()
  let close: (() => void) | undefined
  const listen = (): void => {
    close?.()
    close = tryToListen(dir, id, (error) => close && retry.after(error, listen))
  }
  listen()
  return () => {
    retry.cancel()
    close?.()
    close = undefined
  }
}

/** @param onError Called after this function has returned. */
function tryToListen(dir: string, id: number, onError: (error: unknown) => void): () => void {
  const server = createServer((socket) => socket.destroy()).unref()
  let directory: SharedDirectory | undefined
  let file: SocketFile | undefined
  let listenError: unknown
  try {
    directory = new SharedDirectory(dir)
    const path = pathIn(directory, id)
    // Node.js deletes the name under which it listens, also if the file of the slot's next holder
    // has that name by then.
    const temporary = temporaryName(path)
    try {
      // Without `exclusive`, the primary process of `node:cluster` would own the socket.
      server
        .on('error', (error) => (listenError = error))
        .listen({ path: newEndpoint(temporary).name, exclusive: true })
      file = new SocketFile(temporary, path, groupOf(join(dir, `${id}.lock`)))
    } finally {
      removeTemporary(temporary)
    }
  } catch (error) {
    // The disk is full, or its file system does not support sockets.
    ignore(error, 'create a liveness socket', UNWRITABLE, 'LISTEN_FAILED')
    // If `listen` has failed, Node.js reports the real cause in the next tick.
    setTimeout(() => onError(listenError ?? error), 0).unref()
  }
  resetLastStat(dir)
  return () => {
    try {
      file?.release()
    } catch (error) {
      // The next holder of the slot deletes the file.
      ignore(error, 'delete a liveness socket', UNWRITABLE)
    }
    server.close()
    directory?.close()
    resetLastStat(dir)
  }
}

/**
 * If a thread's last `stat` call was for a socket, Node's module loader may stop following symbolic
 * links. A package that pnpm has linked is then loaded twice, or does not find its dependencies. So
 * this function calls `stat` on the directory.
 */
function resetLastStat(dir: string): void {
  try {
    statSync(dir)
  } catch (error) {
    // The directory was removed, and so no socket was found in it.
    ignore(error, 'stat the data directory', UNREADABLE)
  }
}

/** True if a process listens on the socket of that slot. Throws like `isAnswered`. */
export async function hasLivenessListener(dir: string, id: number): Promise<boolean> {
  if (!exists(join(dir, `${id}.life`))) return false
  const directory = new SharedDirectory(dir)
  return isAnswered(`unix:${pathIn(directory, id)}`).finally(() => directory.close())
}

/** True if the socket exists, and no process listens on it. */
export async function isLivenessSocketStale(
  directory: SharedDirectory,
  id: number,
): Promise<boolean> {
  return (await probeSocket(pathIn(directory, id))) === 'ECONNREFUSED'
}

function pathIn({ shortName }: SharedDirectory, id: number): string {
  return join(shortName, `${id}.life`)
}
