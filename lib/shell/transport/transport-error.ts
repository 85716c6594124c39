/**
 * The error class of the transports. In its messages, `/proc/self/fd/N` is replaced by the real
 * path.
 */
import { readlinkSync } from 'node:fs'
import { UNREADABLE, ignore } from '../logging/ignored-errors.js'

export type TransportErrorCode =
  /** The address cannot be parsed, or is not one of this machine. */
  | 'BAD_ADDRESS'
  /** The path of a Unix socket is longer than all platforms accept. */
  | 'PATH_TOO_LONG'
  /** The socket's path is taken by a file that is not a socket. That file was not changed. */
  | 'NOT_A_SOCKET'
  /** A process answers on the Unix socket, so another replica already runs at this address. */
  | 'SLOT_TAKEN'
  /** The TCP port is in use. */
  | 'ADDRESS_IN_USE'
  /** Links over TCP would need no proof of identity. */
  | 'INSECURE_LISTENER'
  /** This runtime cannot encrypt with a secret. */
  | 'NO_SHARED_KEYS'
  /** Any other error of the operating system; see `cause`. */
  | 'LISTEN_FAILED'
  /** `close` was called before `start` had finished. */
  | 'CLOSED'

/**
 * Thrown when a transport cannot be created or started. Callers check `code`. `message` explains
 * what to do.
 */
export class TransportError extends Error {
  override readonly name = 'TransportError'
  readonly code: TransportErrorCode

  constructor(code: TransportErrorCode, message: string, options?: ErrorOptions) {
    super(realPathsIn(message), options)
    this.code = code
  }
}

/**
 * A socket may be reached through an open descriptor of its directory. Replaces the path of such a
 * descriptor by the real path.
 */
export function realPathsIn(text: string): string {
  return text.replaceAll(/\/proc\/self\/fd\/\d+/g, (name) => {
    try {
      return readlinkSync(name)
    } catch (error) {
      ignore(error, 'resolve the path of a descriptor', UNREADABLE)
      return name
    }
  })
}
