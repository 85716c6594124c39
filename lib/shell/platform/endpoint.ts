/**
 * The common interface of what a socket file can refer to: a Unix socket (sockets.ts), or a named
 * pipe on Windows (pipes.ts).
 */
import type { Socket } from 'node:net'

export interface Endpoint {
  /** The path for Node's `listen` and `connect`. */
  readonly name: string
  /** Call it with each accepted socket. Calls `admit` if the other side may use it. */
  onAccepted(socket: Socket, admit: () => void): void
  /**
   * Call it with a new socket, before any write. Calls `onOpen` when the socket is connected and,
   * for a pipe, the listener is authenticated. Until then writes are buffered.
   */
  onDialled(socket: Socket, onOpen?: () => void): void
  /** Closes the accepted sockets that are not admitted yet. */
  close(): void
}
