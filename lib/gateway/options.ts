/**
 * The options of `serve` and their checks. For a wrong option, a `TypeError` is thrown before
 * anything is opened.
 */
import { brief } from '../core/base/brief.js'
import type { OptionSet } from '../core/base/option-set.js'
import { IDENTITY_UNITS_MAX } from '../core/base/limits.js'
import { ZooKeeperError } from '../core/protocol/zookeeper-error.js'
import { reasonOf } from '../core/base/kind.js'
import { ELECTION_TIMEOUT_MS_DEFAULT, timeBudgetOf } from '../core/base/time-budget.js'
import { digestIdentity } from '../app/api/auth.js'
import { grantedTimeoutMs, SESSION_TIMEOUT_MS_MAX } from '../app/api/lease.js'
import { isLoopback } from '../app/join/loopback-warning.js'
import { checkTls } from '../shell/tls/credentials.js'
import type { CheckedTls, TlsOptions } from '../shell/tls/credentials.js'
import { FRAME_BYTES_LIMIT } from './bounds.js'
import { FRAME_BYTES_MAX_DEFAULT } from '../shell/jute/frames.js'
import { isKnownWord, isWord, WORDS } from './words.js'
import type { Word } from './words.js'

/**
 * The options of `serve`. An unknown or invalid option makes `serve` reject with a `TypeError`
 * (`BAD_ARGUMENTS`).
 */
export interface GatewayOptions {
  /**
   * The TCP port. With 0 the system chooses a free port, and `gateway.port` has the result.
   *
   * @default 2181
   */
  readonly port?: number | undefined
  /**
   * The address to listen on. Any other than a loopback address or `localhost` needs
   * `requiredAuth`, client certificates (`tls` with `ca` and without `allowPlain`), or `insecure`.
   * Otherwise `serve` rejects with `INSECURE`.
   *
   * @default '127.0.0.1'
   */
  readonly host?: string | undefined
  /**
   * Allows a `host` that other machines can reach although clients need no login. Everybody who
   * reaches the port can then read and change all znodes that no ACL protects.
   *
   * @default false
   */
  readonly insecure?: boolean | undefined
  /**
   * If true, the workers of `node:cluster` share the port, as their HTTP servers do. Otherwise a
   * second worker fails with `EADDRINUSE`. The option has no effect in other processes.
   *
   * @default true
   */
  readonly sharePort?: boolean | undefined
  /**
   * Encrypts the connections with TLS, given `{ cert, key }`. With `ca`, clients must present a
   * certificate too (mutual TLS). By default nothing is encrypted.
   */
  readonly tls?: TlsOptions | undefined
  /**
   * ZooKeeper's `tickTime` in ms: the unit for the defaults of `minSessionTimeout` and
   * `maxSessionTimeout`. It is also how long clients stay connected while there is no leader.
   *
   * @default 2000
   */
  readonly tickTime?: number | undefined
  /**
   * The shortest session timeout that the gateway grants, in ms. A client that asks for less gets
   * this value. It must not exceed `maxSessionTimeout`, and is limited to the range from 500 ms to
   * one day.
   *
   * @default 2 × tickTime
   */
  readonly minSessionTimeout?: number | undefined
  /**
   * The longest session timeout that the gateway grants, in ms. A client that asks for more gets
   * this value. It is limited to the range from 500 ms to one day.
   *
   * @default 20 × tickTime, but at least minSessionTimeout, and 10/3 of the replica's
   *   `electionTimeout` if that is above 3000
   */
  readonly maxSessionTimeout?: number | undefined
  /**
   * The maximum number of connections from one IP address, like ZooKeeper's `maxClientCnxns`; 0 for
   * no limit. Further connections are closed without an answer. For `vivarium serve`, the flag is
   * `--max-client-connections`.
   *
   * @default 60
   */
  readonly maxClientConnections?: number | undefined
  /**
   * The four-letter words (ZooKeeper's monitoring commands, such as `ruok` and `mntr`) to answer;
   * `['*']` for all. `srvr` and `isro` are always answered.
   *
   * @default []
   */
  readonly whitelist?: readonly string[] | undefined
  /**
   * The maximum size of one request in bytes, like ZooKeeper's `jute.maxbuffer`: from 64 bytes to 4
   * MiB. A larger request closes the connection. `vivarium/client` gets 128 KiB more when a queue
   * moves a job.
   *
   * @default 1048575 (1 MiB − 1)
   */
  readonly frameBytesMax?: number | undefined
  /**
   * The digest of the superuser, whom no ACL restricts, as `user:base64(sha1(user:password))`. By
   * default there is no superuser.
   */
  readonly superDigest?: string | undefined
  /**
   * If true, the gateway serves reads after `tickTime` without a leader, to clients that ask for
   * ZooKeeper's read-only mode. These reads may be stale, and writes are refused.
   *
   * @default false
   */
  readonly readOnly?: boolean | undefined
  /**
   * The passwords by user name, for logins with SASL (DIGEST-MD5) and for a required `digest`
   * login. By default, SASL logins are refused.
   */
  readonly saslUsers?: Readonly<Record<string, string>> | undefined
  /**
   * Requires a login: a list of the schemes `digest`, `sasl` and `x509`. A client must log in with
   * one of them before any other request; otherwise the request is refused and the connection is
   * closed. `digest` and `sasl` need `saslUsers`, and admit only these users with their passwords.
   * `digest` also admits the superuser. Vivarium's own client logs in with `digest` (its option
   * `auth`) or `x509`.
   *
   * @default []
   */
  readonly requiredAuth?: readonly string[] | undefined
  /**
   * Whether hard quotas that were set with ZooKeeper's tools apply to the clients of this gateway.
   * ZooKeeper's own default is false. Quotas that were set with `setQuota` always apply.
   *
   * @default true
   */
  readonly enforceQuota?: boolean | undefined
  /**
   * The version text that the four-letter words report. The default begins with `3.9.0-vivarium`.
   */
  readonly version?: string | undefined
}

export interface CheckedOptions {
  readonly port: number
  readonly host: string
  readonly sharePort: boolean
  readonly tls: CheckedTls | undefined
  readonly tickMs: number
  readonly timeoutMsMin: number
  readonly timeoutMsMax: number
  readonly connectionsPerAddress: number
  readonly words: ReadonlySet<Word>
  readonly frameBytesMax: number
  readonly superDigest: string | undefined
  readonly saslUsers: ReadonlyMap<string, string> | undefined
  readonly requiredAuth: ReadonlySet<string>
  /** The ids of the `digest` identities that count as a login. */
  readonly digestLogins: ReadonlySet<string>
  readonly enforceQuota: boolean
  readonly readOnly: boolean
  readonly version: string
}

export const VERSION = '3.9.0-vivarium, built on 01/02/2026 15:04 UTC'

/** The schemes that can be required. `ip` is none of them, because every client has an address. */
export const LOGIN_SCHEMES: readonly string[] = ['digest', 'sasl', 'x509']

const NAMES: OptionSet<GatewayOptions> = {
  port: true,
  host: true,
  insecure: true,
  sharePort: true,
  tls: true,
  tickTime: true,
  minSessionTimeout: true,
  maxSessionTimeout: true,
  maxClientConnections: true,
  whitelist: true,
  frameBytesMax: true,
  superDigest: true,
  readOnly: true,
  saslUsers: true,
  requiredAuth: true,
  enforceQuota: true,
  version: true,
}

/**
 * @throws TypeError (`BAD_ARGUMENTS`) for an unknown or invalid option.
 * @throws ZooKeeperError `INSECURE` if other machines could connect without a login.
 */
export function checkOptions(
  options: GatewayOptions = {},
  electionTimeoutMs: number = ELECTION_TIMEOUT_MS_DEFAULT,
): CheckedOptions {
  if (typeof options !== 'object' || options === null) throw bad('options must be an object')
  for (const name of Object.keys(options)) {
    if (!Object.hasOwn(NAMES, name)) throw bad(`there is no option ${JSON.stringify(name)}`)
  }
  const tickMs = integer('tickTime', options.tickTime ?? 2000, 1, SESSION_TIMEOUT_MS_MAX)
  const least = options.minSessionTimeout ?? 2 * tickMs
  const isRaised = electionTimeoutMs > ELECTION_TIMEOUT_MS_DEFAULT
  const neededMs = isRaised ? timeBudgetOf(electionTimeoutMs).sessionTimeoutMs : 0
  const most = options.maxSessionTimeout ?? Math.max(20 * tickMs, least, neededMs)
  integer('minSessionTimeout', least, 1, Number.MAX_SAFE_INTEGER)
  integer('maxSessionTimeout', most, 1, Number.MAX_SAFE_INTEGER)
  if (least > most) throw bad('minSessionTimeout must not be above maxSessionTimeout')
  const { maxClientConnections = 60, frameBytesMax = FRAME_BYTES_MAX_DEFAULT } = options
  const superDigest =
    options.superDigest === undefined ? undefined : checkDigest(options.superDigest)
  const saslUsers = options.saslUsers === undefined ? undefined : checkUsers(options.saslUsers)
  const checked: CheckedOptions = {
    port: integer('port', options.port ?? 2181, 0, 65_535),
    host: text('host', options.host ?? '127.0.0.1'),
    sharePort: flag('sharePort', options.sharePort ?? true),
    tls: options.tls === undefined ? undefined : checkEncryption(options.tls),
    tickMs,
    timeoutMsMin: grantedTimeoutMs(least),
    timeoutMsMax: grantedTimeoutMs(most),
    connectionsPerAddress: integer(
      'maxClientConnections',
      maxClientConnections,
      0,
      Number.MAX_SAFE_INTEGER,
    ),
    words: checkWords(options.whitelist ?? []),
    frameBytesMax: integer('frameBytesMax', frameBytesMax, 64, FRAME_BYTES_LIMIT),
    superDigest,
    saslUsers,
    requiredAuth: checkSchemes(options.requiredAuth ?? [], saslUsers !== undefined),
    digestLogins: digestLoginsOf(saslUsers, superDigest),
    enforceQuota: flag('enforceQuota', options.enforceQuota ?? true),
    readOnly: flag('readOnly', options.readOnly ?? false),
    version: text('version', options.version ?? VERSION),
  }
  if (!flag('insecure', options.insecure ?? false)) checkSecurity(checked)
  return checked
}

function checkSecurity({ host, requiredAuth, tls }: CheckedOptions): void {
  const needsCertificate = tls?.ca !== undefined && !tls.allowPlain
  if (isLoopback(host) || requiredAuth.size > 0 || needsCertificate) return
  throw new ZooKeeperError(
    'INSECURE',
    `other machines can reach the gateway at ${brief(host)}, and clients need no login: set \`requiredAuth\`, or \`tls\` with \`ca\` and without \`allowPlain\`, or allow it with \`insecure: true\``,
  )
}

/** A user with a colon in the name can log in only with SASL. */
function digestLoginsOf(
  users: ReadonlyMap<string, string> | undefined,
  superDigest: string | undefined,
): ReadonlySet<string> {
  const ids = [...(users ?? [])]
    .filter(([user]) => !user.includes(':'))
    .map(([user, password]) => digestIdentity(user, password).id)
  return new Set(superDigest === undefined ? ids : [...ids, superDigest])
}

function checkEncryption(options: unknown): CheckedTls {
  try {
    return checkTls(options)
  } catch (error) {
    throw bad(reasonOf(error))
  }
}

function checkWords(names: readonly string[]): ReadonlySet<Word> {
  if (!Array.isArray(names)) throw bad('whitelist must be a list of four-letter words')
  const words = new Set<Word>(['srvr', 'isro'])
  for (const name of names as readonly unknown[]) {
    if (name === '*') for (const word of WORDS) words.add(word)
    else if (typeof name === 'string' && isWord(name)) words.add(name)
    else if (typeof name === 'string' && isKnownWord(name)) continue
    else throw bad(`whitelist: ${JSON.stringify(name)} is not one of ZooKeeper's four-letter words`)
  }
  return words
}

function checkDigest(value: unknown): string {
  if (typeof value === 'string' && /^[^:]+:[A-Za-z0-9+/]+={0,2}$/.test(value)) return value
  throw bad('superDigest must be user:base64(sha1(user:password))')
}

function checkUsers(users: unknown): ReadonlyMap<string, string> {
  if (typeof users !== 'object' || users === null) throw bad('saslUsers must be an object')
  return new Map(
    Object.entries(users).map(([user, password]: [string, unknown]) => {
      if (user === '' || user.length > IDENTITY_UNITS_MAX)
        throw bad(`the name of a user in saslUsers must have 1 to ${IDENTITY_UNITS_MAX} characters`)
      if (typeof password === 'string') return [user, password]
      throw bad(`the password of ${JSON.stringify(user)} in saslUsers must be a string`)
    }),
  )
}

function checkSchemes(schemes: readonly string[], hasUsers: boolean): ReadonlySet<string> {
  if (!Array.isArray(schemes)) throw bad('requiredAuth must be a list of schemes')
  for (const scheme of schemes as readonly unknown[]) {
    if (typeof scheme !== 'string' || !LOGIN_SCHEMES.includes(scheme))
      throw bad(`requiredAuth: ${JSON.stringify(scheme)} is not one of ${LOGIN_SCHEMES.join(', ')}`)
    if (scheme !== 'x509' && !hasUsers)
      throw bad(`requiredAuth contains '${scheme}', so saslUsers must be set`)
  }
  return new Set(schemes)
}

function integer(name: string, value: unknown, least: number, most: number): number {
  if (typeof value === 'number' && Number.isInteger(value) && value >= least && value <= most) {
    return value
  }
  throw bad(`${name} must be an integer from ${least} to ${most}`)
}

function flag(name: string, value: unknown): boolean {
  if (typeof value === 'boolean') return value
  throw bad(`${name} must be true or false`)
}

function text(name: string, value: unknown): string {
  if (typeof value === 'string' && value !== '') return value
  throw bad(`${name} must be a string that is not empty`)
}

function bad(message: string): TypeError {
  return Object.assign(new TypeError(brief(message)), { code: 'BAD_ARGUMENTS' })
}
