/**
 * Prepares the start of an instance: checks that its links are protected, and finds its address.
 */
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import type { InstanceEnsemble } from '../../shell/directory/slots.js'
import type { ThreadOptions } from '../../shell/thread/thread-options.js'
import { listAddresses } from './address-list.js'
import { tcpUrlOf } from './discover-options.js'
import type { CheckedDiscover } from './discover-options.js'
import { resolveOwnAddress } from './own-address.js'

/** @throws ZooKeeperError INSECURE if any process that reaches the port could join. */
export async function prepareInstance(
  checked: CheckedDiscover,
  { secret, tls, insecure }: Pick<ThreadOptions, 'secret' | 'tls' | 'insecure'>,
  signal: AbortSignal | undefined,
): Promise<{ ensemble: InstanceEnsemble; lookUp: () => Promise<readonly string[]> }> {
  const isNameProved = tls !== undefined && !tls.allowPlain && checked.commonHost !== undefined
  if (secret === undefined && !isNameProved && !insecure) {
    throw new ZooKeeperError(
      'INSECURE',
      'instances accept each other from any address: give them the same `secret`, or `tls` with certificates for the host name in `discover`, or allow it with `insecure: true`',
    )
  }
  const ensemble = await resolveOwnAddress(checked, signal)
  return { ensemble, lookUp: async () => (await listAddresses(checked)).map(tcpUrlOf) }
}
