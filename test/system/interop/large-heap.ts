// An Apache ZooKeeper with enough heap for long queues and large jobs.
import test from 'ava'
import type { ExecutionContext, SkipFn } from 'ava'
import { connect } from '../../../lib/client/index.js'
import type { Client } from '../../../lib/client/index.js'
import { startZooKeeper, zooKeeperMissing } from './apache-zookeeper.js'

export const withApache: SkipFn = zooKeeperMissing() === undefined ? test.serial : test.serial.skip

/** Resolves with the function that opens a client. */
export async function start(
  t: ExecutionContext,
  maxRequestBytes = 0xf_ffff,
): Promise<() => Promise<Client>> {
  t.timeout(900_000)
  const server = await startZooKeeper(['-Xmx1g', `jute.maxbuffer=${maxRequestBytes}`])
  t.teardown(() => server.stop())
  return async () => {
    // Beside other tests, the server can be silent for a long time.
    const options = { sessionTimeout: 600_000, maxRequestBytes }
    const client = await connect(`127.0.0.1:${server.port}`, options)
    t.teardown(() => client.close())
    return client
  }
}
