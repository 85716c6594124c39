// Long queues and large jobs at Apache ZooKeeper.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { connect } from '../../../lib/client/index.js'
import type { Client } from '../../../lib/client/index.js'
import { thorough } from '../../sample.js'
import { IS_THOROUGH } from '../../thorough.js'
import { startZooKeeper, zooKeeperMissing } from './apache-zookeeper.js'
import { checkLargeJobs, checkLongQueue } from './large-queues.js'

const withApache = zooKeeperMissing() === undefined ? test.serial : test.serial.skip

async function start(t: ExecutionContext): Promise<Client> {
  t.timeout(300_000)
  // The usual heap is too small for the long listings.
  const server = await startZooKeeper(['-Xmx1g'])
  t.teardown(() => server.stop())
  const client = await connect(`127.0.0.1:${server.port}`, { sessionTimeout: 60_000 })
  t.teardown(() => client.close())
  return client
}

const withLongListings: typeof thorough = IS_THOROUGH ? withApache : thorough

withLongListings(
  'a queue whose folders together exceed 64 MiB can be counted and cleared',
  async (t) => {
    await checkLongQueue(t, await start(t), 33 * 2 ** 20)
  },
)

withApache('a job that is too large to be moved holds up no other', async (t) => {
  await checkLargeJobs(t, await start(t))
})
