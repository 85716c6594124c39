/** Sends requests to the server of this page. The paths are relative, so the console works at any mount path. */

const TOKEN = 'vivarium-token'

/** The error of a failed request. `status` is the HTTP status, or 0 if the server could not be reached. */
export class Refusal extends Error {
  constructor(status, code, message) {
    super(message)
    this.status = status
    this.code = code
  }
}

/** Stores the token for later requests, until this browser tab is closed. */
export function useToken(token) {
  sessionStorage.setItem(TOKEN, token.trim())
}

export function hasToken() {
  return sessionStorage.getItem(TOKEN) !== null
}

/** @throws {Refusal} if the request fails. */
export async function read(path, parameters = {}) {
  const response = await ask(path, parameters)
  return response.json()
}

/** Returns the complete data of a znode. @throws {Refusal} if the request fails. */
export async function readData(path) {
  const response = await ask('api/data', { path })
  return new Uint8Array(await response.arrayBuffer())
}

/**
 * @param data Text or bytes.
 * @throws {Refusal} if the request fails.
 */
export async function write(method, parameters, data, path = 'api/znode') {
  const headers = { 'x-vivarium-write': '1', 'content-type': 'application/octet-stream' }
  const response = await ask(path, parameters, { method, headers, body: data })
  return response.json()
}

async function ask(path, parameters, { headers = {}, ...request } = {}) {
  const given = Object.entries(parameters).filter(
    ([, value]) => value !== undefined && value !== '',
  )
  const query = new URLSearchParams(given).toString()
  const all = { ...headers, ...proof() }
  let response
  try {
    response = await fetch(query === '' ? path : `${path}?${query}`, { ...request, headers: all })
  } catch {
    throw new Refusal(0, 'UNREACHABLE', 'This server does not answer.')
  }
  if (response.ok) return response
  throw await refusalOf(response)
}

function proof() {
  const token = sessionStorage.getItem(TOKEN)
  if (token === null) return {}
  // An HTTP header can carry the token only if it consists of printable Latin-1 characters.
  if (/^[\x20-\x7e\xa0-\xff]+$/.test(token)) return { authorization: `Bearer ${token}` }
  throw new Refusal(401, 'BAD_TOKEN', 'A browser cannot send this token in a header.')
}

async function refusalOf(response) {
  const text = await response.text()
  try {
    const { error, message } = JSON.parse(text)
    return new Refusal(response.status, error, message)
  } catch {
    return new Refusal(response.status, 'REFUSED', text.trim())
  }
}
