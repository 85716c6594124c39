import { SocketTransport } from '../../../lib/shell/transport/socket-transport.js'
import { GUEST, LISTED, conformance } from './conformance.js'
import { freePort } from './support.js'

conformance('tcp', async () => {
  const addresses = new Map<number, string>()
  for (const id of [...LISTED, GUEST]) addresses.set(id, `tcp://127.0.0.1:${await freePort()}`)
  const addressOf = (id: number): string => addresses.get(id)!
  const peers = new Map(LISTED.map((id) => [id, addressOf(id)]))
  return {
    create: (options) =>
      new SocketTransport({
        ...options,
        listen: addressOf(options.identity().replicaId),
        peers,
        secret: Buffer.from('a shared secret'),
      }),
    addressOf,
    remove: () => undefined,
  }
})
