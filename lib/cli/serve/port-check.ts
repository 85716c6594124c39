/** Checks that `vivarium serve` can listen on its ports, before it opens its directory. */
import { once } from 'node:events'
import { createServer } from 'node:net'
import type { Server } from 'node:net'

/**
 * Listens on all addresses together, so that a conflict between two of them is found too, and then
 * releases them. They are not kept, because an open port tells clients that the server answers.
 *
 * @throws The error of `listen`: a port is in use or not allowed, or a host is not this machine.
 */
export async function checkPorts(
  addresses: readonly { readonly host: string; readonly port: number }[],
): Promise<void> {
  const servers: Server[] = []
  try {
    for (const { host, port } of addresses) {
      const server = createServer((socket) => socket.destroy())
      await once(server.listen({ host, port, exclusive: true }), 'listening')
      servers.push(server)
    }
  } finally {
    await Promise.all(servers.map((server) => once(server.close(), 'close')))
  }
}
