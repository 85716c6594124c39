/** What a process offers to its service, and the comparison on which a reload depends. */

export interface OpenedData {
  /** The real path of the directory, or the connect string. */
  readonly place: string
  /** The ensemble's id, with a client's chroot; `undefined` if the server does not tell it. */
  readonly id: string | undefined
  readonly isDirectory: boolean
}

export interface Offers {
  /**
   * Addresses and background work, named as in messages: `port 8080`, `the socket /run/web.sock`,
   * or `the consumer of /queues/mails`.
   */
  readonly names: readonly string[]
  /** The data that the process has opened, in that order. */
  readonly data: readonly OpenedData[]
}

export const NO_OFFERS: Offers = { names: [], data: [] }

const NAMES_MAX = 10
const ANY_HOST: readonly unknown[] = [null, undefined, '::', '0.0.0.0']

/** Returns `undefined` if the system chooses the port, so that no client can rely on it. */
export function portName(port: unknown, host: unknown, isUdp = false): string | undefined {
  if (!(Number(port) > 0)) return undefined
  const ofHost = ANY_HOST.includes(host) ? '' : ` of ${String(host)}`
  return `${isUdp ? 'UDP ' : ''}port ${Number(port)}${ofHost}`
}

/** Several addresses may lead to one ensemble, and a restore gives the same address a new id. */
export function isSameData(a: OpenedData, b: OpenedData): boolean {
  return a.place === b.place || (a.id !== undefined && a.id === b.id)
}

/** Returns the items of `data` that `others` lack. */
export function dataBeyond(
  data: readonly OpenedData[],
  others: readonly OpenedData[],
): OpenedData[] {
  return data.filter((each) => !others.some((other) => isSameData(each, other)))
}

/** Lists what `expected` has and `found` lacks. Returns `undefined` if nothing is missing. */
export function missingOf(expected: Offers, found: Offers): string | undefined {
  const names = new Set(found.names)
  const missing = [
    ...expected.names.filter((name) => !names.has(name)),
    ...dataBeyond(expected.data, found.data).map(({ place }) => `the data of ${place}`),
  ]
  const more = missing.length > NAMES_MAX ? ` and ${missing.length - NAMES_MAX} more` : ''
  return missing.length === 0 ? undefined : missing.slice(0, NAMES_MAX).join(', ') + more
}
