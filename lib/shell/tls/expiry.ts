/**
 * Finds out when TLS credentials stop working for new connections, and words the warnings.
 *
 * Only what is needed counts. `ca` may be a large bundle, or keep a retired authority, and a chain
 * may end with an old cross-signed certificate. So this follows the own certificate up to its root,
 * as OpenSSL does. Which authority the other side needs is unknown, so of the rest of `ca` only the
 * one that expires last counts.
 */
import { X509Certificate } from 'node:crypto'
import { elementsOf, inside, type Element } from './der.js'

const DAY_MS = 86_400_000
/**
 * The warnings begin when this share of the lifetime is left, and at most `NOTICE_MS_MAX` ahead.
 * Tools that renew certificates routinely do so while a tenth or more is left.
 */
const NOTICE_SHARE = 1 / 12
const NOTICE_MS_MAX = 30 * DAY_MS

const SEQUENCE = 0x30
const UTC_TIME = 0x17
const GENERALIZED_TIME = 0x18

type Part = 'cert' | 'ca' | 'crl'

/** The validity period of a certificate or a revocation list, in ms since 1970. */
export interface Validity {
  /** The option that contains it. */
  readonly part: Part
  /** Names it in a warning. */
  readonly name: string
  readonly fromMs: number
  readonly untilMs: number
}

interface Certificate extends Validity {
  readonly x509: X509Certificate
}

/**
 * @param blocks  The PEM blocks of each option.
 * @throws Error if a certificate cannot be parsed.
 */
export function validitiesOf(blocks: Readonly<Record<Part, readonly string[]>>): Validity[] {
  const chain = certificatesIn('cert', blocks.cert)
  const authorities = certificatesIn('ca', blocks.ca)
  const needed = new Set<Certificate>()
  let next = chain[0]
  while (next !== undefined && !needed.has(next)) {
    needed.add(next)
    const { x509 } = next
    const isIssuer = (each: Certificate): boolean =>
      x509.checkIssued(each.x509) && x509.verify(each.x509.publicKey)
    if (isIssuer(next)) break
    next = lastOf(authorities.filter(isIssuer)) ?? lastOf(chain.filter(isIssuer))
  }
  const last = lastOf(authorities)
  if (last !== undefined) needed.add(last)
  return [...needed, ...listsIn(blocks.crl)].filter(({ untilMs }) => Number.isFinite(untilMs))
}

/**
 * Returns the warning that is due at `nowMs`, if any. Its text changes once a day, and at the
 * expiry.
 *
 * @param place  The file or option that contains the certificate or list.
 */
export function expiryWarningOf(
  { name, fromMs, untilMs }: Validity,
  place: string,
  nowMs: number,
): string | undefined {
  const leftMs = untilMs - nowMs
  if (leftMs > Math.min(NOTICE_MS_MAX, (untilMs - fromMs) * NOTICE_SHARE)) return undefined
  const time = new Date(untilMs).toISOString().replace('.000', '')
  const days = Math.ceil(Math.abs(leftMs) / DAY_MS)
  const span = days <= 1 ? 'a day' : `${days} days`
  return leftMs > 0
    ? `${name} in ${place} expires at ${time}, within ${span}. Renew it before then, or new TLS connections will fail`
    : `${name} in ${place} has expired at ${time}, within the last ${span.replace(/^a /, '')}. Open connections keep working, but new TLS connections fail until it is renewed`
}

function lastOf<T extends Validity>(all: readonly T[]): T | undefined {
  return all.toSorted((a, b) => b.untilMs - a.untilMs)[0]
}

function certificatesIn(part: Part, blocks: readonly string[]): Certificate[] {
  // The file of a certificate may also contain its key.
  const certificates = blocks.filter((block) => /^-----BEGIN [^-]*CERTIFICATE-----/.test(block))
  return certificates.map((block) => {
    const x509 = new X509Certificate(block)
    // Node.js gives `undefined` for an empty subject, which is valid beside a `subjectAltName`.
    const subject = x509.subject ? x509.subject.replaceAll('\n', ', ') : x509.subjectAltName
    const name = `the certificate ${JSON.stringify(subject ?? x509.serialNumber)}`
    const [fromMs, untilMs] = [Date.parse(x509.validFrom), Date.parse(x509.validTo)]
    return { part, name, fromMs, untilMs, x509 }
  })
}

/** Returns each issuer's newest revocation list (RFC 5280, 5.1), which Node.js cannot parse. */
function listsIn(blocks: readonly string[]): Validity[] {
  const byIssuer = new Map<string | undefined, Validity>()
  for (const block of blocks) {
    const [list] = elementsOf(Buffer.from(block.replaceAll(/-----[^-]+-----/g, ''), 'base64'))
    const fields = inside(inside(list)[0])
    const [fromMs, untilMs] = fields.flatMap((field) => timeOf(field) ?? [])
    if (fromMs === undefined || untilMs === undefined) continue
    // The first sequence is the algorithm of the signature.
    const issuer = fields.filter(({ tag }) => tag === SEQUENCE)[1]?.bytes.toString('hex')
    if (untilMs > (byIssuer.get(issuer)?.untilMs ?? -Infinity))
      byIssuer.set(issuer, { part: 'crl', name: 'a revocation list', fromMs, untilMs })
  }
  return [...byIssuer.values()]
}

function timeOf({ tag, content }: Element): number | undefined {
  if (tag !== UTC_TIME && tag !== GENERALIZED_TIME) return undefined
  const text = content.toString('latin1')
  const century = text < '50' ? '20' : '19'
  const full = tag === UTC_TIME ? century + text : text
  return Date.parse(full.replace(/^(.{4})(..)(..)(..)(..)(..)Z$/, '$1-$2-$3T$4:$5:$6Z'))
}
