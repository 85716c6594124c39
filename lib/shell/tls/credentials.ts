/**
 * The certificate, key and authorities for one side of TLS connections. Files are read again when
 * they have changed, so certificates can be replaced without a restart. This does not affect open
 * connections.
 */
import { X509Certificate, constants, createPrivateKey } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { createSecureContext, type SecureContextOptions } from 'node:tls'
import { isBytes, reasonOf } from '../../core/base/kind.js'
import type { OptionSet } from '../../core/base/option-set.js'
import { ignore } from '../logging/ignored-errors.js'
import { performance, wallMs } from '../time/real-time.js'
import { nextChangeOf, trustAnchors } from './authorities.js'
import { expiryWarningOf, validitiesOf, type Validity } from './expiry.js'

/**
 * The certificate, key and trusted authorities for TLS 1.2 or 1.3, between members or between a
 * gateway and its clients.
 *
 * Each of `cert`, `key`, `ca` and `crl` is the path of a PEM file, or the PEM text itself. Bytes
 * are always PEM text. A file that cannot be used, or a key that does not belong to the
 * certificate, is refused at the start with `BAD_ARGUMENTS`.
 *
 * Changed files are read again, at the latest for the first connection one second later, so
 * certificates can be renewed without a restart. If the new files cannot be used, a warning is
 * emitted and the former ones stay in use. Open connections are not checked again.
 *
 * A warning is emitted each day in the last twelfth of a certificate's lifetime, but at most 30
 * days before it expires. The same holds for its authorities and for revocation lists.
 */
export interface TlsOptions {
  /**
   * The certificate, followed by its intermediate certificates.
   *
   * A member's certificate must contain the host by which `peers` names it, as a DNS name or IP
   * address in `subjectAltName`; the common name does not count. If it has an extended key usage,
   * that must include `serverAuth` and `clientAuth`.
   */
  readonly cert: string | Uint8Array
  /** The private key of `cert`. Both may be in one file. */
  readonly key: string | Uint8Array
  /** The password of the key, if the key is encrypted. */
  readonly passphrase?: string | undefined
  /**
   * The certificate authorities that issue the certificates of the other side. Members need it. For
   * a gateway it is optional: with `ca`, clients must present a certificate, and without it they
   * need none.
   *
   * An intermediate authority may be given without its root. Other authorities below that root are
   * then not accepted. The intermediate's validity period and extended key usage are checked in
   * both cases.
   */
  readonly ca?: string | Uint8Array | undefined
  /**
   * Certificate revocation lists, one for each authority up to the root. Needs `ca`, which must
   * then contain the root.
   *
   * Renew each list before it expires: after that, all new connections are refused.
   */
  readonly crl?: string | Uint8Array | undefined
  /**
   * Also allows connections without certificates, for a rolling change to them. Remove it once all
   * processes have certificates: until then, an attacker in the network can force such connections.
   *
   * With this option, members still need `secret`, which then encrypts those links, or
   * `insecure: true`. A gateway serves clients with and without TLS on one port.
   *
   * @default false
   */
  readonly allowPlain?: boolean | undefined
}

/** The checked options. They are plain data, so they can be sent to another thread. */
export interface CheckedTls {
  readonly cert: string
  readonly key: string
  readonly passphrase: string | undefined
  readonly ca: string | undefined
  readonly crl: string | undefined
  readonly allowPlain: boolean
}

/** A client needs no certificate of its own. */
type CheckedSide = Omit<CheckedTls, 'cert' | 'key'> & {
  readonly cert: string | undefined
  readonly key: string | undefined
}

const BEGIN = '-----BEGIN '
const PARTS = ['cert', 'key', 'ca', 'crl'] as const
const NAMES: OptionSet<TlsOptions> = {
  cert: true,
  key: true,
  ca: true,
  crl: true,
  passphrase: true,
  allowPlain: true,
}

/** Files are checked for changes at most this often. */
const CHECK_EVERY_MS = 1000

/** The content of the files. */
type Loaded = SecureContextOptions & {
  readonly cert: string | undefined
  readonly ca: string[] | undefined
  readonly crl: string[] | undefined
}

interface Prepared {
  readonly loaded: Loaded
  /**
   * Like `loaded`, but intermediate authorities in `ca` may be marked as trusted for OpenSSL
   * (authorities.ts).
   */
  readonly context: SecureContextOptions
  /**
   * When `context` must be made again, because an authority becomes valid or expires. In ms since
   * 1970.
   */
  readonly untilMs: number
}

/**
 * Checks the options. Reads the files too, so that a wrong one is found at once.
 *
 * @throws Error if an option is missing or invalid, or a file cannot be used.
 */
export function checkTls(options: unknown): CheckedTls {
  if (typeof options !== 'object' || options === null) {
    throw new Error("option 'tls' must be an object with cert and key")
  }
  // The cast is safe, because the certificate and the key are required.
  return checkSide(options, true) as CheckedTls
}

/** Like `checkTls`, but `cert` and `key` may both be missing, and there is no `allowPlain`. */
export function checkClientTls(options: unknown): CheckedSide {
  if (typeof options !== 'object' || options === null)
    throw new Error("option 'tls' must be true, or an object with ca")
  if ('allowPlain' in options) throw new Error(`option 'tls' has no field "allowPlain"`)
  return checkSide(options, false)
}

function checkSide(options: object, needsPair: boolean): CheckedSide {
  const unknown = Object.keys(options).find((name) => !Object.hasOwn(NAMES, name))
  if (unknown !== undefined) throw new Error(`option 'tls' has no field ${JSON.stringify(unknown)}`)
  const given: { readonly [Name in keyof TlsOptions]?: unknown } = options
  const { allowPlain = false, passphrase } = given
  if (passphrase !== undefined && typeof passphrase !== 'string')
    throw new Error("option 'tls.passphrase' must be a string")
  if (typeof allowPlain !== 'boolean') throw new Error("option 'tls.allowPlain' must be a boolean")
  const [cert, key, ca, crl] = PARTS.map((name) => textOf(name, given[name]))
  if ((cert === undefined || key === undefined) && (needsPair || cert !== key)) {
    throw new Error(`option 'tls.${cert === undefined ? 'cert' : 'key'}' is missing`)
  }
  if (crl !== undefined && ca === undefined) throw new Error("option 'tls.crl' needs 'tls.ca'")
  const checked = { cert, key, passphrase, ca, crl, allowPlain }
  prepared(load(checked))
  return checked
}

export class Credentials {
  /**
   * If set, the other side must show a certificate for this name instead of the host that was
   * dialled.
   */
  readonly commonHost: string | undefined
  readonly #tls: CheckedSide
  #prepared: Prepared
  /** Identifies the versions of the files in use (`stampOf`). */
  #stamp: string
  /**
   * The `stampOf` value of the unusable files that were last warned about. Prevents repeated
   * warnings.
   */
  #warnedStamp: string | undefined
  #checkedAtMs: number = performance.now()
  /** The cache of `#currentValidities`. */
  #validities: readonly Validity[] | undefined

  /** @throws Error if a file cannot be used. */
  constructor(tls: CheckedSide, commonHost?: string) {
    this.commonHost = commonHost
    this.#tls = tls
    this.#stamp = stampOf(tls)
    this.#prepared = prepared(load(tls))
  }

  get allowPlain(): boolean {
    return this.#tls.allowPlain
  }

  /** True if the other side must show a certificate of one of the authorities. */
  get hasAuthorities(): boolean {
    return this.#tls.ca !== undefined
  }

  /**
   * The options for new connections. It is the same object until a file changes, or an authority's
   * validity.
   */
  get context(): SecureContextOptions {
    this.#refresh()
    return this.#prepared.context
  }

  /**
   * When the first of the needed certificates and revocation lists expires, in ms since 1970;
   * `Infinity` if there is none.
   */
  get expiryMs(): number {
    return Math.min(...this.#currentValidities().map(({ untilMs }) => untilMs))
  }

  /** Returns a warning for each needed certificate or list that expires soon, or has expired. */
  expiryWarnings(): string[] {
    return this.#currentValidities().flatMap((validity) => {
      const given = this.#tls[validity.part] ?? ''
      const place = isPem(given) ? `the option 'tls.${validity.part}'` : given
      return expiryWarningOf(validity, place, wallMs()) ?? []
    })
  }

  #currentValidities(): readonly Validity[] {
    this.#refresh()
    const { cert, ca = [], crl = [] } = this.#prepared.loaded
    try {
      this.#validities ??= validitiesOf({ cert: blocksOf('cert', cert) ?? [], ca, crl })
    } catch (error) {
      // OpenSSL skips some blocks that Node.js cannot parse. The credentials work all the same.
      ignore(error, 'read the validity of the certificates')
      this.#validities = []
    }
    return this.#validities
  }

  #refresh(): void {
    const now = performance.now()
    if (now - this.#checkedAtMs < CHECK_EVERY_MS) return
    this.#checkedAtMs = now
    this.#reload()
    if (wallMs() >= this.#prepared.untilMs) this.#prepared = prepared(this.#prepared.loaded)
  }

  /**
   * Reads the files if they have changed. If the new files are unusable (say, the certificate is
   * replaced but the key not yet), the previous credentials stay in use.
   */
  #reload(): void {
    const stamp = stampOf(this.#tls)
    if (stamp === this.#stamp) return
    try {
      this.#prepared = prepared(load(this.#tls))
      this.#stamp = stamp
      this.#validities = undefined
    } catch (error) {
      // There is one warning per change. The next check tries these files again, because the cause
      // may disappear without a change of the files.
      if (stamp === this.#warnedStamp) return
      this.#warnedStamp = stamp
      const warning = `the changed TLS files cannot be used, the former ones stay in use: ${reasonOf(error)}`
      process.emitWarning(warning, { type: 'VivariumWarning' })
    }
  }
}

function textOf(name: string, value: unknown): string | undefined {
  if (value === undefined) return undefined
  if (isBytes(value)) return checkPem(`option 'tls.${name}'`, new TextDecoder().decode(value))
  if (typeof value === 'string' && isPem(value)) return checkPem(`option 'tls.${name}'`, value)
  // The path is made absolute, so that it means the same file after a change of the working
  // directory.
  if (typeof value === 'string' && value !== '') return resolve(value)
  throw new Error(`option 'tls.${name}' must be the path of a PEM file, or PEM text`)
}

/** NUL is refused, because a certificate or CRL that was appended in UTF-16 would be skipped. */
function checkPem(name: string, text: string): string {
  if (isPem(text) && !text.includes('\0')) return text
  throw new Error(`${name} is not a PEM file in UTF-8`)
}

function isPem(text: string): boolean {
  return text.includes(BEGIN)
}

function load(tls: CheckedSide): Loaded {
  const [cert, key, ca, crl] = PARTS.map((name) => blocksOf(name, read(name, tls[name])))
  // This check is needed because Node.js silently ignores a PEM block in `ca` that is not a
  // certificate.
  for (const block of ca ?? []) checkCertificate(block, tls.ca)
  const context: Loaded = {
    cert: cert?.join('\n'),
    key: key?.join('\n'),
    passphrase: tls.passphrase,
    ca,
    crl,
    minVersion: 'TLSv1.2',
    maxVersion: 'TLSv1.3',
    // Without tickets, no TLS session is resumed. A resumed session would not be checked against a
    // new `ca` or `crl`.
    secureOptions: constants.SSL_OP_NO_TICKET,
  }
  try {
    checkPair(context)
  } catch (error) {
    const message = `the certificate and key cannot be used: ${reasonOf(error)}`
    throw new Error(message + filesOf(tls.cert, tls.key), { cause: error })
  }
  return context
}

function prepared(loaded: Loaded): Prepared {
  const { ca, crl } = loaded
  // OpenSSL checks every certificate of a chain against its issuer's revocation list. So with
  // `crl`, chains must end at a root.
  if (ca === undefined || crl !== undefined) return { loaded, context: loaded, untilMs: Infinity }
  const untilMs = nextChangeOf(ca)
  return { loaded, context: { ...loaded, ca: trustAnchors(ca) }, untilMs }
}

/**
 * OpenSSL keeps one certificate and one key for each kind of key. So it accepts an RSA key beside
 * an EC certificate, and then fails in every handshake.
 *
 * @throws Error if the certificate or the key is invalid, or if they do not belong together.
 */
export function checkPair(context: SecureContextOptions): void {
  createSecureContext(context)
  const { cert, key, passphrase } = context
  if (typeof cert !== 'string' || typeof key !== 'string') return
  const certificate = new X509Certificate(cert)
  const privateKey = createPrivateKey({ key, passphrase })
  if (certificate.checkPrivateKey(privateKey)) return
  const [has, needs] = [privateKey, certificate.publicKey].map((each) => each.asymmetricKeyType)
  throw new Error(
    `the key does not belong to the certificate: its type is ${has}, and the certificate is for the type ${needs}`,
  )
}

function read(name: string, given: string | undefined): string | undefined {
  if (given === undefined || isPem(given)) return given
  let text: string
  try {
    text = readFileSync(given, 'utf8')
  } catch (error) {
    throw new Error(`option 'tls.${name}' cannot be read: ${reasonOf(error)}`, { cause: error })
  }
  return checkPem(`option 'tls.${name}': ${given}`, text)
}

/**
 * Splits a PEM text into its certificates, keys or CRLs, because Node.js reads only the first CRL
 * of a text. Removes a byte order mark, which OpenSSL does not accept.
 *
 * @throws Error if a block has no END line. If a truncated CRL were skipped, a replica would accept
 *   revoked certificates.
 */
function blocksOf(name: string, text: string | undefined): string[] | undefined {
  if (text === undefined) return undefined
  const blocks = text.match(/-----BEGIN ([^-]+)-----[^]*?-----END \1-----/g) ?? []
  if (blocks.length === text.split(BEGIN).length - 1) return blocks
  throw new Error(`option 'tls.${name}' is not complete: an END line is missing`)
}

/** Names the options that are paths, for the end of a message. PEM text may be a private key. */
function filesOf(...options: (string | undefined)[]): string {
  const paths = options.filter((given) => given !== undefined && !isPem(given))
  return paths.length === 0 ? '' : ` (${paths.join(', ')})`
}

function checkCertificate(block: string, ca: string | undefined): void {
  try {
    new X509Certificate(block)
  } catch (error) {
    const message = `option 'tls.ca' contains something other than certificates: ${reasonOf(error)}`
    throw new Error(message + filesOf(ca), { cause: error })
  }
}

/** Returns a text that changes whenever one of the files is written or replaced. */
function stampOf(tls: CheckedSide): string {
  const stamps = PARTS.map((name) => {
    const path = tls[name]
    if (path === undefined || isPem(path)) return ''
    try {
      const { ino, size, mtimeMs, ctimeMs } = statSync(path)
      return [ino, size, mtimeMs, ctimeMs].join(' ')
    } catch (error) {
      // The file cannot be read. `load` reports that.
      return reasonOf(error)
    }
  })
  return stamps.join(', ')
}
