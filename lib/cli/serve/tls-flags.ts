/**
 * Converts the `--tls-…` flags of `vivarium serve` to TLS options, for the connections between
 * members and for those of clients.
 */
import type { TlsOptions } from '../../shell/tls/credentials.js'
import type { MemberTlsOptions } from '../../app/join/join-options.js'
import { usageFailure } from '../failure.js'
import type { TlsSettings } from './tls-settings.js'

export interface TlsFlags {
  readonly 'tls-cert'?: string | undefined
  readonly 'tls-key'?: string | undefined
  readonly 'tls-ca'?: string | undefined
  readonly 'tls-crl'?: string | undefined
  readonly 'tls-client-auth'?: string | undefined
  readonly 'tls-allow-plain'?: boolean | undefined
}

/**
 * @throws Failure if TLS is used without `--tls-ca`, because members always check each other's
 *   certificates.
 */
export function memberTls(flags: TlsFlags): MemberTlsOptions | undefined {
  const tls = tlsOf(flags)
  if (tls === undefined) return undefined
  const { ca } = tls
  if (ca !== undefined) return { ...tls, ca }
  throw usageFailure('--tls-ca is missing: members check each other’s certificates')
}

/** Returns the options for clients. Without `ca`, clients need no certificate. */
export function clientTls(flags: TlsFlags): TlsOptions | undefined {
  const auth = clientAuthOf(flags) ?? 'need'
  const tls = tlsOf(flags)
  if (flags['tls-client-auth'] === 'need' && tls?.ca === undefined) {
    throw usageFailure('--tls-client-auth need: --tls-ca is missing')
  }
  return tls === undefined || auth === 'need' ? tls : { ...tls, ca: undefined, crl: undefined }
}

/**
 * Combines the flags with the TLS settings of a zoo.cfg (`keys`), for clients and for members:
 *
 * | `--tls-cert` and `--tls-key` | zoo.cfg counts, and each flag overrides one of its settings |
 * |---|---|
 * | at most one is given | if it enables TLS for clients or for members |
 * | both are given | for each of the two for which it enables TLS, unless there is `--tls-ca` |
 *
 * Otherwise only the flags count.
 *
 * @throws Failure if flags and settings together are incomplete. The returned `members` throws in
 *   the same case.
 */
export function mergeTlsWithZooCfg(
  flags: TlsFlags,
  keys: TlsSettings,
): { readonly clients: TlsOptions | undefined; members(): MemberTlsOptions | undefined } {
  const { 'tls-cert': cert, 'tls-key': key, 'tls-ca': ca, 'tls-crl': crl } = flags
  const given = { cert, key, ca, crl, allowPlain: flags['tls-allow-plain'] }
  const isEnabled = {
    'ssl.': keys.securePort !== undefined || keys.isPortUnified,
    'ssl.quorum.': keys.members !== undefined,
  }
  const zooCfgCounts = (prefix: keyof typeof isEnabled): boolean =>
    cert === undefined || key === undefined
      ? isEnabled['ssl.'] || isEnabled['ssl.quorum.']
      : isEnabled[prefix] && ca === undefined
  const mergedClients = (): TlsOptions | undefined =>
    isEnabled['ssl.'] ? keys.clients({ ...given, auth: clientAuthOf(flags) }) : undefined
  return {
    clients: zooCfgCounts('ssl.') ? mergedClients() : clientTls(flags),
    members: () => (zooCfgCounts('ssl.quorum.') ? keys.members?.(given) : memberTls(flags)),
  }
}

function clientAuthOf({ 'tls-client-auth': auth }: TlsFlags): 'need' | 'none' | undefined {
  if (auth === undefined || auth === 'need' || auth === 'none') return auth
  throw usageFailure(`--tls-client-auth ${auth}: expected need or none`)
}

function tlsOf(flags: TlsFlags): TlsOptions | undefined {
  const { 'tls-cert': cert, 'tls-key': key, 'tls-ca': ca, 'tls-crl': crl } = flags
  if (cert !== undefined && key !== undefined) {
    return { cert, key, ca, crl, allowPlain: flags['tls-allow-plain'] }
  }
  const names = [
    'tls-cert',
    'tls-key',
    'tls-ca',
    'tls-crl',
    'tls-client-auth',
    'tls-allow-plain',
  ] as const
  const given = names.find((name) => flags[name] !== undefined)
  if (given === undefined) return undefined
  const missing = (['tls-cert', 'tls-key'] as const).filter((name) => flags[name] === undefined)
  throw usageFailure(`--${given} needs --${missing.join(' and --')}`)
}
