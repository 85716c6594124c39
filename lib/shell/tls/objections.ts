/** Describes in words why the certificate of the other side is refused. */
import { isIP } from 'node:net'
import { checkServerIdentity, type PeerCertificate, type TLSSocket } from 'node:tls'
import { codeOf } from '../../core/base/kind.js'

const ISSUER = 'the certificate was not issued by an authority in `ca`'
const CHAIN = `${ISSUER}, or an intermediate certificate is missing in its file`

const WRONG_NAME = 'ERR_TLS_CERT_ALTNAME_INVALID'
const TEXT_UNITS_MAX = 200
const NO_CERTIFICATE = 'it showed no certificate'

/** The descriptions by the error codes of OpenSSL and Node.js. */
const REASONS: ReadonlyMap<string, string> = new Map([
  ['CERT_HAS_EXPIRED', 'the certificate has expired'],
  ['CERT_NOT_YET_VALID', 'the certificate is not valid yet'],
  ['CERT_REVOKED', 'the certificate is revoked'],
  ['CRL_HAS_EXPIRED', 'the list of revoked certificates in `crl` has expired'],
  [
    'UNABLE_TO_GET_CRL',
    '`crl` has no list of the authority that issued the certificate: it needs one for each authority up to the root, which must be in `ca`',
  ],
  [
    'INVALID_PURPOSE',
    'the extended key usage of the certificate or of its authority does not include this use',
  ],
  ['DEPTH_ZERO_SELF_SIGNED_CERT', ISSUER],
  ['SELF_SIGNED_CERT_IN_CHAIN', ISSUER],
  [
    'UNABLE_TO_GET_ISSUER_CERT',
    '`ca` has the intermediate authority of the certificate without its root, and that authority is not valid now',
  ],
  ['UNABLE_TO_GET_ISSUER_CERT_LOCALLY', CHAIN],
  ['UNABLE_TO_VERIFY_LEAF_SIGNATURE', CHAIN],
])

/**
 * Returns the reason why the certificate of an accepted connection is refused; `undefined` if it is
 * accepted.
 */
export function certificateObjection(socket: TLSSocket): string | undefined {
  if (Object.keys(certificateOf(socket)).length === 0) return NO_CERTIFICATE
  return socket.authorized ? undefined : reasonOfCode(String(socket.authorizationError))
}

/**
 * Returns the reason why a certificate was refused; `undefined` if the connection failed for
 * another reason.
 */
export function objectionIn(error: Error): string | undefined {
  const code = codeOf(error) ?? ''
  if (code === WRONG_NAME) return error.message
  if (code === 'ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE') return NO_CERTIFICATE
  return /^(ERR_|E[A-Z]+$|$)/.test(code) ? undefined : reasonOfCode(code)
}

export function reasonOfCode(code: string): string {
  return REASONS.get(code) ?? `the certificate is not valid (${code})`
}

/**
 * Checks that a certificate is for `host`. The name or address of the host must be in
 * `subjectAltName`. Node.js would also accept the common name, which may be the name of a client.
 *
 * @returns An error if the certificate is not for `host`.
 */
export function checkName(host: string, certificate: PeerCertificate): Error | undefined {
  const { subjectaltname = '' } = certificate
  const names = { subject: {}, subjectaltname } as PeerCertificate
  if (checkServerIdentity(host, names) === undefined) return undefined
  if (hasWildcardFor(host, certificate)) return undefined
  const message = `the certificate is for ${namesIn(certificate)}, not for ${host}`
  return Object.assign(new Error(message + ruleFor(subjectaltname)), { code: WRONG_NAME })
}

/**
 * True if a wildcard in the certificate stands for the first label of `host`. Node.js refuses a
 * wildcard before a single label, with `*.com` in mind. But the pods of a Kubernetes service have
 * such names: `service-0.members`.
 */
export function hasWildcardFor(host: string, { subjectaltname = '' }: PeerCertificate): boolean {
  const domain = /^[^.]+\.(.+?)\.?$/.exec(host)?.[1]
  if (domain === undefined || isIP(host) !== 0) return false
  // Node.js escapes the commas inside of a name.
  return subjectaltname.toLowerCase().split(', ').includes(`dns:*.${domain.toLowerCase()}`)
}

/** Names the rule by which a certificate is refused although its names may look right. */
function ruleFor(subjectaltname: string): string {
  if (subjectaltname === '') return ': it has no subjectAltName, and the common name does not count'
  return subjectaltname.includes('*')
    ? ': a wildcard stands for the first label of a name only'
    : ''
}

/**
 * Returns the names in a certificate, for messages. The names are untrusted, so they are reduced to
 * one short printable line.
 */
export function namesIn({ subjectaltname, subject }: Partial<PeerCertificate>): string {
  const names =
    subjectaltname ?? (subject?.CN === undefined ? 'no name' : `CN:${String(subject.CN)}`)
  return printable(names)
}

/**
 * Returns the certificate of the other side. The object is empty if there is none or the socket is
 * closed.
 */
export function certificateOf(socket: TLSSocket): PeerCertificate {
  const certificate: PeerCertificate | null = socket.getPeerCertificate()
  return certificate ?? ({} as PeerCertificate)
}

/** Reduces untrusted text to one short line of printable ASCII. */
export function printable(text: string): string {
  return text.slice(0, TEXT_UNITS_MAX).replaceAll(/[^\x20-\x7e]/g, '?')
}
