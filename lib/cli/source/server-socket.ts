/** Sockets to the servers of `--connect`, with TLS if `--tls-ca` is given. */
import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import type { ConnectString } from '../../client/link/connect-string.js'
import { openSecureSocket } from '../../client/link/secure-network.js'
import { reasonOf } from '../../core/base/kind.js'
import { trustAnchors } from '../../shell/tls/authorities.js'
import { checkPair, pemText } from '../../shell/tls/credentials.js'
import { textOf } from '../command.js'
import type { Given } from '../command.js'
import { connectStringOf } from '../connect-string.js'
import { usageFailure } from '../failure.js'

const CERTIFICATE = /-----BEGIN [A-Z\d ]*CERTIFICATE-----[^-]*-----END [^-]*-----/g

/** The certificates and keys as PEM texts. */
export interface ClientTls {
  readonly ca: string
  readonly cert: string | undefined
  readonly key: string | undefined
}

export interface Targets extends ConnectString {
  readonly tls: ClientTls | undefined
}

/** @throws Failure for a wrong connect string, or for TLS files that are missing or cannot be used. */
export function targetsOf(given: Given): Targets {
  return { ...connectStringOf(given), tls: tlsOf(given) }
}

/** @param onOpen Called when data may be sent. With TLS, that is when the server has shown a valid certificate. */
export function openSocket(
  host: string,
  port: number,
  tls: ClientTls | undefined,
  onOpen: () => void,
): Socket {
  if (tls === undefined) return connect({ host, port, noDelay: true }, onOpen)
  return openSecureSocket({ host, address: host, port }, tls, onOpen)
}

function tlsOf(given: Given): ClientTls | undefined {
  const [ca, cert, key] = ['tls-ca', 'tls-cert', 'tls-key'].map((name) => {
    const path = textOf(given, name)
    return path === undefined ? undefined : readPem(name, path)
  })
  if ((cert === undefined) !== (key === undefined)) {
    throw usageFailure('--tls-cert and --tls-key must be given together')
  }
  if (ca !== undefined) return checked({ ca, cert, key })
  if (cert === undefined) return undefined
  throw usageFailure('--tls-cert needs --tls-ca, the authority of the server’s certificate')
}

function readPem(name: string, path: string): string {
  let text: string
  try {
    text = pemText(readFileSync(path))
  } catch (error) {
    throw usageFailure(`--${name} cannot be read: ${reasonOf(error)}`)
  }
  const start = text.indexOf('-----BEGIN ')
  if (start < 0) throw usageFailure(`--${name}: ${path} is not a PEM file`)
  // The bytes before `-----BEGIN` are removed, because OpenSSL does not accept a byte order mark there.
  return text.slice(start)
}

function checked(tls: ClientTls): ClientTls {
  let ca: string
  try {
    // This check is needed because Node.js ignores a `ca` value that is not a certificate.
    ca = trustAnchors(tls.ca.match(CERTIFICATE) ?? [tls.ca]).join('\n')
  } catch (error) {
    throw usageFailure(`--tls-ca contains no certificate: ${reasonOf(error)}`)
  }
  try {
    checkPair(tls)
  } catch (error) {
    throw usageFailure(`--tls-cert and --tls-key cannot be used: ${reasonOf(error)}`)
  }
  return { ...tls, ca }
}
