/**
 * Warns of a listener that only this machine can reach, because its host name resolves to a
 * loopback address. Debian and Ubuntu give a machine's own name the address 127.0.1.1 in
 * /etc/hosts. A literal loopback address and `localhost` are deliberate, so they get no warning.
 */
import { isIP } from 'node:net'
import { hostname } from 'node:os'
import { isWildcardHost } from '../../core/protocol/wildcard.js'
import type { Ensemble } from '../../shell/directory/slots.js'
import { lookUp } from '../../shell/dns/lookups.js'
import { addressIn, formatAddress, isLoopback } from '../../shell/transport/address.js'
import { warnOnce } from '../api/warning.js'

/** For the gateway, which applies the same rule to its address as members do. */
export { isLoopback }

const DEBIAN_OWN_ADDRESS = '127.0.1.1'
const HOSTS_ADVICE = "or give the name this machine's real address in /etc/hosts"

/**
 * Warns if a member listens on loopback by a name, and another member is not on loopback.
 *
 * @param listed  For an instance: returns the addresses that `discover` lists.
 * @throws The error of `listed`.
 */
export async function warnOfLoopbackMember(
  ensemble: Ensemble,
  listed?: () => Promise<readonly string[]>,
): Promise<void> {
  const own = ensemble.kind === 'shared' ? undefined : addressIn(ensemble.listen)
  if (own?.kind !== 'tcp' || !isOrdinaryName(own.host)) return
  const bound = await resolved(own.host)
  if (bound === undefined || !isLoopback(bound)) return
  const peers = ensemble.kind === 'listed' ? ensemble.peers : []
  const others = (await listed?.()) ?? peers.map(([, address]) => address)
  if (!(await hasRemote(others))) return
  const everywhere = formatAddress({ ...own, host: isIP(bound) === 6 ? '::' : '0.0.0.0' })
  // Voters dial an observer at its `listen`, which therefore cannot be a wildcard.
  const isObserver = ensemble.kind === 'listed' && peers.every(([id]) => id !== ensemble.id)
  const advice = isObserver
    ? "Put this machine's IP address into `listen` (VIVARIUM_LISTEN, --listen, or its line in zoo.cfg)"
    : `To listen on all its addresses, set \`listen\` to ${everywhere} (VIVARIUM_LISTEN, --listen, or quorumListenOnAllIPs=true in zoo.cfg)`
  warnOnce(
    `this member listens only on the loopback address ${bound}, to which ${own.host} resolves on this machine, so members on other machines cannot reach it. ${advice}, ${HOSTS_ADVICE}. Then restart this process`,
  )
}

/**
 * Warns if a server listens on loopback by this machine's own name. A server does not know where
 * its clients are, so it takes any other name for a deliberate alias of `localhost`.
 *
 * @param server  The subject of the warning, such as `the gateway`.
 * @param bound  The IP address on which the server listens.
 */
export function warnOfLoopbackServer(server: string, host: string, bound: string): void {
  if (!isOrdinaryName(host) || !isLoopback(bound)) return
  if (bound !== DEBIAN_OWN_ADDRESS && firstLabelOf(host) !== firstLabelOf(hostname())) return
  warnOnce(
    `${server} listens only on the loopback address ${bound}, to which ${host} resolves on this machine. If other machines must reach it, use this machine's IP address in place of the name, ${HOSTS_ADVICE}. Otherwise use ${bound}`,
  )
}

/** False for an IP address, and for the names that stand for loopback by convention. */
function isOrdinaryName(host: string): boolean {
  const isAddress = isIP(host) !== 0 || /^[\d.]+$/.test(host)
  return !isAddress && !/(^|[.-])(localhost[46]?|ip6-loopback)(\.|$)/i.test(host)
}

function firstLabelOf(host: string): string {
  return host.toLowerCase().replace(/\..*/, '')
}

/**
 * True as soon as one of the addresses proves not to be on loopback. A name that cannot be resolved
 * counts too, because the names of loopback are in /etc/hosts.
 */
function hasRemote(addresses: readonly string[]): Promise<boolean> {
  return new Promise((resolve) => {
    const checks = addresses.map(async (text) => {
      const address = addressIn(text)
      if (address?.kind !== 'tcp' || isWildcardHost(address.host)) return
      if (!isLoopback((await resolved(address.host)) ?? '')) resolve(true)
    })
    void Promise.all(checks).then(() => resolve(false))
  })
}

/** Returns the address that `listen` chooses for a host; `undefined` if the lookup fails. */
function resolved(host: string): Promise<string | undefined> {
  return new Promise((resolve) => {
    const done = (error: Error | null, found: unknown): void =>
      resolve(error === null && typeof found === 'string' ? found : undefined)
    lookUp(host, {}, { done, isWaiting: () => true })
  })
}
