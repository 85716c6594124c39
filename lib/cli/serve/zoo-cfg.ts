/**
 * Parses ZooKeeper's configuration file `zoo.cfg` with ZooKeeper's checks. serve-plan.ts uses the
 * result.
 *
 * This file does no I/O. If the configuration names a second file, `readFile` reads it.
 *
 * @see org.apache.zookeeper.server.quorum.QuorumPeerConfig
 */
import { FRAME_BYTES_LIMIT } from '../../gateway/bounds.js'
import { LOGIN_SCHEMES } from '../../gateway/options.js'
import { ELECTION_TIMEOUT_MS_MAX, ELECTION_TIMEOUT_MS_MIN } from '../../core/base/time-budget.js'
import { usageFailure } from '../failure.js'
import type { Failure } from '../failure.js'
import { ignoredLinesIn } from './ignored-lines.js'
import { parseProperties } from './properties.js'
import type { Property } from './properties.js'
import { checkSecuritySettings } from './security-settings.js'
import { parsePort, parseServerLine } from './server-line.js'
import type { ServerLine } from './server-line.js'
import { quoted, Settings } from './settings.js'
import { tlsSettingsOf } from './tls-settings.js'
import type { TlsSettings } from './tls-settings.js'

export interface ZooCfg {
  readonly dataDir: string
  readonly clientPort: number | undefined
  readonly clientPortAddress: string | undefined
  readonly tickTime: number | undefined
  readonly minSessionTimeout: number | undefined
  readonly maxSessionTimeout: number | undefined
  /** `vivarium.electionTimeout`, in ms. This key exists only in vivarium. */
  readonly electionTimeout: number | undefined
  readonly maxClientCnxns: number | undefined
  /** `jute.maxbuffer`: the limit for one frame in bytes. */
  readonly frameBytesMax: number | undefined
  /**
   * `znode.container.checkIntervalMs`: the interval in ms between two searches for empty
   * containers.
   */
  readonly containerIntervalMs: number | undefined
  readonly fourLetterWords: readonly string[]
  readonly superDigest: string | undefined
  readonly enforceQuota: boolean
  /**
   * `readonlymode.enabled`: true if clients that ask for read-only mode may read without a leader.
   */
  readonly readOnly: boolean
  /**
   * A client must authenticate with one of these schemes. Empty if no authentication is required.
   */
  readonly requiredAuth: readonly string[]
  /**
   * `vivarium.loginFile`: the JAAS file with the passwords of the clients. This key exists only in
   * vivarium.
   */
  readonly loginFile: string | undefined
  readonly loginSection: string
  /**
   * The line of zoo.cfg that turns on logins with passwords, and so requires `loginFile`. Error
   * messages quote it.
   */
  readonly loginLine: string | undefined
  readonly tls: TlsSettings
  /** The file with the secret that all members share. This key exists only in vivarium. */
  readonly secretFile: string | undefined
  /**
   * `quorumListenOnAllIPs`: true if a voter listens for other members on all addresses of its host.
   */
  readonly listensEverywhere: boolean
  /** The members, ascending by id; empty for a single server. */
  readonly servers: readonly ServerLine[]
  /** The role that the file claims for this server. It must agree with its `server.N` line. */
  readonly peerType: string | undefined
  /** One warning for each setting that vivarium ignores, or applies differently from ZooKeeper. */
  readonly warnings: readonly string[]
}

/** Values from command-line flags, which are used where the file lacks a setting. */
export interface FlagFallbacks {
  readonly dataDir?: string | undefined
  readonly clientPort?: number | undefined
  readonly requiredAuth?: readonly string[] | undefined
  /**
   * True if `--session-timeout` overrides both the minimum and the maximum. Those of the file may
   * then contradict each other.
   */
  readonly hasTimeouts?: boolean
  /** The names of all flags on the command line. */
  readonly flags?: ReadonlySet<string>
}

/** The maximum length of a key plus its value. The longest useful value is a path. */
const PROPERTY_LENGTH_MAX = 8192

/**
 * @param readFile  Reads a file that `dynamicConfigFile` or a `keyStore.passwordPath` key names.
 * @throws Failure if a setting is missing, invalid or unsupported. The message names the line or
 *   the key.
 */
export function parseZooCfg(
  text: string,
  readFile: (path: string) => string,
  fallbacks: FlagFallbacks = {},
): ZooCfg {
  const properties = propertiesOf(text)
  checkSecuritySettings(properties)
  const settings = new Settings(properties)
  const dataDir = settings.text('dataDir') ?? fallbacks.dataDir
  if (dataDir === undefined) throw usageFailure('dataDir is not set')
  const dynamicFile = settings.text('dynamicConfigFile')
  const dynamic = dynamicFile === undefined ? [] : dynamicOf(properties, dynamicFile, readFile)
  const servers = parseServers([...properties, ...dynamic].filter(isServer))
  checkLimits(settings, servers)
  checkEqualVotes(properties, '')
  checkEqualVotes(dynamic, `${dynamicFile}: `)
  const clientPortAddress = settings.host('clientPortAddress')
  const clientPort =
    portOf(settings, 'clientPort') ??
    (clientPortAddress === undefined ? undefined : fallbacks.clientPort)
  if (clientPort === undefined && clientPortAddress !== undefined) {
    throw usageFailure('clientPortAddress is set but clientPort is not set')
  }
  const { flags = new Set<string>() } = fallbacks
  const superDigest = settings.text('DigestAuthenticationProvider.superDigest')
  checkReconfig(settings, superDigest !== undefined || flags.has('super-digest'))
  const circumstances = { settings, servers: servers.length, flags }
  const tls = tlsSettingsOf(settings, (key) => portOf(settings, key), readFile)
  return {
    dataDir,
    clientPort,
    clientPortAddress,
    ...timesOf(settings, fallbacks),
    electionTimeout: electionTimeoutOf(settings),
    maxClientCnxns: settings.integer('maxClientCnxns', 0),
    frameBytesMax: settings.integer('jute.maxbuffer', 64),
    containerIntervalMs: settings.integer('znode.container.checkIntervalMs', 1),
    fourLetterWords: listOf(settings.text('4lw.commands.whitelist')),
    superDigest,
    enforceQuota: settings.text('enforceQuota') === undefined || settings.flag('enforceQuota'),
    readOnly: settings.flag('readonlymode.enabled'),
    ...authOf(settings, properties, fallbacks),
    tls,
    secretFile: settings.text('vivarium.secretFile'),
    listensEverywhere: settings.flag('quorumListenOnAllIPs'),
    servers,
    peerType: settings.text('peerType'),
    warnings: [
      ...ignoredLinesIn(properties, circumstances),
      ...ignoredLinesIn(dynamic, circumstances).map((each) => `${dynamicFile}: ${each}`),
      ...servers.flatMap(serverWarnings),
      ...frameWarnings(settings),
    ],
  }
}

function propertiesOf(text: string): Property[] {
  return parseProperties(text).map(({ key, value, line }) => {
    const length = key.length + value.length
    if (length > PROPERTY_LENGTH_MAX)
      throw usageFailure(
        `line ${line} has ${length} characters, and the limit is ${PROPERTY_LENGTH_MAX}`,
      )
    return { key: key.trim(), value: value.trim(), line }
  })
}

/** Returns the required authentication, and the file with the passwords. */
function authOf(
  settings: Settings,
  properties: readonly Property[],
  fallbacks: FlagFallbacks,
): Pick<ZooCfg, 'requiredAuth' | 'loginFile' | 'loginSection' | 'loginLine'> {
  const provider = properties.find(({ value }) => value.endsWith('.SASLAuthenticationProvider'))
  const requiredAuth = requiredAuthOf(settings, fallbacks)
  const loginKey = settings.flag('sessionRequireClientSASLAuth')
    ? 'sessionRequireClientSASLAuth'
    : 'enforce.auth.schemes'
  return {
    requiredAuth,
    loginFile: settings.text('vivarium.loginFile'),
    loginSection: settings.text('sasl.serverconfig') ?? 'Server',
    loginLine: requiredAuth.some((scheme) => scheme !== 'x509')
      ? settings.quote(loginKey)
      : provider && quoted(provider),
  }
}

function requiredAuthOf(settings: Settings, fallbacks: FlagFallbacks): readonly string[] {
  if (settings.flag('sessionRequireClientSASLAuth')) return ['sasl']
  if (!settings.flag('enforce.auth.enabled')) return []
  const schemes = listOf(settings.text('enforce.auth.schemes'))
  if (schemes.length === 0) {
    if (fallbacks.requiredAuth !== undefined) return fallbacks.requiredAuth
    throw settings.failure('enforce.auth.enabled', 'enforce.auth.schemes must name the schemes')
  }
  const unknown = schemes.find((scheme) => !LOGIN_SCHEMES.includes(scheme))
  if (unknown === undefined) return schemes
  throw settings.failure(
    'enforce.auth.schemes',
    `'${unknown}' is none of the supported schemes: ${LOGIN_SCHEMES.join(', ')}`,
  )
}

/** Reads the dynamic configuration file, which replaces the `server.N` lines of zoo.cfg. */
function dynamicOf(
  properties: readonly Property[],
  dynamicFile: string,
  readFile: (path: string) => string,
): Property[] {
  const own = properties.filter(isServer)
  if (own[0] !== undefined) {
    throw usageFailure(`line ${own[0].line}: ${own[0].key} must be in ${dynamicFile}`)
  }
  const dynamic = propertiesOf(readFile(dynamicFile))
  const stray = dynamic.find(({ key }) => !/^(server|group|weight)\.|^version$/.test(key))
  if (stray === undefined) return dynamic
  throw usageFailure(`${dynamicFile}: ${quoted(stray)}: this file is for servers only`)
}

function isServer({ key }: Property): boolean {
  return key.startsWith('server.')
}

/** Parses the `server.N` lines. If an N is repeated, the last line wins, as for every property. */
function parseServers(properties: readonly Property[]): ServerLine[] {
  const lines = new Map<number, ServerLine>()
  for (const { key, value, line } of properties) {
    const server = withLineNumber(line, () => parseServerLine(key, value))
    lines.set(server.id, server)
  }
  return [...lines.values()].sort((a, b) => a.id - b.id)
}

function withLineNumber<T>(line: number, parse: () => T): T {
  try {
    return parse()
  } catch (error) {
    throw usageFailure(`line ${line}: ${(error as Failure).message}`)
  }
}

/**
 * Checks that `initLimit` and `syncLimit` are set for an ensemble, as ZooKeeper does. Refuses an
 * `electionAlg` other than 3.
 */
function checkLimits(settings: Settings, servers: readonly ServerLine[]): void {
  for (const name of ['initLimit', 'syncLimit']) {
    const limit = settings.integer(name, 1)
    if (limit === undefined && servers.length > 1) throw usageFailure(`${name} is not set`)
  }
  const algorithm = settings.integer('electionAlg', 0)
  if (algorithm !== undefined && algorithm !== 3) throw usageFailure('electionAlg can only be 3')
}

/** Only the superuser may use `reconfig` or allow it, so without one it is off already. */
function checkReconfig(settings: Settings, hasSuperuser: boolean): void {
  const key = 'reconfigEnabled'
  if (settings.text(key) === undefined || settings.flag(key) || !hasSuperuser) return
  throw settings.failure(key, 'the superuser may always change the members')
}

/** Refuses the lines that make a quorum anything other than a majority of the voters. */
function checkEqualVotes(properties: readonly Property[], prefix: string): void {
  const group = properties.find(({ key }) => key.startsWith('group.'))
  const unequal = properties.find(({ key, value }) =>
    key.startsWith('weight.') ? value !== '1' : key.startsWith('group.') && key !== group?.key,
  )
  if (unequal === undefined) return
  throw usageFailure(
    `${prefix}${quoted(unequal)}: there are no weights or groups; every voter has one vote, and a quorum is a majority of them`,
  )
}

function timesOf(
  settings: Settings,
  { hasTimeouts = false }: FlagFallbacks,
): Pick<ZooCfg, 'tickTime' | 'minSessionTimeout' | 'maxSessionTimeout'> {
  const least = sessionTimeout(settings, 'minSessionTimeout')
  const most = sessionTimeout(settings, 'maxSessionTimeout')
  // The default is that of ZooKeeper, because clients and tests rely on it.
  const tickTime = settings.integer('tickTime', 1) ?? 3000
  if (!hasTimeouts && (least ?? 2 * tickTime) > (most ?? 20 * tickTime)) {
    throw usageFailure('minSessionTimeout must not be larger than maxSessionTimeout')
  }
  return { tickTime, minSessionTimeout: least, maxSessionTimeout: most }
}

function electionTimeoutOf(settings: Settings): number | undefined {
  const key = 'vivarium.electionTimeout'
  const ms = settings.integer(key, ELECTION_TIMEOUT_MS_MIN)
  if (ms === undefined || ms <= ELECTION_TIMEOUT_MS_MAX) return ms
  throw settings.failure(key, `expected at most ${ELECTION_TIMEOUT_MS_MAX} (ms)`)
}

/** Returns a session timeout; `undefined` for −1, which means the default. */
function sessionTimeout(settings: Settings, name: string): number | undefined {
  return settings.text(name) === '-1' ? undefined : settings.integer(name, 1)
}

function portOf(settings: Settings, name: string): number | undefined {
  const text = settings.text(name)
  const port = parsePort(text, 0)
  if (port === undefined && text !== undefined) throw settings.failure(name, 'expected a port')
  return port
}

function listOf(text: string | undefined): string[] {
  return (text ?? '').split(',').flatMap((word) => word.trim() || [])
}

function frameWarnings(settings: Settings): string[] {
  const key = 'jute.maxbuffer'
  if ((settings.integer(key, 64) ?? 0) <= FRAME_BYTES_LIMIT) return []
  return [`${settings.quote(key)}: ${FRAME_BYTES_LIMIT} is used, the maximum`]
}

function serverWarnings({ id, others }: ServerLine): string[] {
  if (others.length === 0) return []
  return [`server.${id}: only its first address is used, not ${others.join('|')}`]
}
