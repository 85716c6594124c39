/**
 * Makes the options of `join` and of the gateway for `vivarium serve`. They come from the options of the command or
 * from ZooKeeper's configuration file. Notes for the user are added. This file reads configuration files, and opens no
 * replica or socket.
 */
import { existsSync, readFileSync, statSync } from 'node:fs'
import { join as joinPaths } from 'node:path'
import { reasonOf } from '../base/kind.js'
import { FRAME_BYTES_LIMIT } from '../gateway/bounds.js'
import type { GatewayOptions } from '../gateway/options.js'
import { isKnownWord } from '../gateway/words.js'
import type { JoinInternals } from '../session/join.js'
import type { JoinOptions } from '../session/join-options.js'
import type { AdminPlan } from './admin-server.js'
import { Failure, failureOf, usageFailure } from './failure.js'
import { parseLoginFile } from './login-file.js'
import { parsePort } from './server-line.js'
import type { ServerLine } from './server-line.js'
import { decodeTypedText } from './typed-text.js'
import { clientTls, memberTls } from './tls-flags.js'
import type { TlsFlags } from './tls-flags.js'
import { parseZooCfg } from './zoo-cfg.js'
import type { ZooCfg } from './zoo-cfg.js'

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
 * The interval between two searches for empty container znodes to delete, as in ZooKeeper. It is long, because a client
 * may leave its container empty for a moment.
 */
const CONTAINER_INTERVAL_MS = 60_000

/** The options of the command as they were given. */
export interface ServeFlags extends TlsFlags {
  readonly dir?: string | undefined
  readonly size?: string | undefined
  readonly id?: string | undefined
  readonly listen?: string | undefined
  readonly peers?: string | undefined
  readonly 'client-port'?: string | undefined
  readonly 'client-address'?: string | undefined
  readonly 'secret-file'?: string | undefined
  readonly 'admin-port'?: string | undefined
  readonly 'admin-address'?: string | undefined
  readonly 'admin-token-file'?: string | undefined
  readonly 'admin-write'?: boolean | undefined
  readonly 'session-timeout'?: string | undefined
  readonly 'four-letter-words'?: string | undefined
  readonly 'max-state-mib'?: string | undefined
  readonly 'super-digest'?: string | undefined
  readonly 'login-file'?: string | undefined
  readonly 'require-auth'?: string | undefined
  readonly 'enforce-quota'?: boolean | undefined
  readonly 'read-only'?: boolean | undefined
  readonly insecure?: boolean | undefined
  readonly observer?: boolean | undefined
}

/** @throws Failure if an option is missing or invalid, or names a file that cannot be used. */
export function planFromFlags(flags: ServeFlags): ServePlan {
  if (flags.dir === undefined) {
    throw usageFailure('serve needs --dir DIRECTORY, or the path of a zoo.cfg')
  }
  const { secret, notes } = readSecret(flags['secret-file'])
  const logins = readLogins(flags['login-file'], 'Server')
  const administration = adminOf(flags)
  return {
    join: {
      dir: flags.dir,
      size: flags.size === undefined ? undefined : integerOf('--size', flags.size),
      id: flags.id === undefined ? undefined : integerOf('--id', flags.id),
      listen: flags.listen,
      peers: flags.peers === undefined ? undefined : peersOf(flags.peers),
      secret,
      tls: flags.peers === undefined ? undefined : memberTls(flags),
      insecure: flags.insecure,
      observer: flags.observer,
      ...stateLimitOf(flags),
    },
    gateway: {
      port: 2181,
      enforceQuota: false,
      saslUsers: logins.users,
      ...gatewayFlags(flags),
    },
    internals: { bounds: { containerIntervalMs: CONTAINER_INTERVAL_MS } },
    admin: administration.admin,
    notes: [...notes, ...logins.notes, ...administration.notes],
  }
}

/** @throws Failure if the file cannot be read, a setting or option is invalid, or an option excludes a zoo.cfg. */
export function planFromZooCfg(path: string, flags: ServeFlags): ServePlan {
  for (const name of ['dir', 'size', 'id', 'listen', 'peers', 'observer'] as const) {
    if (flags[name] !== undefined) throw usageFailure(`--${name} and a zoo.cfg exclude each other`)
  }
  try {
    const config = parseZooCfg(readText(path), readText)
    return planOf(config, flags)
  } catch (error) {
    const { exitCode, code, message } = failureOf(error)
    throw new Failure(exitCode, code, `${path}: ${message}`, error)
  }
}

function planOf(config: ZooCfg, flags: ServeFlags): ServePlan {
  const voters = config.servers.filter(({ role }) => role === 'participant')
  const isAlone = config.servers.length <= 1
  const own = isAlone ? config.servers[0] : ownServer(config)
  const { secret, notes } = readSecret(flags['secret-file'] ?? config.secretFile)
  const { dataDir: dir } = config
  const { insecure } = flags
  const members =
    isAlone || own === undefined ? { size: 1 } : membersOf(own, voters, config.listensEverywhere)
  const loginFile = flags['login-file'] ?? config.loginFile
  if (loginFile === undefined && config.saslLine !== undefined) {
    throw usageFailure(`${config.saslLine}: vivarium.loginFile must name the file of passwords`)
  }
  const logins = readLogins(loginFile, config.loginSection)
  const administration = adminOf(flags)
  const { gateway, secureGateway } = withTls(
    { ...gatewayOf(config, own), saslUsers: logins.users, ...gatewayFlags(flags) },
    config,
    own,
    flags,
  )
  const membersTls = isAlone ? undefined : (memberTls(flags) ?? config.tls.members?.())
  const isOnOneAddress = config.listensEverywhere && own?.role === 'observer'
  return {
    join: { dir, ...members, secret, tls: membersTls, insecure, ...stateLimitOf(flags) },
    gateway,
    secureGateway,
    internals: {
      bounds: { containerIntervalMs: config.containerIntervalMs ?? CONTAINER_INTERVAL_MS },
    },
    admin: administration.admin,
    notes: [
      ...config.warnings,
      ...notes,
      ...logins.notes,
      ...administration.notes,
      ...notesOn(config, gateway),
      ...(isOnOneAddress ? ['quorumListenOnAllIPs: an observer listens where voters dial it'] : []),
    ],
  }
}

function ownServer({ dataDir, servers }: ZooCfg): ServerLine {
  const path = joinPaths(dataDir, 'myid')
  const text = readText(path).trim()
  const own = servers.find(({ id }) => String(id) === text)
  if (own === undefined)
    throw usageFailure(`${path}: there is no server.${text} line in the configuration for this id`)
  return own
}

function membersOf(
  own: ServerLine,
  voters: readonly ServerLine[],
  listensEverywhere: boolean,
): Pick<JoinOptions, 'id' | 'listen' | 'peers' | 'observer'> {
  const peers = Object.fromEntries(voters.map((server) => [server.id, addressOf(server)]))
  const observer = own.role === 'observer'
  // An observer listens only on its own address, because the voters dial that address.
  const isEverywhere = listensEverywhere && !observer
  const host = own.host.includes(':') ? '::' : '0.0.0.0'
  return { id: own.id, listen: addressOf(isEverywhere ? { ...own, host } : own), peers, observer }
}

function addressOf({ host, quorumPort }: Pick<ServerLine, 'host' | 'quorumPort'>): string {
  return `tcp://${bracketed(host)}:${quorumPort}`
}

export function bracketed(host: string): string {
  return host.includes(':') ? `[${host}]` : host
}

function gatewayOf(config: ZooCfg, own: ServerLine | undefined): GatewayOptions {
  const { clientPort, fourLetterWords, frameBytesMax } = config
  if (clientPort !== undefined && own?.clientPort !== undefined && clientPort !== own.clientPort) {
    throw usageFailure(
      `clientPort is ${clientPort}, and server.${own.id} has ${own.clientPort} as its client port; the two must be equal`,
    )
  }
  const port = clientPort ?? own?.clientPort ?? config.tls.securePort
  if (port === undefined) throw usageFailure('clientPort is not set')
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
 * Adds TLS for clients to the gateway's options, from the command line or from zoo.cfg. If both `clientPort` and
 * `secureClientPort` are set, the secure port gets a second gateway.
 *
 * @throws Failure if the TLS settings are incomplete or invalid.
 */
function withTls(
  gateway: GatewayOptions,
  { clientPort, tls: keys }: ZooCfg,
  own: ServerLine | undefined,
  flags: ServeFlags,
): Pick<ServePlan, 'gateway' | 'secureGateway'> {
  const { securePort, secureAddress, isPortUnified } = keys
  if (securePort === undefined && !isPortUnified) return { gateway }
  const tls = clientTls(flags) ?? keys.clients()
  const host = flags['client-address'] ?? secureAddress
  const isOnlyPort = (clientPort ?? own?.clientPort) === undefined
  if (isOnlyPort) return { gateway: { ...gateway, host, tls } }
  const common = { ...gateway, tls: isPortUnified ? { ...tls, allowPlain: true } : undefined }
  if (securePort === undefined) return { gateway: common }
  return { gateway: common, secureGateway: { ...gateway, port: securePort, host, tls } }
}

function notesOn(config: ZooCfg, { host, port, tls }: GatewayOptions): string[] {
  const notes: string[] = []
  const { dataDir, fourLetterWords } = config
  if (host === undefined) {
    const key = tls === undefined ? 'clientPortAddress' : 'secureClientPortAddress'
    notes.push(`clients are served on 127.0.0.1:${port} only: no ${key} (0.0.0.0 is everywhere)`)
  }
  if (existsSync(joinPaths(dataDir, 'version-2'))) {
    notes.push(`${joinPaths(dataDir, 'version-2')} holds ZooKeeper's own data, which is not read`)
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
  const tls = clientTls(flags)
  return {
    ...(port === undefined ? {} : { port: portOf('--client-port', port) }),
    ...(host === undefined ? {} : { host }),
    ...(tls === undefined ? {} : { tls }),
    ...(words === undefined ? {} : { whitelist: words.split(',').map((word) => word.trim()) }),
    ...(superDigest === undefined ? {} : { superDigest }),
    ...timeoutsOf(flags['session-timeout']),
    ...(auth === undefined ? {} : { requiredAuth: auth.split(',').map((scheme) => scheme.trim()) }),
    ...(flags['enforce-quota'] === true ? { enforceQuota: true } : {}),
    ...(flags['read-only'] === true ? { readOnly: true } : {}),
  }
}

function stateLimitOf({ 'max-state-mib': mib }: ServeFlags): { maxStateBytes?: number } {
  return mib === undefined ? {} : { maxStateBytes: integerOf('--max-state-mib', mib) * 2 ** 20 }
}

function adminOf(flags: ServeFlags): Pick<ServePlan, 'admin' | 'notes'> {
  const { 'admin-port': port, 'admin-address': host = '127.0.0.1' } = flags
  if (port === undefined) {
    const names = ['admin-address', 'admin-token-file', 'admin-write'] as const
    const given = names.find((name) => flags[name] !== undefined)
    if (given !== undefined) throw usageFailure(`--${given} needs --admin-port`)
    return { admin: undefined, notes: [] }
  }
  const tokenFile = flags['admin-token-file']
  const token = tokenFile === undefined ? undefined : readToken(tokenFile)
  const write = flags['admin-write']
  return {
    admin: { port: portOf('--admin-port', port), host, token, write },
    notes: tokenFile === undefined ? [] : notesOnAccess(tokenFile),
  }
}

/** Reads the token from a file, without the blanks and line breaks around it. */
function readToken(path: string): string {
  const token = decodeTypedText(readBytes(path))?.trim()
  if (token === '') throw usageFailure(`the token in ${path} is empty`)
  if (token !== undefined && /^[\x20-\x7e]+$/.test(token)) return token
  throw usageFailure(`the token in ${path} must be one line of ASCII characters`)
}

/** Parses the session timeouts, `MAX` or `MIN-MAX` in ms. */
function timeoutsOf(
  text: string | undefined,
): Pick<GatewayOptions, 'minSessionTimeout' | 'maxSessionTimeout'> {
  if (text === undefined) return {}
  const match = /^(?:(\d{1,9})-)?(\d{1,9})$/.exec(text)
  if (match === null)
    throw usageFailure(`--session-timeout ${text}: expected MIN-MAX or MAX, in ms`)
  const [, least, most] = match
  const maxSessionTimeout = Number(most)
  return {
    minSessionTimeout: least === undefined ? Math.min(4000, maxSessionTimeout) : Number(least),
    maxSessionTimeout,
  }
}

function peersOf(text: string): Record<number, string> {
  const peers: Record<number, string> = {}
  for (const part of text.split(',')) {
    const match = /^\s*(\d{1,5})=(\S+)\s*$/.exec(part)
    if (match === null) {
      throw usageFailure(`--peers ${part}: expected ID=ADDRESS, as in 1=tcp://10.0.0.1:2888`)
    }
    peers[Number(match[1])] = match[2] ?? ''
  }
  return peers
}

export function portOf(name: string, text: string): number {
  const port = parsePort(text, 0)
  if (port === undefined) throw usageFailure(`${name} ${text}: expected a port`)
  return port
}

export function integerOf(name: string, text: string): number {
  if (/^\d{1,9}$/.test(text)) return Number(text)
  throw usageFailure(`${name} ${text}: expected a number`)
}

/** Reads the secret from a file. The last line break is not part of it, because editors add one. */
function readSecret(path: string | undefined): {
  readonly secret: string | undefined
  readonly notes: readonly string[]
} {
  if (path === undefined) return { secret: undefined, notes: [] }
  const secret = readText(path).replace(/\r?\n$/, '')
  if (secret === '') throw usageFailure(`the secret in ${path} is empty`)
  return { secret, notes: notesOnAccess(path) }
}

/** Reads the passwords for logins with SASL. */
function readLogins(
  path: string | undefined,
  section: string,
): {
  readonly users: Readonly<Record<string, string>> | undefined
  readonly notes: readonly string[]
} {
  if (path === undefined) return { users: undefined, notes: [] }
  const text = readText(path)
  try {
    return { users: parseLoginFile(text, section), notes: notesOnAccess(path) }
  } catch (error) {
    throw usageFailure(`${path}: ${failureOf(error).message}`)
  }
}

function notesOnAccess(path: string): string[] {
  const isOpen = process.platform !== 'win32' && (statSync(path).mode & 0o077) !== 0
  return isOpen ? [`${path} can be read by other users`] : []
}

function readText(path: string): string {
  return readBytes(path).toString('utf8')
}

function readBytes(path: string): Buffer {
  try {
    return readFileSync(path)
  } catch (error) {
    const reason = reasonOf(error)
    throw usageFailure(`${path} cannot be read: ${reason}`)
  }
}
