/**
 * Checks the options of `join` that make the process an *instance*: a member that finds its
 * ensemble through the option `discover`, and has no fixed id or list of peers.
 */
import { isIP } from 'node:net'
import { VOTERS_MAX } from '../../core/protocol/voter-list.js'
import type { InstanceEnsemble } from '../../shell/directory/slots.js'
import { badArguments, checkInteger, describe } from '../api/arguments.js'
import { bindContext } from '../api/caller-context.js'

/**
 * The value of the option `discover`, which tells an instance where to find the other instances
 * (service discovery).
 *
 * - A string `host:port` stands for all addresses of that DNS name. Commas or blanks separate
 *   several addresses.
 * - An array lists such addresses.
 * - A function returns such an array, which may be empty. A call that takes longer than 10 s counts
 *   as failed.
 */
export type Discover =
  | string
  | readonly string[]
  | (() => readonly string[] | Promise<readonly string[]>)

export interface HostPort {
  readonly host: string
  readonly port: number
}

/**
 * The checked options of an instance. Its own address may still be unknown; own-address.ts finds
 * it.
 */
export interface CheckedDiscover extends Omit<InstanceEnsemble, 'listen' | 'address' | 'kind'> {
  readonly kind: 'discover'
  /** True if `service` comes from the option `name`, and not from the host name in `discover`. */
  readonly isNamed: boolean
  readonly source: readonly HostPort[] | (() => unknown)
  /** An empty host means all addresses of the machine. */
  readonly listen: HostPort
  readonly advertise: HostPort | undefined
}

export const DISCOVER_OPTIONS = ['advertise', 'name', 'zone', 'founders'] as const

type Given = Readonly<
  Partial<
    Record<
      | (typeof DISCOVER_OPTIONS)[number]
      | 'discover'
      | 'listen'
      | 'size'
      | 'id'
      | 'peers'
      | 'observer',
      unknown
    >
  >
>

const SIZE_DEFAULT = 3
const NAME_UNITS_MAX = 253
const ZONE_UNITS_MAX = 100
const HOST_PORT = /^(?:tcp:\/\/)?(?:\[([\da-f:.]+)\]|([\w.-]+))(?::(\d{1,5}))?$/
/**
 * The usual spellings of a wildcard. `isWildcardHost` also knows others, such as `::0`, but
 * refusing those would stop programs that start with a released version.
 */
const REFUSED_HOSTS: ReadonlySet<string> = new Set(['0.0.0.0', '::'])

/** @throws TypeError (`BAD_ARGUMENTS`) if an option is invalid. The message names the option. */
export function checkDiscover(given: Given): CheckedDiscover {
  for (const name of ['id', 'peers', 'observer'] as const) {
    if (given[name] !== undefined && given[name] !== false)
      throw badArguments(
        `option '${name}' does not go with 'discover': instances choose their ids and voters`,
      )
  }
  const source =
    typeof given.discover === 'function'
      ? bindContext(given.discover as () => unknown)
      : parseAddresses(given.discover)
  const addresses = typeof source === 'function' ? [] : source
  const [port, ...otherPorts] = new Set(addresses.map((address) => address.port))
  const [host = '', ...otherHosts] = new Set(addresses.map((address) => address.host))
  const commonHost = otherHosts.length === 0 && host !== '' && isIP(host) === 0 ? host : undefined
  const size = checkInteger('size', given.size ?? SIZE_DEFAULT, VOTERS_MAX - 1)
  return {
    kind: 'discover',
    source,
    ...ownAddressesOf(given, otherPorts.length === 0 ? port : undefined),
    service: textOf('name', given.name ?? commonHost?.replace(/\.$/, '') ?? '', NAME_UNITS_MAX),
    isNamed: given.name !== undefined,
    zone: textOf('zone', given.zone ?? '', ZONE_UNITS_MAX),
    size,
    founders: given.founders === 0 ? 0 : checkInteger('founders', given.founders ?? size, size),
    commonHost,
  }
}

function ownAddressesOf(
  given: Given,
  common: number | undefined,
): Pick<CheckedDiscover, 'listen' | 'advertise'> {
  const portIn = (value: unknown): number | undefined => partsOf(value)?.port
  const port = portIn(given.listen) ?? portIn(given.advertise) ?? common
  const listen =
    given.listen === undefined ? { host: '', port } : parseAddress('listen', given.listen, port)
  const advertise =
    given.advertise === undefined ? undefined : reachable('advertise', given.advertise, port)
  if (listen.port === undefined)
    throw badArguments(
      "option 'listen' must name the port of this instance, because 'discover' has no single port",
    )
  return { listen: { host: listen.host, port: listen.port }, advertise }
}

/** Reads a list of addresses, or a text in which commas or blanks separate them. */
export function parseAddresses(value: unknown, mayBeEmpty: boolean = false): HostPort[] {
  const items: unknown = typeof value === 'string' ? value.split(/[\s,]+/).filter(Boolean) : value
  if (Array.isArray(items) && (mayBeEmpty || items.length > 0))
    return items.map((item) => reachable('discover', item, undefined))
  throw badArguments(
    `option 'discover' must be 'host:port', a list of such addresses, or a function that returns a list, not ${describe(value)}`,
  )
}

export function tcpUrlOf({ host, port }: HostPort): string {
  return `tcp://${host.includes(':') ? `[${host}]` : host}:${port}`
}

function reachable(name: string, value: unknown, port: number | undefined): HostPort {
  const address = parseAddress(name, value, port)
  if (!REFUSED_HOSTS.has(address.host)) return address
  throw badArguments(
    `option '${name}' must have an address that other instances can reach, not ${describe(value)}`,
  )
}

function parseAddress(name: string, value: unknown, fallback: number | undefined): HostPort {
  const { host = '', port = fallback } = partsOf(value) ?? {}
  const isHost =
    isIP(host) !== 0 || (/^[^:]*[a-z][^:]*$/.test(host) && host.length <= NAME_UNITS_MAX)
  if (isHost && port !== undefined && port >= 1 && port <= 65_535) return { host, port }
  throw badArguments(
    `option '${name}' must have an address such as 'shop.internal:2888', not ${describe(value)}`,
  )
}

function partsOf(value: unknown): { host: string; port: number | undefined } | undefined {
  if (typeof value !== 'string') return undefined
  const text = value.trim().toLowerCase()
  // Platforms such as Kubernetes provide an instance's IPv6 address without brackets.
  if (isIP(text) === 6) return { host: text, port: undefined }
  const [, bracketed, plain, digits] = HOST_PORT.exec(text) ?? []
  const host = bracketed ?? plain
  return host === undefined
    ? undefined
    : { host, port: digits === undefined ? undefined : Number(digits) }
}

function textOf(name: string, value: unknown, unitsMax: number): string {
  if (typeof value === 'string' && value.length <= unitsMax && !/\p{Cc}/u.test(value.trim()))
    return value.trim().toLowerCase()
  throw badArguments(
    `option '${name}' must be a text of at most ${unitsMax} characters, not ${describe(value)}`,
  )
}
