/** Opens the table's sessions with `connect`. */
import { connect } from '../../../lib/client/index.js'
import { serve } from '../../../lib/gateway/index.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { startZooKeeper } from '../interop/apache-zookeeper.js'
import type { Access } from './client.js'
import { OfSession } from './in-process.js'

export async function connectedToGateway(ensemble: Ensemble): Promise<Access> {
  const first = await ensemble.join(1)
  const options = { port: 0, maxSessionTimeout: 60_000, maxClientConnections: 0 }
  const gateway = await serve(first.replica, options)
  return accessAt(gateway.port, async () => {
    await gateway.close()
    await first.close()
  })
}

export async function connectedToApache(): Promise<Access> {
  const server = await startZooKeeper([
    'znode.container.checkIntervalMs=100',
    'clientPortListenBacklog=1000',
  ])
  return accessAt(server.port, () => server.stop())
}

function accessAt(port: number, close: () => Promise<void>): Access {
  return {
    open: async () => new OfSession(await connect(`127.0.0.1:${port}`, { sessionTimeout: 60_000 })),
    close,
  }
}
