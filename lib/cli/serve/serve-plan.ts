/**
 * Computes the configuration of `vivarium serve` from its flags, or from ZooKeeper's zoo.cfg
 * together with flags. The result, a `ServePlan`, has the options of `join` (which starts the
 * replica), of the gateway (the server for ZooKeeper's clients) and of the admin HTTP server, and
 * warnings for the user. This file reads configuration files, but opens no replica or socket.
 */
import { join as joinPaths } from 'node:path'
import { FRAME_BYTES_LIMIT } from '../../gateway/bounds.js'
import type { GatewayOptions } from '../../gateway/options.js'
import { isKnownWord } from '../../gateway/words.js'
import { ELECTION_TIMEOUT_MS_MAX, ELECTION_TIMEOUT_MS_MIN } from '../../core/base/time-budget.js'
import { encodeVoter, parseServer, validateVoter } from '../../core/protocol/voter-list.js'
import type { ListedServer } from '../../core/protocol/voter-list.js'
import type { JoinInternals } from '../../app/join/join.js'
import type { JoinOptions } from '../../app/join/join-options.js'
import type { AdminPlan } from './admin-server.js'
import { readLogins, readSecret, readText, readToken } from './config-files.js'
import { parseInteger } from '../command.js'
import { Failure, failureOf, usageFailure } from '../failure.js'
import { parseDuration } from '../times.js'
import { parsePort } from './server-line.js'
import type { ServerLine } from './server-line.js'
import { clientTls, memberTls, mergeTlsWithZooCfg } from './tls-flags.js'
import type { TlsFlags } from './tls-flags.js'
import { parseZooCfg } from './zoo-cfg.js'
import type { ZooCfg } from './zoo-cfg.js'
import { exists } from '../../shell/platform/presence.js'

export interface ServePlan {
  readonly join: JoinOptions
  readonly gateway: GatewayOptions
  /** The gateway at the second port, for clients that use TLS. */
  readonly secureGateway?: GatewayOptions | undefined
  readonly internals: JoinInternals
  readonly admin: AdminPlan | undefined
  /** Notes for the user, one sentence each. They are printed on standard error. */
  readonly notes: readonly string[]
}

/**
 * The interval between two searches for empty container znodes to delete, as in ZooKeeper. It is
 * long, because a client may leave its container empty for a moment.
 */
const CONTAINER_INTERVAL_MS = 60_000

const PEER = /^(\d{1,5})=(tcp:[^\s;]+|\S+)(?:;(\S+))?$/

/** The command-line flags, not yet validated. */
export interface ServeFlags extends TlsFlags {
  readonly dir?: string | undefined
  readonly size?: string | undefined
  readonly id?: string | undefined
  readonly listen?: string | undefined
  readonly peers?: string | undefined
  readonly 'client-port'?: string | undefined
  readonly 'client-address'?: string | undefined
  readonly 'max-client-connections'?: string | undefined
  readonly 'secret-file'?: string | undefined
  readonly 'accept-secret-file'?: string | undefined
  readonly 'admin-port'?: string | undefined
  readonly 'admin-address'?: string | undefined
  readonly 'admin-token-file'?: string | undefined
  readonly 'admin-write'?: boolean | undefined
  readonly 'election-timeout'?: string | undefined
  readonly 'session-timeout'?: string | undefined
  readonly 'four-letter-words'?: string | undefined
  readonly 'max-state-mib'?: string | undefined
  readonly 'super-digest'?: string | undefined
  readonly 'login-file'?: string | undefined
  readonly 'require-auth'?: string | undefined
  readonly 'read-only'?: boolean | undefined
  readonly insecure?: boolean | undefined
  readonly observer?: boolean | undefined
}

/** @throws Failure if an option is missing or invalid, or names a file that cannot be used. */
export function planFromFlags(flags: ServeFlags & { readonly dir: string }): ServePlan {
  const secrets = secretsOf(flags)
  const { servers, ...members } = membersFromFlags(flags)
  const saslUsers = readLogins(flags['login-file'], 'Server')
  const tls = clientTls(flags)
  const admin = adminOf(flags)
  return {
    join: {
      dir: flags.dir,
      ...members,
      ...secrets,
      tls: flags.peers === undefined ? undefined : memberTls(flags),
      insecure: flags.insecure,
      electionTimeout: electionTimeoutOf(flags),
      ...stateLimitOf(flags),
    },
    gateway: {
      port: 2181,
      saslUsers,
      ...gatewayFlags(flags),
      ...(tls === undefined ? {} : { tls }),
    },
    internals: {
      bounds: { containerIntervalMs: CONTAINER_INTERVAL_MS },
      servers,
    },
    admin,
    notes: [],
  }
}

/**
 * @param dataDir  The directory, if the file names none.
 * @throws Failure if the file cannot be read, a setting or option is invalid, or an option
 *   contradicts the file.
 */
export function planFromZooCfg(
  path: string,
  flags: ServeFlags,
  dataDir: string | undefined = flags.dir,
): ServePlan {
  const text = readText(path)
  try {
    const { port: clientPort, requiredAuth, maxSessionTimeout } = gatewayFlags(flags)
    const hasTimeouts = maxSessionTimeout !== undefined
    const fallbacks = { dataDir, clientPort, requiredAuth, hasTimeouts }
    const given = Object.entries(flags).flatMap(([name, value]) =>
      value === undefined ? [] : name,
    )
    const config = parseZooCfg(text, readText, { ...fallbacks, flags: new Set(given) })
    return planOf(config, flags)
  } catch (error) {
    const { exitCode, code, message } = failureOf(error)
    throw new Failure(exitCode, code, `${path}: ${message}`, error)
  }
}

function planOf(config: ZooCfg, flags: ServeFlags): ServePlan {
  checkExclusions(config, flags)
  const own = config.servers.length <= 1 ? config.servers[0] : ownServer(config, flags.id)
  const secrets = secretsOf(flags, config.secretFile)
  const { dataDir: dir } = config
  const { insecure } = flags
  const { servers, ...members } =
    own === undefined ? membersFromFlags(flags) : membersOf(own, config)
  checkPeerType(config, members.observer === true)
  const tls = mergeTlsWithZooCfg(flags, config.tls)
  const loginFile = flags['login-file'] ?? config.loginFile
  if (loginFile === undefined && config.loginLine !== undefined) {
    throw usageFailure(`${config.loginLine}: vivarium.loginFile must name the file of passwords`)
  }
  const saslUsers = readLogins(loginFile, config.loginSection)
  const admin = adminOf(flags)
  const { gateway, secureGateway } = withTls(
    { ...gatewayOf(config, own, flags), saslUsers, ...gatewayFlags(flags) },
    config,
    own,
    { tls: tls.clients, host: flags['client-address'] },
  )
  const membersTls = members.peers === undefined ? undefined : tls.members()
  const size = members.peers === undefined ? { size: members.size ?? 1 } : {}
  const isOnOneAddress = config.listensEverywhere && own?.role === 'observer'
  return {
    join: {
      dir,
      ...size,
      ...members,
      ...secrets,
      tls: membersTls,
      insecure,
      electionTimeout: electionTimeoutOf(flags) ?? config.electionTimeout,
      ...stateLimitOf(flags),
    },
    gateway,
    secureGateway,
    internals: {
      bounds: { containerIntervalMs: config.containerIntervalMs ?? CONTAINER_INTERVAL_MS },
      servers,
    },
    admin,
    notes: [
      ...config.warnings,
      ...notesOn(config, gateway),
      ...(isOnOneAddress ? ['quorumListenOnAllIPs: an observer listens where voters dial it'] : []),
    ],
  }
}

function secretsOf(
  flags: ServeFlags,
  secretFile?: string,
): Pick<ServePlan['join'], 'secret' | 'acceptSecret'> {
  const secret = readSecret(flags['secret-file'] ?? secretFile)
  const acceptSecret = readSecret(flags['accept-secret-file'])
  if (acceptSecret === undefined) return { secret }
  if (secret === undefined) throw usageFailure('--accept-secret-file needs --secret-file')
  return { secret, acceptSecret }
}

/**
 * Flags may supply the directory and the members only if zoo.cfg lacks them. A conflicting value is
 * probably a mistake.
 */
function checkExclusions({ dataDir, servers }: ZooCfg, flags: ServeFlags): void {
  if (flags.dir !== undefined && flags.dir !== dataDir)
    throw usageFailure(`--dir and dataDir=${dataDir} exclude each other`)
  const names = [
    'size',
    'listen',
    'peers',
    'observer',
    ...(servers.length > 1 ? [] : ['id' as const]),
  ] as const
  const name = names.find((each) => flags[each] !== undefined)
  if (name !== undefined && servers.length > 0)
    throw usageFailure(`--${name} and the lines server.N exclude each other`)
}

function checkPeerType({ peerType }: ZooCfg, isObserver: boolean): void {
  const role = isObserver ? 'observer' : 'participant'
  if (peerType === undefined || peerType.toLowerCase() === role) return
  throw usageFailure(
    `peerType=${peerType}, but this server's role is ${role}: a member observes if its server line has :observer`,
  )
}

/** Finds this member's `server.N` line, by the file `myid` in the data directory or by `--id`. */
function ownServer({ dataDir, servers }: ZooCfg, given: string | undefined): ServerLine {
  const path = joinPaths(dataDir, 'myid')
  const isGiven = given !== undefined && !exists(path)
  const text = isGiven ? given : readText(path).trim()
  if (text !== (given ?? text))
    throw usageFailure(`--id ${given} contradicts the id ${text} in ${path}`)
  const own = servers.find(({ id }) => String(id) === text)
  if (own === undefined)
    throw usageFailure(
      `${isGiven ? '--id' : path}: there is no server.${text} line in the configuration for this id`,
    )
  return own
}

type Members = Pick<JoinOptions, 'size' | 'id' | 'listen' | 'peers' | 'observer'> &
  Pick<JoinInternals, 'servers'>

function membersFromFlags({ size, id, listen, peers, observer }: ServeFlags): Members {
  const servers = peers === undefined ? undefined : peersOf(peers)
  return {
    ...(size === undefined ? {} : { size: parseInteger('--size', size) }),
    id: id === undefined ? undefined : parseInteger('--id', id),
    listen,
    peers: servers && Object.fromEntries(servers.map((each) => [each.id, each.address])),
    observer,
    servers,
  }
}

function membersOf(own: ServerLine, { servers, listensEverywhere }: ZooCfg): Members {
  if (servers.length === 1) return {}
  const voters = servers.filter(({ role }) => role === 'participant')
  const peers = Object.fromEntries(voters.map((server) => [server.id, addressOf(server)]))
  const observer = own.role === 'observer'
  // An observer listens only on its own address, because the voters dial that address.
  const isEverywhere = listensEverywhere && !observer
  const host = own.host.includes(':') ? '::' : '0.0.0.0'
  const listen = addressOf(isEverywhere ? { ...own, host } : own)
  return { id: own.id, listen, peers, observer, servers: servers.flatMap(listedOf) }
}

/**
 * Converts a `server.N` line to its entry in `/zookeeper/config`. The result is empty if the line
 * cannot be represented there.
 */
function listedOf(server: ServerLine): ListedServer[] {
  const { id, electionPort, clientPort = 0, clientAddress = '0.0.0.0', role } = server
  const client = clientPort === 0 ? undefined : `${bracketed(clientAddress)}:${clientPort}`
  const listed = {
    id,
    address: addressOf(server),
    electionPort,
    client,
    isObserver: role === 'observer',
  }
  const parsed = parseServer(encodeVoter(listed))
  return parsed === undefined ? [] : [parsed]
}

function addressOf({ host, quorumPort }: Pick<ServerLine, 'host' | 'quorumPort'>): string {
  return `tcp://${bracketed(host)}:${quorumPort}`
}

export function bracketed(host: string): string {
  return host.includes(':') ? `[${host}]` : host
}

function gatewayOf(config: ZooCfg, own: ServerLine | undefined, flags: ServeFlags): GatewayOptions {
  const { clientPort, fourLetterWords, frameBytesMax } = config
  if (clientPort !== undefined && own?.clientPort !== undefined && clientPort !== own.clientPort) {
    throw usageFailure(
      `clientPort is ${clientPort}, and server.${own.id} has ${own.clientPort} as its client port; the two must be equal`,
    )
  }
  const port = clientPort ?? own?.clientPort ?? config.tls.securePort ?? gatewayFlags(flags).port
  if (port === undefined) throw usageFailure('clientPort is not set, and neither is --client-port')
  return {
    port,
    host: config.clientPortAddress ?? own?.clientAddress,
    tickTime: config.tickTime,
    minSessionTimeout: config.minSessionTimeout,
    maxSessionTimeout: config.maxSessionTimeout,
    maxClientConnections: config.maxClientCnxns,
    whitelist: fourLetterWords.filter((word) => word === '*' || isKnownWord(word)),
    superDigest: config.superDigest,
    requiredAuth: config.requiredAuth,
    enforceQuota: config.enforceQuota,
    readOnly: config.readOnly,
    frameBytesMax:
      frameBytesMax === undefined ? undefined : Math.min(frameBytesMax, FRAME_BYTES_LIMIT),
  }
}

/**
 * Adds TLS for clients to the gateway's options. If both `clientPort` and
 * `secureClientPort` are set, the secure port gets a second gateway.
 */
function withTls(
  gateway: GatewayOptions,
  { clientPort, tls: keys }: ZooCfg,
  own: ServerLine | undefined,
  given: Pick<GatewayOptions, 'tls' | 'host'>,
): Pick<ServePlan, 'gateway' | 'secureGateway'> {
  const { securePort, secureAddress, isPortUnified } = keys
  const { tls, host = secureAddress } = given
  if (tls === undefined) return { gateway }
  if (securePort === undefined && !isPortUnified) return { gateway: { ...gateway, tls } }
  const isOnlyPort = (clientPort ?? own?.clientPort) === undefined
  if (isOnlyPort) return { gateway: { ...gateway, host, tls } }
  const common = { ...gateway, tls: isPortUnified ? { ...tls, allowPlain: true } : undefined }
  if (securePort === undefined) return { gateway: common }
  return { gateway: common, secureGateway: { ...gateway, port: securePort, host, tls } }
}

function notesOn(config: ZooCfg, { host, port, tls }: GatewayOptions): string[] {
  const notes: string[] = []
  const { fourLetterWords } = config
  if (host === undefined) {
    const key = tls === undefined ? 'clientPortAddress' : 'secureClientPortAddress'
    notes.push(`clients are served on 127.0.0.1:${port} only: no ${key} (0.0.0.0 is everywhere)`)
  }
  for (const word of fourLetterWords) {
    if (word !== '*' && !isKnownWord(word)) notes.push(`there is no four-letter word ${word}`)
  }
  return notes
}

/**
 * Returns the gateway options from the command line. They apply with and without a zoo.cfg.
 */
function gatewayFlags(flags: ServeFlags): GatewayOptions {
  const port = flags['client-port']
  const host = flags['client-address']
  const words = flags['four-letter-words']
  const superDigest = flags['super-digest']
  const auth = flags['require-auth']
  const most = flags['max-client-connections']
  return {
    ...(port === undefined ? {} : { port: portOf('--client-port', port) }),
    ...(host === undefined ? {} : { host }),
    ...(most === undefined
      ? {}
      : { maxClientConnections: parseInteger('--max-client-connections', most) }),
    ...(words === undefined ? {} : { whitelist: words.split(',').map((word) => word.trim()) }),
    ...(superDigest === undefined ? {} : { superDigest }),
    ...timeoutsOf(flags['session-timeout']),
    ...(auth === undefined ? {} : { requiredAuth: auth.split(',').map((scheme) => scheme.trim()) }),
    ...(flags.insecure === true ? { insecure: true } : {}),
    ...(flags['read-only'] === true ? { readOnly: true } : {}),
  }
}

function stateLimitOf({ 'max-state-mib': mib }: ServeFlags): Pick<JoinOptions, 'maxStateBytes'> {
  return mib === undefined ? {} : { maxStateBytes: parseInteger('--max-state-mib', mib) * 2 ** 20 }
}

function electionTimeoutOf({ 'election-timeout': text }: ServeFlags): number | undefined {
  if (text === undefined) return undefined
  const bounds = { maxMs: ELECTION_TIMEOUT_MS_MAX }
  return parseDuration('--election-timeout', text, ELECTION_TIMEOUT_MS_MIN, bounds)
}

function adminOf(flags: ServeFlags): ServePlan['admin'] {
  const { 'admin-port': port, 'admin-address': host = '127.0.0.1' } = flags
  if (port === undefined) {
    const names = ['admin-address', 'admin-token-file', 'admin-write'] as const
    const given = names.find((name) => flags[name] !== undefined)
    if (given !== undefined) throw usageFailure(`--${given} needs --admin-port`)
    return undefined
  }
  const tokenFile = flags['admin-token-file']
  const token = tokenFile === undefined ? undefined : readToken(tokenFile)
  const write = flags['admin-write']
  return { port: portOf('--admin-port', port), host, token, write }
}

/** Parses the session timeouts, `MAX` or `MIN-MAX`. */
function timeoutsOf(
  text: string | undefined,
): Pick<GatewayOptions, 'minSessionTimeout' | 'maxSessionTimeout'> {
  if (text === undefined) return {}
  const [, least, most = text] = /^([^-]+)-([^-]+)$/.exec(text) ?? []
  const parse = (part: string): number => parseDuration('--session-timeout', part, 0)
  const maxSessionTimeout = parse(most)
  return {
    minSessionTimeout: least === undefined ? Math.min(4000, maxSessionTimeout) : parse(least),
    maxSessionTimeout,
  }
}

/**
 * Parses `ID=ADDRESS,…`. After a TCP address, `;PORT` or `;HOST:PORT` says where that member serves
 * clients.
 */
function peersOf(text: string): ListedServer[] {
  return text.split(',').map((part) => {
    const [, id, address, client] = PEER.exec(part.trim()) ?? []
    const server = { id: Number(id), address: address ?? '', ...(client ? { client } : {}) }
    if (address !== undefined && (!client || validateVoter(server) === undefined)) return server
    throw usageFailure(`--peers ${part}: expected ID=ADDRESS, as in 1=tcp://10.0.0.1:2888`)
  })
}

export function portOf(name: string, text: string): number {
  const port = parsePort(text, 0)
  if (port === undefined) throw usageFailure(`${name} ${text}: expected a port`)
  return port
}
