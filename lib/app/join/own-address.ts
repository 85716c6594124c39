/** Finds the address at which other instances reach this one. */
import { createSocket } from 'node:dgram'
import { isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import { throwIfAborted } from '../api/abort.js'
import { reasonOf } from '../../core/base/kind.js'
import { isWildcardHost } from '../../core/protocol/wildcard.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import type { InstanceEnsemble } from '../../shell/directory/slots.js'
import { clearInterval, setInterval, setTimeout } from '../../shell/time/real-time.js'
import { Deferred } from '../api/deferred.js'
import { warn } from '../api/warning.js'
import { listAddresses } from './address-list.js'
import { tcpUrlOf } from './discover-options.js'
import type { CheckedDiscover, HostPort } from './discover-options.js'
import { isLoopback } from '../../shell/transport/address.js'

const RETRY_MS = 500
const WARN_AFTER_MS = 3000

interface OwnAddress {
  readonly address: string
  readonly internal: boolean
}

/**
 * Completes an instance's options with its own address, and waits until that address is known. A
 * machine with several networks needs a result of `discover` to choose among them.
 */
export async function resolveOwnAddress(
  checked: CheckedDiscover,
  signal: AbortSignal | undefined,
): Promise<InstanceEnsemble> {
  const { kind: _, source: __, listen, advertise, ...others } = checked
  const given =
    advertise ?? (listen.host === '' || isWildcardHost(listen.host) ? undefined : listen)
  const address = given ?? { host: await awaitOwnHost(checked, signal), port: listen.port }
  const all = isIP(address.host) === 6 ? '::' : '0.0.0.0'
  return {
    ...others,
    kind: 'instance',
    listen: tcpUrlOf({ host: listen.host || all, port: listen.port }),
    address: tcpUrlOf(address),
    isAddressDerived: given === undefined,
  }
}

async function awaitOwnHost(
  checked: CheckedDiscover,
  signal: AbortSignal | undefined,
): Promise<string> {
  let failure = 'it lists no address yet'
  let isWarned = false
  // This timer also keeps the process alive while the application's `discover` function is pending.
  const timer = setInterval(() => {
    if (!isWarned)
      warn(
        `this instance waits for \`discover\` to learn its own address (${failure}). The option \`advertise\` can name it`,
      )
    isWarned = true
  }, WARN_AFTER_MS)
  try {
    for (;;) {
      throwIfAborted(signal)
      const attempt = new Deferred<string | undefined>(signal, (reason) => attempt.reject(reason))
      const listing = listAddresses(checked).catch(
        (error: unknown) => void (failure = reasonOf(error)),
      )
      listing
        .then((listed) => ownHostBy(listed))
        .then(
          (host) =>
            host === undefined
              ? setTimeout(() => attempt.resolve(undefined), RETRY_MS)
              : attempt.resolve(host),
          (error: unknown) => attempt.reject(error),
        )
      const host = await attempt.promise
      if (host !== undefined) return host
    }
  } finally {
    clearInterval(timer)
  }
}

/**
 * Chooses this machine's address. Prefers a local address that `discover` lists, then the source
 * address of the route to a listed address, then the machine's only external address.
 *
 * @param all  The addresses from `discover`; `undefined` if the lookup has failed.
 * @param given  The addresses of this machine. Default: those of its network interfaces.
 * @throws ZooKeeperError BAD_ARGUMENTS if the interfaces cannot be listed, and no route helps.
 */
export async function ownHostBy(
  all: readonly HostPort[] | undefined,
  given?: readonly OwnAddress[],
): Promise<string | undefined> {
  // Many systems resolve their own name to a loopback address, which is of no use to other
  // machines.
  const outside = all?.filter(({ host }) => !isLoopback(host)) ?? []
  const listed = outside.length > 0 ? outside : (all ?? [])
  let own: readonly OwnAddress[]
  try {
    own = given ?? Object.values(networkInterfaces()).flatMap((each) => each ?? [])
  } catch (error) {
    return ownHostByRoutes(listed, error)
  }
  const found = listed.find(({ host }) => own.some(({ address }) => address === host))
  if (found !== undefined) return found.host
  const other = listed.find(({ host }) => isIP(host) !== 0)
  const routed = other && (await sourceFor(other))
  const outer = own.filter(({ internal, address }) => !internal && !address.startsWith('fe80:'))
  // After a failed lookup, it is unknown whether the name will resolve to IPv4 or IPv6, so both
  // families count.
  const usable = all === undefined ? outer : outer.filter(({ address }) => isIP(address) === 4)
  return routed ?? (usable.length === 1 ? usable[0]?.address : undefined)
}

/**
 * For a process that may not list the interfaces, which on Linux needs a netlink socket. The route
 * to a local address has that address as its source.
 */
async function ownHostByRoutes(listed: readonly HostPort[], cause: unknown): Promise<string> {
  let first: string | undefined
  for (const each of listed.filter(({ host }) => isIP(host) !== 0)) {
    const source = await sourceFor(each)
    if (source === each.host) return source
    first ??= source
  }
  if (first !== undefined) return first
  throw new ZooKeeperError(
    'BAD_ARGUMENTS',
    `this instance cannot find its own address: \`discover\` lists no address with a route, and the network interfaces cannot be listed (${reasonOf(cause)}). ` +
      'Name the address in the option `advertise`, or under systemd add AF_NETLINK to RestrictAddressFamilies',
    { cause },
  )
}

/**
 * Returns the local address from which `host` is reached. Connecting a UDP socket sends nothing,
 * but makes the system choose a route.
 */
function sourceFor({ host, port }: HostPort): Promise<string | undefined> {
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
