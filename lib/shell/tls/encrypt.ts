/** The client side of TLS: encrypts a socket that this process has opened. */
import { isIP, type Socket } from 'node:net'
import { connect, type TLSSocket } from 'node:tls'
import { codeOf, isBytes } from '../../core/base/kind.js'
import type { Credentials } from './credentials.js'
import { checkName, objectionIn, printable } from './objections.js'
import { connectWithSecret, mismatchIn } from './shared-key.js'

/** The key of a connection comes from certificates, or from the members' secret. */
export type Encryption = Credentials | 'secret'

/** The other side has another secret, demands certificates, or has no certificate itself. */
export type Mismatch = 'secret' | 'certificates' | 'no certificate'

/** The alert of a server that has no certificate to show. */
const NO_CERTIFICATE = /ALERT_HANDSHAKE_FAILURE$/

export interface EncryptEvents {
  /** The other side has proved its identity. It may still refuse this side. */
  opened(socket: TLSSocket): void
  /** One side has refused the certificate of the other. The socket ends next. */
  refused(detail: string): void
  /** The other side is configured differently. The socket ends next. */
  mismatched(what: Mismatch): void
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
  // Only the first error is reported, because `socket.destroy` emits it here once more.
  secured.once('error', (error) => {
    const mismatch = isBytes(credentials) ? mismatchIn(error) : undefined
    const objection = objectionIn(error)
    if (mismatch !== undefined) events.mismatched(mismatch)
    else if (objection !== undefined) events.refused(`was refused: ${objection}`)
    else if (!isBytes(credentials) && NO_CERTIFICATE.test(codeOf(error) ?? ''))
      events.mismatched('no certificate')
  })
  secured.on('error', (error) => socket.destroy(error))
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
