/** Recognizes a server that speaks another protocol than ZooKeeper's, by the first four bytes of its answer. */

const WRONG_PORT = 'Check the port: it must be that of a gateway or of ZooKeeper'
/** A TLS record begins with its type, here an alert or a handshake, and the major version 3. */
const TLS_STARTS = ['\u0015\u0003', '\u0016\u0003']
/** A Redis error, such as `-ERR`, `-NOAUTH` or `-DENIED`. */
const REDIS_START = /^-[A-Z]{3}$/

/** @returns The text for an error; `undefined` if the protocol is unknown. */
export function otherProtocol(start: string): string | undefined {
  if (start === 'HTTP') return `the server answers in HTTP. ${WRONG_PORT}`
  if (REDIS_START.test(start)) return `the server answers like Redis. ${WRONG_PORT}`
  if (!TLS_STARTS.includes(start.slice(0, 2))) return undefined
  return 'the server expects TLS, and this client does not use it. Check the port and the TLS options'
}
