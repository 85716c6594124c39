/**
 * Reads the TLS settings of a zoo.cfg: `secureClientPort` and `ssl.*` for clients, `sslQuorum` and
 * `ssl.quorum.*` for members.
 *
 * ZooKeeper reads key stores in several formats. Vivarium reads only PEM files. For other formats,
 * the error message contains a command that converts the file.
 *
 * @see org.apache.zookeeper.common.X509Util
 */
import type { TlsOptions } from '../../shell/tls/credentials.js'
import type { MemberTlsOptions } from '../../app/join/join-options.js'
import { usageFailure } from '../failure.js'
import type { Settings } from './settings.js'

export interface TlsSettings {
  /** `secureClientPort`: the port at which clients must use TLS. */
  readonly securePort: number | undefined
  readonly secureAddress: string | undefined
  /** `client.portUnification`: true if `clientPort` accepts clients both with and without TLS. */
  readonly isPortUnified: boolean
  /**
   * Returns the files that `ssl.*` names. @throws Failure if these settings are incomplete or
   * invalid.
   */
  readonly clients: (overrides?: TlsOverrides) => TlsOptions
  /**
   * Returns the files that `ssl.quorum.*` names. The field is `undefined` if members do not use
   * TLS.
   *
   * @throws Failure if these settings are incomplete or invalid.
   */
  readonly members: ((overrides?: TlsOverrides) => MemberTlsOptions) | undefined
}

/** Values from the command line. Each overrides the corresponding setting of zoo.cfg. */
export interface TlsOverrides {
  readonly cert?: string | undefined
  readonly key?: string | undefined
  readonly ca?: string | undefined
  readonly crl?: string | undefined
  readonly allowPlain?: boolean | undefined
  readonly auth?: 'need' | 'none' | undefined
}

type Prefix = 'ssl.' | 'ssl.quorum.'

const PARTS = ['location', 'password', 'passwordPath', 'type']
const STORES = ['keyStore', 'trustStore']

/**
 * The keys of zoo.cfg that this file reads. security-settings.ts validates the other keys that
 * concern TLS.
 */
export const TLS_KEYS: readonly string[] = [
  'secureClientPort',
  'secureClientPortAddress',
  'client.portUnification',
  'sslQuorum',
  'portUnification',
  ...['ssl.', 'ssl.quorum.'].flatMap((prefix) => [
    `${prefix}clientAuth`,
    ...STORES.flatMap((store) => PARTS.map((part) => `${prefix}${store}.${part}`)),
  ]),
]

export function tlsSettingsOf(
  settings: Settings,
  portOf: (key: string) => number | undefined,
  readFile: (path: string) => string,
): TlsSettings {
  const securePort = portOf('secureClientPort')
  const secureAddress = settings.host('secureClientPortAddress')
  if (securePort === undefined && secureAddress !== undefined)
    throw usageFailure('secureClientPortAddress is set but secureClientPort is not set')
  const isPortUnified = settings.flag('client.portUnification')
  const allowPlain = settings.flag('portUnification')
  const isSecure = settings.flag('sslQuorum') || allowPlain
  const members = (overrides: TlsOverrides = {}): MemberTlsOptions => {
    const { ca, ...tls } = storesOf(settings, 'ssl.quorum.', readFile, overrides)
    if (ca !== undefined) return { allowPlain, ...tls, ca }
    throw settings.failure(
      'ssl.quorum.clientAuth',
      'members always check each other’s certificates, so the value must be "need"',
    )
  }
  return {
    securePort,
    secureAddress,
    isPortUnified,
    clients: (overrides = {}) => storesOf(settings, 'ssl.', readFile, overrides),
    members: isSecure ? members : undefined,
  }
}

/**
 * Returns the TLS options from the keys with this prefix. If the result has no `ca`, peers need no
 * certificate.
 */
function storesOf(
  settings: Settings,
  prefix: Prefix,
  readFile: (path: string) => string,
  overrides: TlsOverrides,
): TlsOptions {
  const cert = overrides.cert ?? locationOf(settings, prefix, 'keyStore')
  const key = overrides.key ?? locationOf(settings, prefix, 'keyStore')
  const auth = overrides.auth ?? settings.text(`${prefix}clientAuth`)?.toLowerCase() ?? 'need'
  if (auth !== 'need' && auth !== 'none')
    throw settings.failure(`${prefix}clientAuth`, 'expected need or none')
  const passwordPath = settings.text(`${prefix}keyStore.passwordPath`)
  const passphrase =
    passwordPath === undefined
      ? settings.text(`${prefix}keyStore.password`)
      : readFile(passwordPath).trim()
  const { crl, allowPlain } = overrides
  const own = { cert, key, passphrase, ...(allowPlain === undefined ? {} : { allowPlain }) }
  if (auth === 'none') return { ...own, ca: undefined }
  const ca = overrides.ca ?? locationOf(settings, prefix, 'trustStore')
  return { ...own, ca, ...(crl === undefined ? {} : { crl }) }
}

/**
 * Returns the path of a store. @throws Failure if the path is not set, or the store's type is not
 * PEM.
 */
function locationOf(settings: Settings, prefix: Prefix, store: 'keyStore' | 'trustStore'): string {
  const key = `${prefix}${store}.location`
  const path = settings.text(key)
  if (path === undefined) {
    const instead = store === 'trustStore' ? `, and ${prefix}clientAuth is not none` : ''
    throw usageFailure(`${key} is not set${instead}`)
  }
  const type = (settings.text(`${prefix}${store}.type`) ?? typeOf(path)).toUpperCase()
  if (type === 'PEM') return path
  throw settings.failure(key, `only PEM files can be used. ${adviceFor(path, type, store)}`)
}

/** Returns the type of a store from its file extension, as ZooKeeper does. */
function typeOf(path: string): string {
  const [, ending = ''] = /\.(pem|jks|p12|pfx|bcfks)$/i.exec(path) ?? []
  if (/^(p12|pfx)$/i.test(ending)) return 'PKCS12'
  return ending === '' ? 'unknown' : ending
}

function adviceFor(path: string, type: string, store: 'keyStore' | 'trustStore'): string {
  const base = path.replace(/\.[^./]*$/, '')
  const part = store === 'keyStore' ? '-nodes' : '-nokeys'
  const convert = (from: string): string => `openssl pkcs12 -in ${from} ${part} -out ${base}.pem`
  if (type === 'PKCS12') return `Convert it: ${convert(path)}`
  if (type !== 'JKS' && type !== 'BCFKS') return 'If this is a PEM file, set its type to PEM'
  const way = `keytool -importkeystore -srckeystore ${path} -srcstoretype ${type} -destkeystore ${base}.p12 -deststoretype PKCS12`
  return `Convert it: ${way} && ${convert(`${base}.p12`)}`
}
