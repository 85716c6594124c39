/**
 * Decides which requests are allowed.
 *
 * If a token is set, a request must contain it. If no token is set, the request must come from this machine, and its
 * `Host` header must name this machine. The second check is needed because another site can make its own name resolve
 * to this machine (DNS rebinding).
 */
import { createHash, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import type { Answer } from './answer.js'

const LOOPBACK = /^(?:::ffff:)?127\.|^::1$/
const LOOPBACK_HOST = /^(?:localhost|127(?:\.\d+){3}|\[::1\])(?::\d+)?$/i

/** Headers that proxies add to a request. Some proxies add none of them. */
const PROXY_HEADERS = ['forwarded', 'x-forwarded-for', 'x-forwarded-host', 'x-real-ip', 'via']

/**
 * The header that every write must have. Before a page of another site can send this header, the browser sends a CORS
 * preflight request, which this server refuses.
 */
const WRITE_HEADER = 'x-vivarium-write'

/** @returns The refusal if this path does not support the method; otherwise `undefined`. */
export function refusedMethod(
  { method = '' }: IncomingMessage,
  allowed: readonly string[],
): Answer | undefined {
  if (allowed.includes(method)) return undefined
  const why = allowed.includes('POST') ? `use ${allowed.join(', ')}` : 'this path is read-only'
  const body = `${method} is not supported: ${why}\n`
  return { status: 405, body, headers: { allow: allowed.join(', ') } }
}

/** @returns The refusal if the client may not get private data; otherwise `undefined`. */
export function refusedClient(
  request: IncomingMessage,
  token: string | undefined,
): Answer | undefined {
  if (token !== undefined) {
    return hasToken(request, token)
      ? undefined
      : { status: 401, body: 'send the token as Authorization: Bearer …\n' }
  }
  if (isLocal(request)) return undefined
  return {
    status: 403,
    body: 'only clients on this machine get this, unless the option `token` is set\n',
  }
}

/** @returns The refusal of a write that may come from a page of another site; otherwise `undefined`. */
export function refusedWrite({ headers }: IncomingMessage): Answer | undefined {
  if (headers[WRITE_HEADER] === undefined) {
    return { status: 403, body: `a write needs the header ${WRITE_HEADER}: 1\n` }
  }
  return isFromElsewhere(headers)
    ? { status: 403, body: 'a page of another site may not write\n' }
    : undefined
}

/**
 * True if the request comes from a page of another site. Browsers show this in `Sec-Fetch-Site`. Old browsers send only
 * `Origin`, which must then be this server.
 */
function isFromElsewhere(headers: IncomingMessage['headers']): boolean {
  const site = headers['sec-fetch-site']
  if (site !== undefined) return site !== 'same-origin'
  const { origin, host = '' } = headers
  return origin !== undefined && origin.replace(/^https?:\/\//i, '') !== host
}

/**
 * True if the request comes from this machine. False if the request has a proxy header, because a local proxy may pass
 * on requests of other machines.
 */
function isLocal({ socket, headers }: IncomingMessage): boolean {
  if (PROXY_HEADERS.some((name) => headers[name] !== undefined)) return false
  return LOOPBACK.test(socket.remoteAddress ?? '') && LOOPBACK_HOST.test(headers.host ?? '')
}

function hasToken(request: IncomingMessage, token: string): boolean {
  const given = /^Bearer +(.+)$/i.exec(request.headers.authorization ?? '')?.[1] ?? ''
  // The hashes are compared, because they have the same length. So the time of the comparison tells nothing about the
  // token.
  return timingSafeEqual(hash(given), hash(token))
}

/** Blanks and line breaks around a token do not count. A file often has them, and a header cannot carry them. */
function hash(token: string): Buffer {
  return createHash('sha256').update(token.trim()).digest()
}
