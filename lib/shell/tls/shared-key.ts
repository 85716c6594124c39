/**
 * TLS 1.3 without certificates: both sides derive a pre-shared key from the members' secret. Each
 * connection also has a key exchange, so a secret that leaks later decrypts no recorded traffic.
 */
import { hkdfSync, randomBytes } from 'node:crypto'
import type { Socket } from 'node:net'
import { TLSSocket, connect, type SecureContextOptions, type TlsOptions } from 'node:tls'
import { codeOf } from '../../core/base/kind.js'
import { objectionIn } from './objections.js'

/** Appended to each error message about a wrong secret. */
export const SECRET_ADVICE =
  'A change of the secret needs `acceptSecret`, VIVARIUM_ACCEPT_SECRET or --accept-secret-file'

/** OpenSSL uses the key of `pskCallback` only with a cipher suite of SHA-256. */
export const SHARED_KEY_CONTEXT: SecureContextOptions = {
  minVersion: 'TLSv1.3',
  ciphers: 'TLS_AES_128_GCM_SHA256',
  ca: [],
}

const KEY_BYTES = 32
const IDENTITY_BYTES = 8
/** The alert for a wrong key. It depends on the version of OpenSSL. */
const WRONG_KEY = /ALERT_(?:ILLEGAL_PARAMETER|DECRYPT_ERROR)$/

/** For each accepted socket that has offered a key, whether the key is known. */
const offers = new WeakMap<Socket, boolean>()

/** The identity is sent in clear text. It tells a server with two secrets which one is meant. */
function keyOf(secret: Uint8Array): { readonly psk: Buffer; readonly identity: string } {
  const derive = (purpose: string, bytes: number): Buffer =>
    Buffer.from(hkdfSync('sha256', secret, 'vivarium links', purpose, bytes))
  return {
    psk: derive('key', KEY_BYTES),
    identity: derive('identity', IDENTITY_BYTES).toString('hex'),
  }
}

/** Begins the handshake on a connected socket. It fails unless the other side has the secret. */
export function connectWithSecret(socket: Socket, secret: Uint8Array): TLSSocket {
  return connect({
    ...SHARED_KEY_CONTEXT,
    socket,
    pskCallback: () => keyOf(secret),
    // A server may ignore the key and show a certificate. The empty `ca` refuses every one.
    rejectUnauthorized: true,
  })
}

/** Returns why `connectWithSecret` has failed, if the two sides are configured differently. */
export function mismatchIn(error: Error): 'secret' | 'certificates' | undefined {
  if (WRONG_KEY.test(codeOf(error) ?? '')) return 'secret'
  return objectionIn(error) === undefined ? undefined : 'certificates'
}

/** Returns the option with which a server accepts the clients that have one of these secrets. */
export function acceptingSecrets(secrets: readonly Uint8Array[]): Pick<TlsOptions, 'pskCallback'> {
  if (secrets.length === 0) return {}
  const keys = new Map(secrets.map(keyOf).map(({ identity, psk }) => [identity, psk]))
  return {
    pskCallback: (socket, identity) => {
      offers.set(socket, keys.has(identity))
      // With a wrong key, the client gets an alert by which it knows the cause.
      return keys.get(identity) ?? randomBytes(KEY_BYTES)
    },
  }
}

/** True if the client of an accepted socket has offered the key of an unknown secret. */
export function hasOtherSecret(socket: Socket): boolean {
  return offers.get(socket) === false
}

/** True if an accepted socket is encrypted with a secret, and so has no certificate. */
export function usesSecret(socket: Socket): boolean {
  // OpenSSL treats a pre-shared key as a resumed session.
  return offers.get(socket) === true && socket instanceof TLSSocket && socket.isSessionReused()
}
