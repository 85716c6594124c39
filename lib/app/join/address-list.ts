/**
 * Resolves the option `discover` to the IP addresses of the instances: calls it if it is a
 * function, and looks up host names.
 */
import type { LookupAddress } from 'node:dns'
import { isIP } from 'node:net'
import { lookUp } from '../../shell/dns/lookups.js'
import { clearTimeout, setTimeout } from '../../shell/time/real-time.js'
import { ignore } from '../api/ignored-errors.js'
import { parseAddresses } from './discover-options.js'
import type { CheckedDiscover, HostPort } from './discover-options.js'

/**
 * The timeout for a `discover` function, so that a call that never returns cannot stop the
 * discovery.
 */
const TIMEOUT_MS = 10_000

/**
 * A name that cannot be resolved stays in the list, where it counts as an instance that does
 * not answer.
 *
 * @throws Error if the function fails or returns no list of addresses, or if no name can be
 *   resolved.
 */
export async function listAddresses({
  source,
}: Pick<CheckedDiscover, 'source'>): Promise<HostPort[]> {
  const targets =
    typeof source === 'function' ? parseAddresses(await callWithTimeout(source), true) : source
  const results = await Promise.allSettled(targets.map(resolved))
  const [first] = results
  if (first?.status === 'rejected' && results.every(({ status }) => status === 'rejected'))
    throw first.reason
  return results.flatMap((result, index) => {
    if (result.status === 'fulfilled') return result.value
    ignore(result.reason, 'look up an instance', 'ENOTFOUND')
    return targets[index] ?? []
  })
}

async function callWithTimeout(source: () => unknown): Promise<unknown> {
  let timer: ReturnType<typeof setTimeout> | undefined
  const late = new Promise((_, reject) => {
    timer = setTimeout(
      () => reject(new Error(`the function has not answered within ${TIMEOUT_MS} ms`)),
      TIMEOUT_MS,
    )
    timer.unref()
  })
  try {
    return await Promise.race([source(), late])
  } finally {
    clearTimeout(timer)
  }
}

/**
 * For a name with both IPv4 and IPv6 addresses, returns only the IPv4 ones, so that each instance
 * is listed once.
 */
function resolved(target: HostPort): Promise<HostPort[]> {
  if (isIP(target.host) !== 0) return Promise.resolve([target])
  return new Promise((resolve, reject) => {
    const done = (error: Error | null, found: string | LookupAddress[]): void => {
      if (error !== null) return reject(error)
      const all = found as LookupAddress[]
      const chosen = all.some(({ family }) => family === 4)
        ? all.filter(({ family }) => family === 4)
        : all
      resolve(chosen.map(({ address }) => ({ host: address, port: target.port })))
    }
    lookUp(target.host, { all: true }, { done, isWaiting: () => true })
  })
}
