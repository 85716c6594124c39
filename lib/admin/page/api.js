/**
 * Sends requests to the server of this page. The paths are relative, so the console works at any
 * mount path.
 */

/** @import { Reads, Writes } from '../console/page-types.js' */

/** @typedef {Record<string, string | number | undefined>} Query */

const TOKEN = 'vivarium-token'
/**
 * The base URL of this page. It omits any `user:password@`, because `fetch` refuses URLs with
 * credentials.
 */
const BASE =
  globalThis.location === undefined ? '' : new URL('.', location.origin + location.pathname).href
/** The statuses with which a proxy says that the server has not answered. */
const NO_ANSWER = new Set([502, 503, 504])
/** The server waits for the ensemble for 10 s, so its own error comes before this timeout. */
const TIMEOUT_MS = 15_000
/** For the requests that read or change all jobs of a queue, or all data. */
const LONG_TIMEOUT_MS = 120_000
const LONG = /^api\/(?:search|deletion|queue\?.*&action=(?:retryAll|clear))\b/

/**
 * The error of a failed request. `status` is the HTTP status, or 0 if the server has not answered.
 */
export class Refusal extends Error {
  /**
   * @param {number} status
   * @param {string} code
   * @param {string} message
   */
  constructor(status, code, message) {
    super(message)
    this.status = status
    this.code = code
  }
}

/**
 * Stores the token for later requests, until this browser tab is closed.
 *
 * @param {string} token
 */
export function useToken(token) {
  sessionStorage.setItem(TOKEN, token.trim())
}

export function hasToken() {
  return sessionStorage.getItem(TOKEN) !== null
}

/**
 * @template {keyof Reads} Path
 * @param {Path} path
 * @param {Query} parameters
 * @returns {Promise<Reads[Path]>}
 * @throws {Refusal} if the request fails.
 */
export async function read(path, parameters = {}) {
  return ask(path, parameters, {}, (response) => response.json())
}

/**
 * Returns the complete data of a znode.
 *
 * @param {string} path
 * @throws {Refusal} if the request fails.
 */
export async function readData(path) {
  return new Uint8Array(await ask('api/data', { path }, {}, (response) => response.arrayBuffer()))
}

/**
 * @template {keyof Writes} Path
 * @param {'POST' | 'PUT' | 'DELETE'} method
 * @param {Path} path
 * @param {Query} parameters
 * @param {string | Blob} [data] Text or bytes.
 * @returns {Promise<Writes[Path]>}
 * @throws {Refusal} if the request fails.
 */
export async function write(method, path, parameters, data) {
  const headers = { 'x-vivarium-write': '1', 'content-type': 'application/octet-stream' }
  const request = { method, headers, body: data ?? null }
  return ask(path, parameters, request, (response) => response.json())
}

/**
 * @template Body
 * @param {string} path
 * @param {Query} parameters
 * @param {Omit<RequestInit, 'headers'> & { headers?: Record<string, string> }} request
 * @param {(response: Response) => Promise<Body>} readBody
 */
async function ask(path, parameters, { headers = {}, ...request }, readBody) {
  // An empty filter is left out, but a write may name something whose id is empty.
  const given = Object.entries(parameters).filter(
    ([, value]) => value !== undefined && (value !== '' || request.method !== undefined),
  )
  const query = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString()
  const url = query === '' ? path : `${path}?${query}`
  // `Authorization` is left to the browser, which puts the password of a proxy there.
  const withToken = { ...headers, 'x-vivarium-token': tokenToSend() }
  const timeoutMs = LONG.test(url) ? LONG_TIMEOUT_MS : TIMEOUT_MS
  const signal = AbortSignal.timeout(timeoutMs)
  try {
    const response = await fetch(BASE + url, { ...request, headers: withToken, signal })
    if (response.ok) return await readBody(response)
    throw await refusalOf(response, request)
  } catch (error) {
    if (error instanceof Refusal) throw error
    throw signal.aborted
      ? noAnswer('TIMED_OUT', `This server has not answered in ${timeoutMs / 1000} s.`, request)
      : noAnswer('UNREACHABLE', 'This server does not answer.', request)
  }
}

function tokenToSend() {
  const token = sessionStorage.getItem(TOKEN) ?? ''
  // An HTTP header can carry the token only if it consists of printable Latin-1 characters.
  if (/^[\x20-\x7e\xa0-\xff]*$/.test(token)) return token
  throw new Refusal(401, 'BAD_TOKEN', 'A browser cannot send this token in a header.')
}

/** @param {Response} response */
function wantsPassword({ headers }) {
  return /^(?:Basic|Digest)\b/i.test(headers.get('www-authenticate') ?? '')
}

/**
 * @param {string} code
 * @param {string} text
 * @param {RequestInit} request
 */
function noAnswer(code, text, { method }) {
  const outcome = method === undefined ? '' : ' The change may still take effect.'
  return new Refusal(0, code, text + outcome)
}

/**
 * @param {Response} response
 * @param {RequestInit} request
 */
async function refusalOf(response, request) {
  const { status, statusText, headers } = response
  const text = await response.text()
  if (status === 401) {
    return wantsPassword(response)
      ? new Refusal(status, 'NO_PASSWORD', 'The proxy wants its password. Reload this page.')
      : new Refusal(status, 'BAD_TOKEN', text.trim())
  }
  const { error, message } = objectIn(text)
  if (typeof error === 'string') return new Refusal(status, error, message)
  const answer = `${status} ${statusText}`.trim()
  if (NO_ANSWER.has(status)) {
    const code = status === 504 ? 'TIMED_OUT' : 'UNREACHABLE'
    return noAnswer(code, `The proxy got no answer from this server (${answer}).`, request)
  }
  // The console sends no errors in HTML, so such a page is from a proxy or from the application.
  const isPage = headers.get('content-type')?.startsWith('text/html')
  return new Refusal(status, 'REFUSED', isPage ? `The answer was ${answer}.` : text.trim())
}

/** @param {string} text */
function objectIn(text) {
  try {
    return JSON.parse(text) ?? {}
  } catch {
    return {}
  }
}
