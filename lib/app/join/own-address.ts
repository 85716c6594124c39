/** Finds the address at which other instances reach this one. */
import { createSocket } from 'node:dgram'
import { isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import { reasonOf } from '../../core/base/kind.js'
import type { InstanceEnsemble } from '../../shell/directory/slots.js'
import { setTimeout } from '../../shell/time/real-time.js'
import { Deferred } from '../api/deferred.js'
import { warn } from '../api/warning.js'
import { listAddresses } from './address-list.js'
import { isWildcard, textOfPlace } from './discover-options.js'
import type { CheckedDiscover, Place } from './discover-options.js'

const RETRY_MS = 500
const WARN_AFTER_RETRIES = 6

/** Waits until the address is known. A machine with several networks needs an answer of `discover` for that. */
export async function placeInstance(
  checked: CheckedDiscover,
  signal: AbortSignal | undefined,
): Promise<InstanceEnsemble> {
  const { kind: _, source: __, listen, advertise, ...others } = checked
  const given = advertise ?? (isWildcard(listen.host) ? undefined : listen)
  const address = given ?? { host: await awaitOwnHost(checked, signal), port: listen.port }
  const all = isIP(address.host) === 6 ? '::' : '0.0.0.0'
  return {
    ...others,
    kind: 'instance',
    listen: textOfPlace({ host: listen.host || all, port: listen.port }),
    address: textOfPlace(address),
  }
}

async function awaitOwnHost(
  checked: CheckedDiscover,
  signal: AbortSignal | undefined,
): Promise<string> {
  for (let retries = 0; ; retries += 1) {
    signal?.throwIfAborted()
    const attempt = new Deferred<string | undefined>(signal, (reason) => attempt.reject(reason))
    let failure = 'it lists no address'
    const listing = listAddresses(checked).catch((error: unknown) => {
      failure = reasonOf(error)
      return []
    })
    listing.then(ownHostBy).then(
      (host) =>
        host === undefined
          ? setTimeout(() => attempt.resolve(undefined), RETRY_MS)
          : attempt.resolve(host),
      (error: unknown) => attempt.reject(error),
    )
    const host = await attempt.promise
    if (host !== undefined) return host
    if (retries === WARN_AFTER_RETRIES)
      warn(
        `this instance waits for \`discover\` to learn its own address (${failure}). The option \`advertise\` can name it`,
      )
  }
}

/** Prefers a listed address of this machine, then the one from which it reaches a listed address, then its only one. */
async function ownHostBy(listed: readonly Place[]): Promise<string | undefined> {
  const own = Object.values(networkInterfaces()).flatMap((each) => each ?? [])
  const found = listed.find(({ host }) => own.some(({ address }) => address === host))
  if (found !== undefined) return found.host
  const other = listed.find(({ host }) => isIP(host) !== 0)
  const routed = other && (await sourceFor(other))
  const outer = own.filter(({ internal, family }) => !internal && family === 'IPv4')
  return routed ?? (outer.length === 1 ? outer[0]?.address : undefined)
}

/** Connecting a socket of UDP sends nothing. It only makes the system choose a route. */
function sourceFor({ host, port }: Place): Promise<string | undefined> {
  const socket = createSocket(isIP(host) === 6 ? 'udp6' : 'udp4')
  return new Promise((resolve) => {
    const end = (isRouted: boolean): void => {
      resolve(isRouted ? socket.address().address : undefined)
      socket.close()
    }
    socket.once('error', () => end(false))
    socket.once('connect', () => end(true))
    // A worker of node:cluster would otherwise share a socket of its primary.
    socket.bind({ exclusive: true }, () => socket.connect(port, host))
  })
}
