/**
 * Reads ZooKeeper's connect string, `host:port,host:port/chroot`, for `connect` and for the command
 * `vivarium`.
 */
import { badArguments, describe } from '../../app/api/arguments.js'
import { validatePath } from '../../core/protocol/path.js'

export interface Server {
  /** A name or an address. An IPv6 address has no brackets here. */
  readonly host: string
  readonly port: number
  /** `host:port`, for messages. */
  readonly name: string
}

export interface ConnectString {
  readonly servers: readonly Server[]
  /** The prefix for all paths that the user gives; '' for none. */
  readonly chroot: string
}

const PORT_DEFAULT = 2181
const PORT_MAX = 65_535
const SERVER = /^(?:\[([\da-f:.]+(?:%[\w.-]*)?)\]|([^[\]:]+))(?::\s*(\d+))?$/i
/**
 * Node's resolver drops the three invisible characters, and reads the three wide full stops as
 * dots.
 */
const HOST = /^[\p{L}\p{M}\p{N}_.:%\u00ad\u200b\u2060\u3002\uff0e\uff61-]{1,255}$/u
/**
 * Detects a server after the chroot. A chroot may contain a comma, so the text after a comma counts
 * as a server only if it has a port or repeats the chroot.
 */
const SERVER_IN_CHROOT = /,[^/]*:\d+\s*(?:[/,]|$)|^(\/[^,]*?)\/?\s*,[^/]+\1\/?\s*(?:,|$)/

/**
 * Accepts spaces around each part, a comma after the last server, and a slash after the chroot.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) that names the wrong part.
 */
export function parseConnectString(text: unknown): ConnectString {
  const example = "such as 'a:2181,b:2181/app'"
  if (typeof text !== 'string' || text.trim() === '')
    throw badArguments(`the connect string must be a text ${example}, not ${describe(text)}`)
  const wrong = (fault: string): Error =>
    badArguments(`the connect string ${describe(text)} is invalid: ${fault}`)
  if (text.includes('://')) throw wrong(`expected no scheme, but servers ${example}`)
  const [hosts = ''] = text.split('/', 1)
  const chroot = text.slice(hosts.length).trimEnd().replace(/\/$/, '')
  if (chroot === '/') throw wrong('its chroot is "//", but a path must not have an empty component')
  const fault = chroot === '' ? undefined : validatePath(chroot)
  if (fault !== undefined) throw wrong(`its chroot is ${describe(chroot)}, but ${fault}`)
  if (SERVER_IN_CHROOT.test(chroot))
    throw wrong(`the chroot must come once, after the last server, ${example}`)
  const parts = hosts.split(',').filter((part) => part.trim() !== '')
  if (parts.length === 0) throw wrong('it has no server')
  const servers = parts.map((part) => {
    const server = parseServer(part)
    if (server !== undefined) return server
    const forms = `HOST, HOST:PORT or [IPV6]:PORT with a port from 1 to ${PORT_MAX}`
    throw wrong(`expected ${forms}, and commas between servers, not ${describe(part.trim())}`)
  })
  return { servers, chroot }
}

/** @returns `undefined` unless the text is `host`, `host:port` or `[address]:port`. */
function parseServer(text: string): Server | undefined {
  const [, address, name, digits] = SERVER.exec(text.trim()) ?? []
  const host = address ?? name?.trim()
  const port = digits === undefined ? PORT_DEFAULT : Number(digits)
  if (host === undefined || !HOST.test(host) || port < 1 || port > PORT_MAX) return undefined
  return { host, port, name: `${address === undefined ? host : `[${host}]`}:${port}` }
}
