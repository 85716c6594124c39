/**
 * The list of voters as text, in the format of ZooKeeper's dynamic configuration.
 * `/zookeeper/config` contains it.
 *
 *     server.1=10.0.0.1:2888:3888:participant;10.0.0.1:2181
 *     server.9=10.0.0.9:2888:3888:observer
 *     version=100000003
 *
 * ZooKeeper's members elect their leader on the second port. Here it is not used, and neither are
 * the lines of observers: both are kept for ZooKeeper's clients. A Unix socket is written
 * `server.1=unix:/path:participant`.
 */
import { IDENTITY_UNITS_MAX, SOCKET_PATH_BYTES_MAX } from '../base/limits.js'
import { isWildcardHost } from './wildcard.js'
import type { Zxid } from './zxid.js'

/** The znode that contains the list of voters. It is empty until the voters first change. */
export const CONFIG_PATH = '/zookeeper/config'

/** The data version of that znode after a change of the voters, as in ZooKeeper. */
export const CONFIG_VERSION = -1

/** The greatest number of voters; more than any sensible ensemble has. */
export const VOTERS_MAX = 64

export interface ListedVoter {
  readonly id: number
  /**
   * `tcp://host:port` or `unix:/path`; '' for a slot of a shared directory, or if the leader did
   * not know it.
   */
  readonly address: string
  /** Where this voter serves ZooKeeper clients: `port` or `host:port`. */
  readonly client?: string | undefined
}

/** One line of the list. */
export interface ListedServer extends ListedVoter {
  /** The second port, if one was given. */
  readonly electionPort?: number | undefined
  /** An observer's address is always one of TCP. The line of a Unix socket has no role. */
  readonly isObserver?: boolean | undefined
}

interface Config {
  readonly data: Uint8Array | undefined
  readonly stat: { readonly version: number }
}

/** ZooKeeper's usual ports are 2888 and 3888. */
const PORT_DISTANCE = 1000
const PORT_MAX = 65_535
/** Configured ids are below this. */
const ID_END = 0x1_0000
const INSTANCE_ID_END = 2 ** 32
const SERVER = /^server\.(\d{1,10})=(.*)$/
const UNIX = /^(unix:\/.*?)(?::participant)?$/i
const LOOPBACK = /^(127\.0\.0\.1|\[::1\])$/
const LOCALHOST = 'localhost'
const TCP = /^((?:\[[\da-f:.]+\]|[^\s:[\]/?#@]+):(\d{1,5})):(\d{1,5})(?::(participant|observer))?$/i
const CLIENT = /^(?:(?:\[[\da-f:.]+\]|[^\s:[\]/?#@;,]+):)?(\d{1,5})$/i

/** @param version  zxid of the txn that makes `servers` the current list. */
export function encodeVoterList(servers: readonly ListedServer[], version: Zxid): Uint8Array {
  const lines = [
    ...servers.map(withElectionPort).map(encodeVoter),
    `version=${version.toString(16)}`,
  ]
  return new TextEncoder().encode(lines.join('\n'))
}

/** ZooKeeper's Java library refuses a whole list if both ports of one server are equal. */
function withElectionPort(server: ListedServer): ListedServer {
  if (server.electionPort !== undefined || !server.address.startsWith('tcp://')) return server
  const port = portOf(server.address)
  const step = port + PORT_DISTANCE > PORT_MAX ? -PORT_DISTANCE : PORT_DISTANCE
  return { ...server, electionPort: port + step }
}

/** The voters of a list, ascending by id. Other lines are ignored. */
export function decodeVoterList(data: Uint8Array | undefined): ListedVoter[] {
  return decodeServers(data).flatMap((server) => voterOf(server) ?? [])
}

function decodeServers(data: Uint8Array | undefined): ListedServer[] {
  const text = data === undefined ? '' : new TextDecoder().decode(data)
  const servers = text.split('\n').flatMap((line) => serverIn(line, INSTANCE_ID_END) ?? [])
  return servers.sort((a, b) => a.id - b.id)
}

/** Returns the voters in `/zookeeper/config`; none if a client wrote its data with `setData`. */
export function votersIn(config: Config | undefined): ListedVoter[] {
  return serversIn(config).flatMap((server) => voterOf(server) ?? [])
}

/** Like {@link votersIn}, with the observers and the second ports. */
export function serversIn(config: Config | undefined): ListedServer[] {
  return config?.stat.version === CONFIG_VERSION ? decodeServers(config.data) : []
}

export function isListedObserver(id: number, config: Config | undefined): boolean {
  return serversIn(config).some((server) => server.id === id && server.isObserver === true)
}

function voterOf({ id, address, client, isObserver }: ListedServer): ListedVoter | undefined {
  if (isObserver === true) return undefined
  return client === undefined ? { id, address } : { id, address, client }
}

/**
 * False if two addresses certainly name different endpoints. A host name may be an alias of an IP
 * address, and a wildcard may stand for any host.
 */
export function mayBeSame(one: string, other: string): boolean {
  const isOpen = (host: string): boolean => !isNumeric(host) || isWildcardHost(host)
  return compare(one, other, (a, b) => a === b || isOpen(a) || isOpen(b))
}

/**
 * True if `given` is a spelling of the address that a member advertises (`told`). Host names may
 * differ in their letter case, and one may lack the domain. A member that advertises a wildcard
 * address does not know its host.
 */
export function isSpellingOf(told: string, given: string): boolean {
  return compare(told, given, (a, b) => {
    if (a === b || isWildcardHost(a) || (LOOPBACK.test(a) && b === LOCALHOST)) return true
    if (a === LOCALHOST && LOOPBACK.test(b)) return true
    return !isNumeric(a) && !isNumeric(b) && (a.startsWith(`${b}.`) || b.startsWith(`${a}.`))
  })
}

/**
 * True if one address has a host name, and the other an IP address with the same port. Only a DNS
 * lookup could tell if they match.
 */
export function isNameAndNumber(one: string, other: string): boolean {
  return compare(one, other, (a, b) => isNumeric(a) !== isNumeric(b))
}

function compare(
  one: string,
  other: string,
  areHostsSame: (a: string, b: string) => boolean,
): boolean {
  const [a, b] = [one, other].map((address) => /^tcp:\/\/(.*):(\d+)$/.exec(address.toLowerCase()))
  if (!a || !b) return one === other
  return a[2] === b[2] && areHostsSame(a[1] ?? '', b[1] ?? '')
}

function isNumeric(host: string): boolean {
  return /^[\d.]+$|:/.test(host)
}

/** `undefined` if the line does not describe a voter. */
export function parseVoter(line: string): ListedVoter | undefined {
  const server = parseServer(line)
  return server && voterOf(server)
}

/** `undefined` if the line describes neither a voter nor an observer. */
export function parseServer(line: string): ListedServer | undefined {
  return serverIn(line, ID_END)
}

function serverIn(line: string, idEnd: number): ListedServer | undefined {
  const [, digits, value = ''] = SERVER.exec(line.trim()) ?? []
  const id = Number(digits)
  if (!(id > 0 && id < idEnd)) return undefined
  const [server = '', client, ...rest] = value.split(';').map((part) => part.trim())
  const endpoint = server === ':participant' ? { address: '' } : endpointOf(server)
  if (endpoint === undefined || rest.length > 0) return undefined
  if (client === undefined) return { id, ...endpoint }
  return isPort(CLIENT.exec(client)?.[1], 0) ? { id, ...endpoint, client } : undefined
}

/** Returns why the voter cannot be put into the list; `undefined` if it can. */
export function validateVoter(voter: ListedServer): string | undefined {
  const { address, client } = voter
  if (Math.max(address.length, client?.length ?? 0) > IDENTITY_UNITS_MAX)
    return `an address has more than ${IDENTITY_UNITS_MAX} characters`
  const path = address.startsWith('unix:') ? address.slice('unix:'.length) : ''
  if (new TextEncoder().encode(path).length > SOCKET_PATH_BYTES_MAX)
    return `the path of its socket has more than ${SOCKET_PATH_BYTES_MAX} bytes`
  const parsed = parseServer(encodeVoter(voter))
  if (parsed?.address === address && parsed.client === client) return undefined
  return `expected valid hosts and ports up to 65535, not '${address}'${client === undefined ? '' : ` and '${client}'`}`
}

/** Explains why a leader refuses to add a voter with BAD_ARGUMENTS. */
export function addressRefusalOf({ id, address }: ListedVoter): string {
  return `member ${id} runs at another address than ${address}, or there are ${VOTERS_MAX} voters already. To move a member, end it or start it at the new address first`
}

/**
 * One line of the list. Without `electionPort` both ports are equal, which means that the second
 * one is unknown.
 */
export function encodeVoter(server: ListedServer): string {
  const { id, address, client, electionPort = portOf(address), isObserver = false } = server
  const endpoint = address.startsWith('tcp://')
    ? `${address.slice('tcp://'.length)}:${electionPort}`
    : address
  const role = isObserver ? 'observer' : 'participant'
  return `server.${id}=${endpoint}:${role}${client === undefined ? '' : `;${client}`}`
}

function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(':') + 1))
}

function endpointOf(server: string): Omit<ListedServer, 'id' | 'client'> | undefined {
  const unix = UNIX.exec(server)?.[1]
  if (unix !== undefined) return /:observer$/i.test(server) ? undefined : { address: unix }
  const [, endpoint, first, second, role = ''] = TCP.exec(server) ?? []
  if (!isPort(first, 1) || !isPort(second, 1)) return undefined
  return {
    address: `tcp://${endpoint}`,
    ...(Number(first) === Number(second) ? {} : { electionPort: Number(second) }),
    ...(role.toLowerCase() === 'observer' ? { isObserver: true } : {}),
  }
}

function isPort(digits: string | undefined, least: number): boolean {
  const port = Number(digits)
  return port >= least && port <= PORT_MAX
}
