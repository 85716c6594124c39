/**
 * Connections with TLS. The certificate of a server must be valid for the host in the connect
 * string.
 */
import { isIP } from 'node:net'
import { checkServerIdentity, connect } from 'node:tls'
import type { PeerCertificate, SecureContextOptions, TLSSocket } from 'node:tls'
import { reasonOf } from '../../core/base/kind.js'
import { badArguments } from '../../app/api/arguments.js'
import { ExpiryWatch } from '../../app/api/expiry-watch.js'
import type { Expiring } from '../../app/api/expiry-watch.js'
import { checkClientTls, Credentials } from '../../shell/tls/credentials.js'
import { hasWildcardFor } from '../../shell/tls/objections.js'
import { channelOf, TCP } from './network.js'
import type { Network, Target } from './network.js'

/** @throws TypeError (`BAD_ARGUMENTS`) if the option is wrong, or a file cannot be used. */
export function credentialsOf(tls: unknown): Credentials {
  try {
    return new Credentials(checkClientTls(tls === true ? {} : tls))
  } catch (error) {
    throw badArguments(reasonOf(error))
  }
}

/**
 * `context` is read for each connection, so renewed files take effect.
 *
 * @param expiring  The credentials whose expiry to warn of, for as long as a socket uses them.
 */
export function secureNetwork(
  credentials: { readonly context: SecureContextOptions },
  expiring?: Expiring,
): Network {
  const watch = new ExpiryWatch()
  return {
    tlsExpiryMs: () => expiring?.expiryMs,
    resolve: (host, done, isWaiting) => TCP.resolve(host, done, isWaiting),
    dial: (target, listener) => {
      const socket = openSecureSocket(target, credentials.context, () => listener.onOpen())
      if (expiring !== undefined) socket.once('close', watch.add(expiring))
      return channelOf(socket, listener)
    },
  }
}

/** @param onOpen Called when the server has shown a valid certificate. */
export function openSecureSocket(
  { host, address, port }: Omit<Target, 'name'>,
  context: SecureContextOptions,
  onOpen: () => void,
): TLSSocket {
  const check = (_name: string, certificate: PeerCertificate): Error | undefined =>
    hasWildcardFor(host, certificate) ? undefined : checkServerIdentity(host, certificate)
  const name = isIP(host) === 0 ? { servername: host } : {}
  const checks = { minVersion: 'TLSv1.2', checkServerIdentity: check } as const
  return connect({ host: address, port, ...context, ...name, ...checks }, onOpen).setNoDelay(true)
}
