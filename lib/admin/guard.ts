/**
 * Decides which requests are allowed.
 *
 * If a token is set, a request must contain it. If no token is set, the request must come from this
 * machine, and its `Host` header must name this machine. The second check is needed because another
 * site can make its own name resolve to this machine (DNS rebinding).
 */
import { createHash, timingSafeEqual } from 'node:crypto'
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { json } from './answer.js'
import type { Answer } from './answer.js'

const LOOPBACK = /^(?:::ffff:)?127\.|^::1$/
const LOOPBACK_HOST = /^(?:localhost|127(?:\.\d+){3}|\[::1\])(?::\d+)?$/i

/** Headers that proxies add to a request. Some proxies add none of them. */
const PROXY_HEADERS = ['forwarded', 'x-forwarded-for', 'x-forwarded-host', 'x-real-ip', 'via']

/**
 * The header that every write must have. Before a page of another site can send this header, the
 * browser sends a CORS preflight request, which this server refuses.
 */
const WRITE_HEADER = 'x-vivarium-write'

/**
 * The header in which the console's page sends the token. It leaves `Authorization` to the browser,
 * because a proxy may want a password there. The header is empty while the page has no token.
 */
const TOKEN_HEADER = 'x-vivarium-token'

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
    const { headers } = request
    if (hasBearerToken(headers, token) || hasTokenHeader(headers, token)) return undefined
    // After a 401, a browser would forget the password of the proxy, and ask its user again.
    return headers[TOKEN_HEADER] === undefined
      ? { status: 401, body: 'send the token as Authorization: Bearer …\n' }
      : json({ error: 'BAD_TOKEN', message: `${TOKEN_HEADER} does not have the token` }, 403)
  }
  if (isLocal(request)) return undefined
  return {
    status: 403,
    body: 'only clients on this machine get this, unless the option `token` is set\n',
  }
}

/**
 * @returns The refusal of a write that may come from a page of another site; otherwise `undefined`.
 */
export function refusedWrite(
  { headers }: IncomingMessage,
  token: string | undefined,
): Answer | undefined {
  if (headers[WRITE_HEADER] === undefined) {
    return { status: 403, body: `a write needs the header ${WRITE_HEADER}: 1\n` }
  }
  const refusal = 'a page of another site may not write'
  const site = headers['sec-fetch-site']
  if (site !== undefined) {
    return site === 'same-origin' ? undefined : { status: 403, body: `${refusal}\n` }
  }
  // Over plain HTTP, browsers send `Origin` but not `Sec-Fetch-Site`. A proxy may have rewritten
  // `Host`, so `Origin` and `Host` can differ even for the console's own page. The token header
  // then identifies that page, because no other site knows the token. `Authorization` cannot do so,
  // because a proxy may add it to every request.
  if (token !== undefined && hasTokenHeader(headers, token)) return undefined
  const { origin, host = '' } = headers
  if (origin === undefined || origin.replace(/^https?:\/\//i, '') === host) return undefined
  const why = `the origin ${origin} is not the host ${host}`
  const advice = 'Behind a proxy, set the option `token`, and enter the token in the page'
  return { status: 403, body: `${refusal}: ${why}. ${advice}\n` }
}

/**
 * True if the request comes from this machine. False if the request has a proxy header, because a
 * local proxy may pass on requests of other machines.
 */
function isLocal({ socket, headers }: IncomingMessage): boolean {
  if (PROXY_HEADERS.some((name) => headers[name] !== undefined)) return false
  return LOOPBACK.test(socket.remoteAddress ?? '') && LOOPBACK_HOST.test(headers.host ?? '')
}

function hasBearerToken({ authorization = '' }: IncomingHttpHeaders, token: string): boolean {
  return isToken(/^Bearer +(.+)$/i.exec(authorization)?.[1] ?? '', token)
}

function hasTokenHeader(headers: IncomingHttpHeaders, token: string): boolean {
  return isToken(String(headers[TOKEN_HEADER] ?? ''), token)
}

function isToken(given: string, token: string): boolean {
  // Hashes are compared because they have equal lengths, so the time of the comparison reveals
  // nothing about the token.
  return timingSafeEqual(hash(given), hash(token))
}

/**
 * White space around a token is ignored: a token file often ends with a line break, which an HTTP
 * header cannot carry.
 */
function hash(token: string): Buffer {
  return createHash('sha256').update(token.trim()).digest()
}
