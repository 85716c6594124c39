/**
 * The socket `N.life` shows that the process of a slot lives, on Linux without /proc. There an unknown pid proves nothing,
 * because it may belong to another pid namespace. The slot's lock and its other sockets end with the replica's thread, so
 * the application's thread listens on this one. The kernel answers for it even while that thread is blocked.
 *
 * Node.js deletes the file before it closes the socket. So only the end of the process leaves a file without a listener.
 */
import { createServer } from 'node:net'
import { join } from 'node:path'
import { probe } from '../transport/socket-file.js'
import { ownProcess } from './process-identity.js'
import { SharedDirectory } from './shared-directory.js'

/** Listens where that is needed, and returns the function that ends it. After an error, sessions end by their timeout. */
export function showLife(dir: string, id: number): () => void {
  if (process.platform !== 'linux' || ownProcess() !== undefined) return () => undefined
  const server = createServer((socket) => socket.destroy()).unref()
  let directory: SharedDirectory | undefined
  try {
    directory = new SharedDirectory(dir)
    // Without `exclusive`, the primary process of `node:cluster` would own the socket.
    server.on('error', () => undefined).listen({ path: pathIn(directory, id), exclusive: true })
  } catch {
    // The directory cannot be opened, so the replica reports an error of its own.
  }
  return () => {
    server.close()
    directory?.close()
  }
}

/** True if the socket exists, and no process listens on it. */
export async function isLifeOver(directory: SharedDirectory, id: number): Promise<boolean> {
  return (await probe(pathIn(directory, id))) === 'ECONNREFUSED'
}

function pathIn({ shortName }: SharedDirectory, id: number): string {
  return join(shortName, `${id}.life`)
}
