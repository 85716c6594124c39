/**
 * Prepares the certificates of `ca` for OpenSSL. OpenSSL accepts a chain only if it ends at a root, or at a certificate
 * that is marked as trusted. Java and Go end it at any authority that the user names, and so does this library.
 *
 * Node.js has the option `allowPartialTrustChain` for that, but only for clients, and not in every supported version.
 */
import { X509Certificate } from 'node:crypto'

/** OpenSSL's trust settings in DER: a list with the purposes `serverAuth` and `clientAuth`. */
const TRUSTED = Buffer.from('3016301406082b0601050507030106082b06010505070302', 'hex')

/**
 * Marks each intermediate authority as trusted whose own issuer is not among `blocks`.
 *
 * @param blocks  One certificate each, as PEM text.
 * @throws Error if a block is no certificate.
 */
export function trustAnchors(blocks: readonly string[]): string[] {
  const certificates = blocks.map((block) => new X509Certificate(block))
  return certificates.map((certificate, index) => {
    const block = blocks[index] ?? ''
    const hasSettings = block.includes('BEGIN TRUSTED')
    if (!certificate.ca || hasSettings) return block
    if (certificates.some((issuer) => certificate.checkIssued(issuer))) return block
    const text = Buffer.concat([certificate.raw, TRUSTED]).toString('base64')
    const lines = text.replaceAll(/.{1,64}/g, '$&\n')
    return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----`
  })
}
