/**
 * The subject of a certificate as Java writes it (`X500Principal.getName`, RFC 2253). ZooKeeper
 * uses this text as the id of the scheme `x509`, and compares it letter by letter. The text of
 * Node.js has another order, other keywords and other escapes, so this file reads the DER itself.
 */
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { elementsOf, inside, type Element } from './der.js'
import { IDENTITY_UNITS_MAX } from '../../core/base/limits.js'
import { certificateOf } from './objections.js'

/**
 * Java's keywords by object identifier. It writes every other attribute as digits and hexadecimal
 * DER.
 */
const KEYWORDS: ReadonlyMap<string, string> = new Map([
  ['2.5.4.3', 'CN'],
  ['2.5.4.6', 'C'],
  ['2.5.4.7', 'L'],
  ['2.5.4.8', 'ST'],
  ['2.5.4.9', 'STREET'],
  ['2.5.4.10', 'O'],
  ['2.5.4.11', 'OU'],
  ['0.9.2342.19200300.100.1.1', 'UID'],
  ['0.9.2342.19200300.100.1.25', 'DC'],
])

const VERSION = 0xa0
const UTF8_STRING = 0x0c
const BMP_STRING = 0x1e
/** PrintableString, TeletexString, IA5String and GeneralString. */
const BYTE_STRINGS: readonly number[] = [0x13, 0x14, 0x16, 0x1b]
/** The subject follows the serial number, the algorithm, the issuer and the validity. */
const SUBJECT_AT = 4

/**
 * The identity that the certificate of the other side proves; none without a verified one that fits
 * into an ACL.
 */
export function certifiedOf(socket: Socket): { readonly scheme: string; readonly id: string }[] {
  const isVerified = socket instanceof TLSSocket && socket.authorized
  const der = isVerified ? certificateOf(socket).raw : undefined
  const id = der === undefined ? '' : subjectOf(der)
  const isValid = id !== '' && id.length <= IDENTITY_UNITS_MAX && !/\p{Surrogate}/u.test(id)
  return isValid ? [{ scheme: 'x509', id }] : []
}

/**
 * @param der  A certificate that OpenSSL has verified.
 * @returns '' if the certificate has no subject, or is not in DER.
 */
export function subjectOf(der: Buffer): string {
  const [certificate] = elementsOf(der)
  const [signed] = inside(certificate)
  const subject = inside(signed).filter(({ tag }) => tag !== VERSION)[SUBJECT_AT]
  const names = inside(subject).map((name) => inside(name).map(attributeOf))
  // A part of a subject may be the whole subject of another client.
  if (names.some((name) => name.length === 0 || name.includes(undefined))) return ''
  return names
    .map((name) => name.join('+'))
    .toReversed()
    .join(',')
}

function attributeOf(attribute: Element): string | undefined {
  const [type, value] = inside(attribute)
  if (type === undefined || value === undefined) return undefined
  const identifier = identifierOf(type.content)
  const keyword = KEYWORDS.get(identifier)
  const text = keyword === undefined ? undefined : textOf(value)
  const shown = text === undefined ? `#${value.bytes.toString('hex')}` : escaped(text)
  return `${keyword ?? identifier}=${shown}`
}

function textOf({ tag, content }: Element): string | undefined {
  if (tag === UTF8_STRING) return content.toString('utf8')
  if (tag === BMP_STRING && content.length % 2 === 0)
    return Buffer.from(content).swap16().toString('utf16le')
  return BYTE_STRINGS.includes(tag) ? content.toString('latin1') : undefined
}

function escaped(text: string): string {
  return text
    .replaceAll(/[,=+<>#;"\\]/g, String.raw`\$&`)
    .replaceAll('\0', String.raw`\00`)
    .replaceAll(/[ \r]+/g, (blanks, at: number, whole: string) => {
      const isInside = at > 0 && at + blanks.length < whole.length
      return isInside ? blanks : blanks.replaceAll(/[^]/g, String.raw`\$&`)
    })
}

function identifierOf(content: Buffer): string {
  const numbers: bigint[] = []
  let number = 0n
  for (const byte of content) {
    number = (number << 7n) | BigInt(byte & 0x7f)
    if (byte >= 0x80) continue
    numbers.push(number)
    number = 0n
  }
  // DER packs the first two numbers of an object identifier into one.
  const [both = 0n, ...rest] = numbers
  const first = both < 80n ? both / 40n : 2n
  return [first, both - 40n * first, ...rest].join('.')
}
