/** Parses the addresses of members: `unix:/path` and `tcp://host:port`. */
import { isIP } from 'node:net'
import { resolve } from 'node:path'
import { SOCKET_PATH_BYTES_MAX } from '../../core/base/limits.js'
import { HAS_UNIX_SOCKETS } from '../platform/system.js'
import { TransportError } from './transport-error.js'

export type Address =
  | { readonly kind: 'unix'; readonly path: string }
  | { readonly kind: 'tcp'; readonly host: string; readonly port: number }

/**
 * @throws TransportError `BAD_ADDRESS` if the text is not a valid `unix:/path` or
 *   `tcp://host:port`.
 * @throws TransportError `PATH_TOO_LONG` if the absolute socket path exceeds
 *   `SOCKET_PATH_BYTES_MAX`.
 */
export function parseAddress(text: string): Address {
  if (text.startsWith('unix:')) return parseUnix(text)
  if (text.startsWith('tcp://')) return parseTcp(text)
  throw bad(text, "it must start with 'unix:' or 'tcp://'")
}

/** @returns `undefined` if the text is not an address. The list of voters may contain any text. */
export function addressIn(text: string): Address | undefined {
  try {
    return parseAddress(text)
  } catch (error) {
    if (error instanceof TransportError) return undefined
    throw error
  }
}

/** Returns the text of an address in the form that `parseAddress` reads. */
export function formatAddress(address: Address): string {
  if (address.kind === 'unix') return `unix:${address.path}`
  const { host, port } = address
  return `tcp://${host.includes(':') ? `[${host}]` : host}:${port}`
}

/**
 * True if only this machine can reach the host. For any name other than `localhost` it is false.
 */
export function isLoopback(host: string): boolean {
  if (host === 'localhost' || host === '::1') return true
  return isIP(host) === 4 && host.startsWith('127.')
}

/** @throws TransportError `PATH_TOO_LONG` if the path exceeds `SOCKET_PATH_BYTES_MAX`. */
export function checkSocketPath(path: string): void {
  const bytes = Buffer.byteLength(path)
  if (!HAS_UNIX_SOCKETS || bytes <= SOCKET_PATH_BYTES_MAX) return
  throw new TransportError(
    'PATH_TOO_LONG',
    `the path of a Unix socket has ${bytes} bytes; the limit is ${SOCKET_PATH_BYTES_MAX}: ${path}`,
  )
}

function parseUnix(text: string): Address {
  const path = text.slice('unix:'.length)
  if (path === '' || path.includes('\0')) throw bad(text, 'it has no path')
  // The path is made absolute, so that it means the same file after a change of the working
  // directory.
  const absolute = resolve(path)
  checkSocketPath(absolute)
  return { kind: 'unix', path: absolute }
}

function parseTcp(text: string): Address {
  const match = /^tcp:\/\/(?:\[([0-9a-fA-F:.]+)\]|([^\s[\]:/?#@]+)):(\d{1,5})$/.exec(text)
  if (match === null) throw bad(text, "expected 'tcp://host:port'")
  const [, bracketed, plain, digits] = match
  const host = bracketed ?? plain ?? ''
  if (bracketed !== undefined && isIP(bracketed) !== 6)
    throw bad(text, 'only IPv6 addresses may have brackets')
  // With these two host names, node-ipc would use UDP.
  if (/^udp[46]$/i.test(host)) throw bad(text, 'this host name is reserved')
  const port = Number(digits)
  // Port 0 is refused, because node-ipc would replace it by its default, 8000, and because peers
  // could not know a random port.
  if (port < 1 || port > 65_535) throw bad(text, 'the port must be from 1 to 65535')
  return { kind: 'tcp', host, port }
}

function bad(text: string, why: string): TransportError {
  return new TransportError('BAD_ADDRESS', `${JSON.stringify(text)} is not an address: ${why}`)
}

/** Makes the path of a Unix socket absolute, so that other processes can use it. */
export function absolute(text: string): string {
  const address = addressIn(text)
  return address?.kind === 'unix' ? formatAddress(address) : text
}
