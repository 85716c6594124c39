/**
 * Gives a response the header `Connection: close`, and leaves its other headers as the program sets
 * them.
 */
import type { ServerResponse } from 'node:http'

/** @returns A function that undoes this, unless the headers have been sent by then. */
export function endKeepAlive(response: ServerResponse): (() => void) | undefined {
  if (response.headersSent) return undefined
  const { shouldKeepAlive } = response
  let isUndone = false
  // After a `setHeader`, Node's `writeHead` would refuse an array of pairs, and drop repeated
  // headers such as cookies.
  if ('bun' in process.versions) response.setHeader('Connection', 'close')
  response.shouldKeepAlive = false
  // The program may set the header itself, as a proxy does that passes on the headers of another
  // server.
  const writeHead = response.writeHead.bind(response)
  response.writeHead = (...args: unknown[]): ServerResponse => {
    if (isUndone) return Reflect.apply(writeHead, undefined, args) as ServerResponse
    if (!response.headersSent && response.hasHeader('Connection'))
      response.setHeader('Connection', 'close')
    return Reflect.apply(writeHead, undefined, args.map(withClose)) as ServerResponse
  }
  return () => {
    isUndone = true
    if (!response.headersSent) response.shouldKeepAlive = shouldKeepAlive
  }
}

/**
 * The headers of `writeHead` are an object, an array of pairs, or an array in which names and
 * values alternate.
 */
function withClose(headers: unknown): unknown {
  if (typeof headers !== 'object' || headers === null) return headers
  if (!Array.isArray(headers)) return Object.fromEntries(Object.entries(headers).map(pairWithClose))
  if (Array.isArray(headers[0])) return headers.map(pairWithClose)
  return headers.map((each: unknown, index) =>
    index % 2 === 1 && isConnection(headers[index - 1]) ? 'close' : each,
  )
}

function pairWithClose([name, value]: [string, unknown]): [string, unknown] {
  return [name, isConnection(name) ? 'close' : value]
}

const isConnection = (name: unknown): boolean => String(name).toLowerCase() === 'connection'
