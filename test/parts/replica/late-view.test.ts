/** A View that was attached while its replica served, like that of a worker thread. */
import test from 'ava'
import type { WatchEvent } from '../../../lib/core/protocol/watch-event.js'
import type { ReplicaHandle } from '../../../lib/app/session/session.js'
import { Story } from './story.js'

test('the watches of a View that was attached later report every change, also under a new leader', async (t) => {
  const story = await Story.begin(3)
  const [id = 0] = story.followers
  const process = story.process(id)
  process.addView()
  const view = process.views[1]!.view
  const session = await story.settled(view.openSession({}, { replica: {} as ReplicaHandle }))
  await story.settled(session.create('/a'))
  const events: WatchEvent[] = []
  await story.settled(session.addWatch('/a', 'persistent', (event) => void events.push(event)))
  const writer = await story.open(story.theLeader)
  const writes = Array.from({ length: 10 }, () => writer.setData('/a', 'x'))
  for (const write of writes) write.catch(() => undefined)
  const { history } = process.replica.loaded!
  await story.until(() => history.lastZxid >= history.committed + 10, 'proposals')
  story.kill(story.theLeader)
  await story.until(() => story.isServing(id) && history.committed === history.lastZxid, 'leader')
  await story.run(100)
  t.is(events.length, 10)
})

test('a View’s snapshot begins again if its replica gets the leader’s snapshot meanwhile', async (t) => {
  const shortLog = { logBytesBeforeSnapshot: 2000, logBytesRetained: 0 }
  const bounds = { ...shortLog, snapshotSliceBytes: 100, viewCreditBytes: 200 }
  const story = await Story.begin(3, { bounds })
  const [id = 0] = story.followers
  const writer = await story.open(story.theLeader)
  story.process(id).addView()
  const { actor, view } = story.process(id).views[1]!
  actor.pause()
  story.isolate(id)
  await story.run(5000)
  for (let name = 0; name < 40; name++) await story.settled(writer.create(`/${name}`))
  await story.settled(writer.setData('/0', 'x'.repeat(500_000)))
  await story.run(1000)
  story.heal()
  await story.calm()
  t.is(story.process(id).replica.status?.counters['snapshotsReceived'], 1)
  actor.resume()
  await story.until(() => view.localState.isLoaded, 'state in the View')
  t.is(view.localState.tree.digest, story.tree(id).digest)
})
