/**
 * Validates the security settings of a zoo.cfg: the keys that restrict or record access, or turn
 * on encryption. An operator relies on them, so none may be silently ignored: `vivarium serve`
 * either applies the value or refuses to start. A key is also recognized if its letter case is
 * wrong.
 */
import { usageFailure } from '../failure.js'
import type { Property } from './properties.js'
import { quoted } from './settings.js'
import { TLS_KEYS } from './tls-settings.js'

/** The keys that vivarium applies (zoo-cfg.ts, tls-settings.ts). */
const SUPPORTED_KEYS: readonly string[] = [
  'enforce.auth.enabled',
  'enforce.auth.schemes',
  'sessionRequireClientSASLAuth',
  'sasl.serverconfig',
  ...TLS_KEYS,
]

interface Rule {
  readonly keys: RegExp
  /**
   * The values that are accepted, because vivarium already behaves as they ask. Default: only
   * `false`.
   */
  readonly accepted?: RegExp
  /** The reason that the error message gives for any other value. */
  readonly why: string
}

/** For each key, the first matching rule applies. */
const RULES: readonly Rule[] = [
  {
    keys: /^(sslQuorumReloadCertFiles|client\.certReload|ssl\.(quorum\.)?handshakeDetectionTimeoutMillis)$/i,
    accepted: /^/,
    why: 'changed files are always read',
  },
  {
    keys: /^ssl\.(quorum\.)?protocol$/i,
    accepted: /^TLS(v1\.[23])?$/,
    why: 'TLS 1.2 and 1.3 are used',
  },
  {
    keys: /^ssl\.(quorum\.)?enabledProtocols$/i,
    accepted: /^TLSv1\.(2,\s*TLSv1\.3|3,\s*TLSv1\.2)$/,
    why: 'TLS 1.2 and 1.3 are used',
  },
  {
    keys: /^ssl\.quorum\.hostnameVerification$/i,
    accepted: /^true$/i,
    why: 'members always check that a certificate is for the host of its member',
  },
  // Both values are accepted, because only clients use this key: a server does not check its
  // clients' host names.
  {
    keys: /^ssl\.hostnameVerification$/i,
    accepted: /^(true|false)$/i,
    why: 'expected true or false',
  },
  { keys: /^ssl\.(quorum\.)?crl$/i, why: 'lists of revoked certificates are given by --tls-crl' },
  {
    keys: /^ssl\.authProvider$/i,
    accepted: /^x509$/,
    why: 'a certificate is an identity of x509 only',
  },
  {
    keys: /^(ssl\..*|X509AuthenticationProvider\..*|fips-mode)$/i,
    why: 'there is no such setting of TLS here',
  },
  {
    keys: /^quorum\.auth\..*$/i,
    why: 'members do not log in by SASL, they prove the secret in vivarium.secretFile',
  },
  {
    keys: /^(kerberos\..*|requireKerberosConfig|security\.auth_to_local)$/i,
    why: 'there are no Kerberos logins',
  },
  {
    keys: /^authProvider(\..*)?$/i,
    accepted: /^org\.apache\.zookeeper\.server\.auth\.(Digest|IP|SASL|X509)AuthenticationProvider$/,
    why: 'clients can authenticate by ip, digest, sasl and x509 only',
  },
  {
    keys: /^DigestAuthenticationProvider\.enabled$/i,
    accepted: /^true$/i,
    why: 'clients can always authenticate by digest',
  },
  {
    keys: /^DigestAuthenticationProvider\.digestAlg$/i,
    accepted: /^SHA-?1$/i,
    why: 'the hash of digest identities is SHA1',
  },
  {
    keys: /^SASLAuthenticationProvider\..*$/i,
    why: 'the passwords of SASL are those in vivarium.loginFile',
  },
  { keys: /^audit\.enable$/i, why: 'there is no audit log' },
  { keys: /^ensembleAuthName$/i, why: 'ensembles have no names here' },
]

const OFF = /^false$/i

/** @throws Failure that names every line with a value that vivarium cannot apply. */
export function checkSecuritySettings(properties: readonly Property[]): void {
  const refusals = properties.flatMap((property) => {
    const why = rejectionReason(property)
    return why === undefined ? [] : [`${quoted(property)}: ${why}`]
  })
  if (refusals.length > 0) throw usageFailure(refusals.join('; '))
}

/** True if `checkSecuritySettings` handles the key. */
export function isSecurityKey(key: string): boolean {
  return SUPPORTED_KEYS.includes(key) || RULES.some(({ keys }) => keys.test(key))
}

/**
 * Returns why the setting is rejected; `undefined` if it is accepted or is not a security setting.
 */
function rejectionReason({ key, value }: Property): string | undefined {
  // Removes invisible characters, which a key copied from a web page may contain. Also removes the
  // prefix `zookeeper.`, which the key has as a Java system property.
  const name = key.replaceAll(/\p{Cf}/gu, '').replace(/^zookeeper\./i, '')
  const supported = SUPPORTED_KEYS.find((each) => each.toLowerCase() === name.toLowerCase())
  if (supported !== undefined)
    return supported === key ? undefined : `the correct spelling is ${supported}`
  const rule = RULES.find(({ keys }) => keys.test(name))
  if (rule === undefined || value === '') return undefined
  return (rule.accepted ?? OFF).test(value) ? undefined : rule.why
}
