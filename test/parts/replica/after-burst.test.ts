/** The log of a burst of writes does not stay in memory. */
import test from 'ava'
import { LOG_BYTES_RETAINED } from '../../../lib/core/base/limits.js'
import { Cluster } from './cluster.js'
import { Story } from './story.js'

const DATA = new Uint8Array(256 * 1024)

test('a replica trims its log when a burst is over, and not during it', (t) => {
  const cluster = new Cluster(1)
  cluster.start(1)
  cluster.run(1000)
  const session = cluster.openSession(1, 1, 60_000)
  const flags = { ephemeral: false, sequential: false }
  cluster.write(1, session, 1, { kind: 'create', path: '/a', data: undefined, ...flags })
  const logBytes = (): number => cluster.node(1).replica?.loaded?.history.logBytes ?? 0
  for (let cxid = 2; cxid < 50; cxid++) {
    cluster.write(1, session, cxid, { kind: 'setData', path: '/a', data: DATA, version: -1 })
    cluster.run(200)
  }
  t.true(logBytes() > 48 * DATA.length)
  cluster.run(5000)
  t.true(logBytes() >= LOG_BYTES_RETAINED && logBytes() < LOG_BYTES_RETAINED + 2 * DATA.length)
})

test('a thread that is blocked beyond the end of a burst still gets each txn', async (t) => {
  const bounds = { viewCreditBytes: DATA.length, logBytesRetained: DATA.length }
  const story = await Story.begin(1, { bounds, viewsPerProcess: 2 })
  const { replica, views } = story.process(1)
  const blocked = views[1]!
  const watcher = await story.settled(blocked.view.openSession({}, { replica: undefined! }))
  const writer = await story.open(1)
  let events = 0
  await watcher.addWatch('/a', 'persistent', () => void (events += 1))
  blocked.actor.pause()
  await story.settled(writer.create('/a'))
  for (let write = 0; write < 20; write++) await story.settled(writer.setData('/a', DATA))
  await story.run(5000)
  blocked.actor.resume()
  await story.run(5000)
  t.is(events, 21)
  t.true(replica.loaded!.history.logBytes < 3 * DATA.length, 'the log is trimmed afterwards')
})
