// The jobs that an earlier release has stored at Apache ZooKeeper are converted by clients.
import test from 'ava'
import { connect } from '../../../lib/client/index.js'
import { oldBacklog, writeOld } from '../../parts/recipes/queue/old-znodes.js'
import { PATH, queueOf, valuesIn } from '../../parts/recipes/queue/support.js'
import { startZooKeeper, zooKeeperMissing } from '../interop/apache-zookeeper.js'

const missing = zooKeeperMissing()
const withApache = missing === undefined ? test : test.skip
const reason = missing === undefined ? '' : `: skipped, ${missing}`

withApache(`two clients convert a queue whose names exceed jute.maxbuffer${reason}`, async (t) => {
  const server = await startZooKeeper()
  t.teardown(() => server.stop())
  await using one = await connect(`127.0.0.1:${server.port}`, { sessionTimeout: 30_000 })
  await using other = await connect(`127.0.0.1:${server.port}`, { sessionTimeout: 30_000 })
  const large = 'x'.repeat(2 ** 20 - 400)
  const ids = Array.from({ length: 3000 }, (_, at) => `${at}`.padEnd(64 * 3, '%2C'))
  await writeOld(one, PATH, [
    ...oldBacklog(100),
    ...ids.map(
      (id, at) => [`temporary/item-0101-id=${id},key=${id},2.1,2.${at}`, `${at}`] as const,
    ),
    ['dead/item-0100-0000000001-5', large],
  ])
  await other.sync()
  const [first, second] = await Promise.all([queueOf(one).counts(), queueOf(other).counts()])
  t.like([first, second], [{ waiting: 3100, dead: 1 }, first])
  const expected = [100, 3000].flatMap((length) => Array.from({ length }, (_, at) => String(at)))
  t.is((await valuesIn(queueOf(one), 'waiting')).join(), expected.join())
  t.true(String((await queueOf(other).deadLetters())[0]!.data) === large)
})
