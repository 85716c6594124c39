/**
 * Wildcard hosts such as `0.0.0.0`. A member can listen at one, but a connection to it goes to the
 * local machine. So it says nothing about where the member runs.
 */

/** All spellings of the unspecified address of IPv4 and IPv6, with or without brackets. */
const WILDCARD = /^(0+(\.0+){0,3}|\[?[0:]*:[0:]*(0\.0\.0\.0)?\]?)$/
const TCP = /^tcp:\/\/(.*):(\d+)$/

export function isWildcardHost(host: string): boolean {
  return WILDCARD.test(host)
}

/** True for an address such as `tcp://0.0.0.0:2888`. */
export function hasWildcard(address: string): boolean {
  return isWildcardHost(TCP.exec(address)?.[1] ?? '')
}

/** The address that is reached by dialling `address`: a wildcard leads to the loopback address. */
export function reachedBy(address: string): string {
  if (!hasWildcard(address)) return address
  return withHostOf(address.includes('[') ? 'tcp://[::1]:0' : 'tcp://127.0.0.1:0', address)
}

/** The host of `known` with the port of `address`; `known` itself unless both are for TCP. */
export function withHostOf(known: string, address: string): string {
  const [host, port] = [TCP.exec(known)?.[1], TCP.exec(address)?.[2]]
  return host === undefined || port === undefined ? known : `tcp://${host}:${port}`
}
