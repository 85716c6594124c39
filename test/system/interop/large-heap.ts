// An Apache ZooKeeper with enough heap for long queues and large jobs.
import test from 'ava'
import type { ExecutionContext, SkipFn } from 'ava'
import { connect } from '../../../lib/client/index.js'
import type { Client } from '../../../lib/client/index.js'
import { startZooKeeper, zooKeeperMissing } from './apache-zookeeper.js'

export const withApache: SkipFn = zooKeeperMissing() === undefined ? test.serial : test.serial.skip

export async function start(t: ExecutionContext): Promise<Client> {
  t.timeout(900_000)
  // The usual heap is too small for the long listings.
  const server = await startZooKeeper(['-Xmx1g'])
  t.teardown(() => server.stop())
  // Beside other tests, the server can be silent for a long time while it builds a listing.
  const client = await connect(`127.0.0.1:${server.port}`, { sessionTimeout: 600_000 })
  t.teardown(() => client.close())
  return client
}
