/**
 * Prepares the certificates of `ca` for OpenSSL. OpenSSL accepts a chain only if it ends at a root,
 * or at a certificate that is marked as trusted. Java and Go end it at any authority that the user
 * names, and so does this library.
 *
 * Node.js has the option `allowPartialTrustChain` for that, but only for clients, and not in every
 * supported version.
 */
import { X509Certificate } from 'node:crypto'
import { wallMs } from '../time/real-time.js'

/** The purposes `serverAuth` and `clientAuth`: their object identifiers as text, and in DER. */
const PURPOSES: ReadonlyMap<string, string> = new Map([
  ['1.3.6.1.5.5.7.3.1', '06082b06010505070301'],
  ['1.3.6.1.5.5.7.3.2', '06082b06010505070302'],
])
const SEQUENCE = 0x30

/**
 * Marks each intermediate authority as trusted whose own issuer is not among `blocks`. OpenSSL
 * checks neither the validity nor the extended key usage of a marked certificate. So only one that
 * is valid now gets the mark, and only for its own purposes.
 *
 * @param blocks  One certificate each, as PEM text.
 * @throws Error if a block is no certificate.
 */
export function trustAnchors(blocks: readonly string[]): string[] {
  const certificates = blocks.map((block) => new X509Certificate(block))
  const now = wallMs()
  return certificates.map((certificate, index) => {
    const block = blocks[index] ?? ''
    const hasSettings = block.includes('BEGIN TRUSTED')
    if (!certificate.ca || hasSettings) return block
    if (certificates.some((issuer) => certificate.checkIssued(issuer))) return block
    const [from, until] = validityOf(certificate)
    const purposes = purposesOf(certificate)
    if (!(from <= now && now < until) || purposes.length === 0) return block
    const settings = sequenceOf(sequenceOf(purposes))
    const text = Buffer.concat([certificate.raw, settings]).toString('base64')
    const lines = text.replaceAll(/.{1,64}/g, '$&\n')
    return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----`
  })
}

/**
 * The next time at which one of these certificates becomes valid or expires, in ms since 1970; else
 * `Infinity`.
 */
export function nextChangeOf(blocks: readonly string[]): number {
  const now = wallMs()
  const times = blocks.flatMap((block) => validityOf(new X509Certificate(block)))
  return Math.min(...times.filter((time) => time > now))
}

function validityOf({ validFrom, validTo }: X509Certificate): readonly [number, number] {
  return [Date.parse(validFrom), Date.parse(validTo)]
}

/**
 * Node.js calls the extended key usage `keyUsage`. A certificate without one may be used for
 * everything.
 */
function purposesOf({ keyUsage }: { readonly keyUsage?: readonly string[] | undefined }): Buffer {
  const allowed = [...PURPOSES].filter(([identifier]) => keyUsage?.includes(identifier) ?? true)
  return Buffer.from(allowed.map(([, der]) => der).join(''), 'hex')
}

/** @param content  At most 127 bytes. */
function sequenceOf(content: Buffer): Buffer {
  return Buffer.concat([Buffer.of(SEQUENCE, content.length), content])
}
