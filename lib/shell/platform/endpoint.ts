/** What stands behind the file of a socket: a Unix socket (sockets.ts), or a named pipe (pipes.ts). */
import type { Socket } from 'node:net'

export interface Endpoint {
  /** The path for Node's `listen` and `connect`. */
  readonly name: string
  /** Call it with each accepted socket. Calls `admit` if the other side may use it. */
  onAccepted(socket: Socket, admit: () => void): void
  /**
   * Call it with a new socket, before any write. Calls `onOpen` when the true listener is connected. Until then the socket
   * holds its writes back.
   */
  onDialled(socket: Socket, onOpen?: () => void): void
  /** Closes the accepted sockets that are not admitted yet. */
  close(): void
}
