/**
 * Reads the flags `--connect` and `--tls-…`, and opens sockets to those servers. TLS is used if
 * `--tls-ca` is given.
 */
import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import type { SecureContextOptions } from 'node:tls'
import type { ConnectString } from '../../client/link/connect-string.js'
import { credentialsOf, openSecureSocket } from '../../client/link/secure-network.js'
import { reasonOf } from '../../core/base/kind.js'
import { flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { connectStringOf } from '../connect-string.js'
import { usageFailure } from '../failure.js'

/**
 * The PEM blocks that each flag takes from its file. One file may contain both certificates and a
 * key, and be given for several flags.
 */
const OWN_BLOCKS: Readonly<Record<string, RegExp>> = {
  'tls-ca': /-----BEGIN [A-Z\d ]*CERTIFICATE-----[^-]*-----END [^-]*-----/g,
  'tls-key': /-----BEGIN [A-Z ]*PRIVATE KEY-----[^-]*-----END [^-]*-----/g,
}

export type ClientTls = SecureContextOptions

export interface Targets extends ConnectString {
  readonly tls: ClientTls | undefined
}

/**
 * @throws Failure for a wrong connect string, or for TLS files that are missing or cannot be used.
 */
export function targetsOf(flags: Flags): Targets {
  return { ...connectStringOf(flags), tls: tlsOf(flags) }
}

/**
 * @param onOpen Called when data may be sent. With TLS, that is when the server has shown a valid
 *   certificate.
 */
export function openSocket(
  host: string,
  port: number,
  tls: ClientTls | undefined,
  onOpen: () => void,
): Socket {
  if (tls === undefined) return connect({ host, port, noDelay: true }, onOpen)
  return openSecureSocket({ host, address: host, port }, tls, onOpen)
}

function tlsOf(flags: Flags): ClientTls | undefined {
  const [ca, cert, key] = ['tls-ca', 'tls-cert', 'tls-key'].map((name) => {
    const path = flagValue(flags, name)
    return path === undefined ? undefined : readPem(name, path)
  })
  if ((cert === undefined) !== (key === undefined)) {
    throw usageFailure('--tls-cert and --tls-key must be given together')
  }
  if (ca === undefined) {
    if (cert === undefined) return undefined
    throw usageFailure('--tls-cert needs --tls-ca, the authority of the server’s certificate')
  }
  try {
    return credentialsOf({ ca, cert, key }).context
  } catch (error) {
    const reason = reasonOf(error).replace(/^option 'tls\.(\w+)'/, '--tls-$1')
    throw usageFailure(reason.replace(/^the certificate and key/, '--tls-cert and --tls-key'))
  }
}

/**
 * Reads a PEM file. The library is given the text and not the path, because it would read the path
 * twice, which fails for a pipe.
 */
function readPem(name: string, path: string): string {
  let text: string
  try {
    text = readFileSync(path, 'utf8')
  } catch (error) {
    throw usageFailure(`--${name} cannot be read: ${reasonOf(error)}`)
  }
  if (!text.includes('-----BEGIN ') || text.includes('\0'))
    throw usageFailure(`--${name}: ${path} is not a PEM file in UTF-8`)
  const own = OWN_BLOCKS[name]
  return (own && text.match(own)?.join('\n')) ?? text
}
