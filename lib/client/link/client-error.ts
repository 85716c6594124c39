/**
 * The errors of a client's link: failures of a connection, and error codes in a server's answers.
 */
import { errorName, WIRE_ERROR } from '../../shell/jute/opcodes.js'
import type { WireErrorName } from '../../shell/jute/opcodes.js'
import type { ClientRequest } from '../../shell/jute/requests.js'

/** `UNKNOWN_ERROR` is used for numbers that ZooKeeper's table does not have. */
type ClientErrorCode = WireErrorName | 'UNKNOWN_ERROR'

/**
 * `CONNECTION_LOSS`: the connection has ended, or there never was one. A request may have taken
 * effect. `SESSION_EXPIRED`: the session has ended. Any other code is the answer of the server.
 */
export class ClientError extends Error {
  override readonly name = 'ClientError'
  readonly code: ClientErrorCode
  /** ZooKeeper's number for the error. */
  readonly errno: number
  readonly path: string | undefined

  constructor(errno: number, message: string, path?: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.code = errorName(errno) ?? 'UNKNOWN_ERROR'
    this.errno = errno
    this.path = path
  }
}

export function connectionLoss(message: string, cause?: unknown): ClientError {
  return new ClientError(WIRE_ERROR.CONNECTION_LOSS, message, undefined, cause)
}

/** The error for a request that the server has answered with `err`. */
export function refusalOf(err: number, request: ClientRequest): ClientError {
  const path = 'path' in request ? request.path : undefined
  // The protocol has several kinds of create. The error message calls them all `create`.
  const isCreate = request.kind.startsWith('create')
  const name = isCreate ? 'create' : request.kind
  const what = path === undefined ? name : `${name} ${path}`
  const why = isCreate && err === WIRE_ERROR.NO_NODE ? ', its parent is missing' : ''
  return new ClientError(err, `${what}: ${errorName(err) ?? 'error'} (${err})${why}`, path)
}
