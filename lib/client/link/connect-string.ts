/** ZooKeeper's connect string: `host:port,host:port/chroot`. */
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
const HOST = /^[\p{L}\p{M}\p{N}_.:%-]{1,255}$/u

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
  const { hosts, chroot } = splitChroot(text.trim())
  const fault = chroot === '' ? undefined : validatePath(chroot)
  if (fault !== undefined) throw wrong(`its chroot is ${describe(chroot)}, but ${fault}`)
  if (/:\d+\s*,|,[^/]*:\d+(\/|$)/.test(chroot))
    throw wrong(`the chroot must come once, after the last server, ${example}`)
  const parts = hosts.split(',').filter((part) => part.trim() !== '')
  if (parts.length === 0) throw wrong('it has no server')
  const servers = parts.map((part) => {
    const server = parseServer(part)
    if (server !== undefined && HOST.test(server.host)) return server
    const forms = `HOST, HOST:PORT or [IPV6]:PORT with a port from 1 to ${PORT_MAX}`
    throw wrong(`expected ${forms}, and commas between servers, not ${describe(part.trim())}`)
  })
  return { servers, chroot }
}

export function splitChroot(text: string): { readonly hosts: string; readonly chroot: string } {
  const slash = text.indexOf('/')
  if (slash === -1) return { hosts: text, chroot: '' }
  return { hosts: text.slice(0, slash), chroot: text.slice(slash).replace(/\/$/, '') }
}

/** @returns `undefined` unless the text is `host`, `host:port` or `[address]:port`. */
export function parseServer(text: string): Server | undefined {
  const [, address, name, digits] = SERVER.exec(text.trim()) ?? []
  const host = address ?? name?.trim()
  const port = digits === undefined ? PORT_DEFAULT : Number(digits)
  if (host === undefined || port < 1 || port > PORT_MAX) return undefined
  return { host, port, name: `${address === undefined ? host : `[${host}]`}:${port}` }
}
