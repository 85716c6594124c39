/** `Topic` and `Locks` need only requests that 0.1.0 knows. */
import type * as Library from '../../../lib/index.js'
import { Locks, Topic } from '../../../lib/recipes/index.js'
import { temporaryDirectory } from '../../support.js'
import { TODAY } from './builds.js'
import type { Build } from './builds.js'
import { V0_1_0, test } from './test.js'

test('topics and locks work while 0.1.0 leads, and another member on it follows', async (t) => {
  const base = temporaryDirectory(t)
  const peers = { 1: `unix:${base}/1.sock` }
  const start = async (build: Build, id: number): Promise<Library.Session> => {
    const { join } = (await import(`${build.library}index.js`)) as typeof Library
    const listen = `unix:${base}/${id}.sock`
    const zk = await join({
      dir: `${base}/${id}`,
      id,
      listen,
      peers,
      observer: id !== 1,
      sessionTimeout: 60_000,
    })
    t.teardown(() => zk.close())
    return zk
  }
  await start(V0_1_0, 1)
  const [zk, follower] = await Promise.all([start(TODAY, 2), start(V0_1_0, 3)])
  const topic = new Topic(zk, '/rooms/a')
  const messages = topic.subscribe()
  const locks = new Locks(zk, '/all/locks')
  const sent = ['first', Buffer.from([1])]
  await Promise.all(sent.map((value) => locks.request('a/b', () => topic.publish(value))))
  t.deepEqual([(await messages.next()).value, (await messages.next()).value], sent)
  await follower.sync()
  // This is also the stored format.
  t.is(follower.getDataSync('/rooms/a/topic-messages', { encoding: 'utf8' }).data, 'bAQ==')
})
