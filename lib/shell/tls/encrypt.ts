/** The client side of TLS: encrypts a socket that this process has opened. */
import { isIP, type Socket } from 'node:net'
import { connect, type TLSSocket } from 'node:tls'
import { isBytes } from '../../core/base/kind.js'
import type { Credentials } from './credentials.js'
import { checkName, objectionIn, printable } from './objections.js'
import { connectWithSecret, mismatchIn } from './shared-key.js'

/** The key of a connection comes from certificates, or from the members' secret. */
export type Encryption = Credentials | 'secret'

export interface EncryptEvents {
  /** The other side has proved its identity. It may still refuse this side. */
  opened(socket: TLSSocket): void
  /** One side has refused the certificate of the other. The socket ends next. */
  refused(detail: string): void
  /** The other side has another secret, or demands certificates. The socket ends next. */
  mismatched(what: 'secret' | 'certificates'): void
}

/**
 * Encrypts a connected socket. Nothing is sent before the other side has shown the secret, or a
 * certificate for `host`.
 */
export function encrypt(
  socket: Socket,
  host: string,
  credentials: Credentials | Uint8Array,
  events: EncryptEvents,
): void {
  const secured = secure(socket, host, credentials)
  secured.once('secureConnect', () => events.opened(secured))
  secured.on('error', (error) => {
    const mismatch = isBytes(credentials) ? mismatchIn(error) : undefined
    const objection = objectionIn(error)
    if (mismatch !== undefined) events.mismatched(mismatch)
    else if (objection !== undefined) events.refused(`was refused: ${objection}`)
    socket.destroy(error)
  })
  // The other side writes only if it refuses this side. The text is its reason.
  secured.once('data', (chunk: Buffer) => {
    events.refused(`refused this replica: ${printable(chunk.toString('latin1'))}`)
    socket.destroy()
  })
  secured.once('end', () => socket.destroy())
}

/**
 * Begins the handshake. It fails unless the other side shows a certificate for `host`, or the
 * secret if `credentials` is one.
 */
export function secure(
  socket: Socket,
  host: string,
  credentials: Credentials | Uint8Array,
): TLSSocket {
  if (isBytes(credentials)) return connectWithSecret(socket, credentials)
  const name = credentials.commonHost ?? host
  return connect({
    ...credentials.context,
    socket,
    host: name,
    ...(isIP(name) === 0 ? { servername: name } : {}),
    rejectUnauthorized: true,
    checkServerIdentity: checkName,
  })
}
