/** Decides which requests are allowed. Where a request comes from makes no difference. */
import { createHash, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { json } from './answer.js'
import type { Answer } from './answer.js'
import type { Token } from './token.js'

/**
 * The header that every write must have. Before a page of another site can send this header, the
 * browser sends a CORS preflight request, which this server refuses. The token alone is not enough,
 * because a proxy may add it to every request.
 */
const WRITE_HEADER = 'x-vivarium-write'

/**
 * The header in which the console's page sends the token. It leaves `Authorization` to the browser,
 * because a proxy may want a password there. The header is empty while the page has no token.
 */
const TOKEN_HEADER = 'x-vivarium-token'

const NO_TOKEN =
  'this process has no data directory that can keep a token. Set VIVARIUM_TOKEN or the option `token`'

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

/** True if the request has the token, in either header. */
export function hasToken({ headers }: IncomingMessage, token: Token): boolean {
  const bearer = /^Bearer +(.+)$/i.exec(headers.authorization ?? '')?.[1] ?? ''
  const given = [bearer, String(headers[TOKEN_HEADER] ?? '')].filter((each) => each !== '')
  const wanted = given.length === 0 ? undefined : token()
  // Hashes are compared because they have equal lengths, so the time of the comparison reveals
  // nothing about the token.
  return wanted !== undefined && given.some((each) => timingSafeEqual(hash(each), hash(wanted)))
}

/** @returns The refusal if the client may not get private data; otherwise `undefined`. */
export function refusedClient(request: IncomingMessage, token: Token): Answer | undefined {
  if (hasToken(request, token)) return undefined
  if (token() === undefined) return json({ error: 'NO_TOKEN', message: NO_TOKEN }, 403)
  // After a 401, a browser would forget the password of the proxy, and ask its user again.
  return request.headers[TOKEN_HEADER] === undefined
    ? { status: 401, body: 'send the token as Authorization: Bearer …\n' }
    : json({ error: 'BAD_TOKEN', message: `${TOKEN_HEADER} does not have the token` }, 403)
}

/**
 * @returns The refusal of a write that may come from a page of another site; otherwise `undefined`.
 */
export function refusedWrite({ headers }: IncomingMessage): Answer | undefined {
  if (headers[WRITE_HEADER] === undefined) {
    return { status: 403, body: `a write needs the header ${WRITE_HEADER}: 1\n` }
  }
  if ((headers['sec-fetch-site'] ?? 'same-origin') === 'same-origin') return undefined
  return { status: 403, body: 'a page of another site may not write\n' }
}

/**
 * White space around a token is ignored: a token file often ends with a line break, which an HTTP
 * header cannot carry.
 */
function hash(token: string): Buffer {
  return createHash('sha256').update(token.trim()).digest()
}
