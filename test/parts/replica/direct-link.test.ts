/** The View of an observer talks to the leader directly (docs/internals/direct-link.md). */
import test from 'ava'
import type { Session } from '../../../lib/app/session/session.js'
import { assert } from '../../../lib/core/base/assert.js'
import { BURST_EVENTS } from '../../../lib/core/base/throttle.js'
import type { DirectBatch } from '../../../lib/core/replica/direct-link.js'
import { DEFAULT_REPLICA_TIMING } from '../../../lib/core/replica/options.js'
import type { SimulatedDirectLink } from '../../../lib/testing/direct-link.js'
import { Story } from './story.js'
import type { StoryOptions } from './story.js'

const LATENCIES = { networkLatencyMs: 0.05, diskLatencyMs: 0.05, viewLatencyMs: 0.01 }
const { batchMs, observerMsMax } = DEFAULT_REPLICA_TIMING.pace!

class Scene {
  readonly story: Story
  readonly id: number
  readonly zk: Session

  constructor(story: Story, id: number, zk: Session) {
    this.story = story
    this.id = id
    this.zk = zk
  }

  /** The session is at the only observer, whose replica is paced. */
  static async begin(size = 1, options?: StoryOptions): Promise<Scene> {
    const timing = DEFAULT_REPLICA_TIMING
    const all = { observers: 1, hasDirectLinks: true, timing, ...LATENCIES, ...options }
    const story = await Story.begin(size, all)
    const scene = new Scene(story, size + 1, await story.open(size + 1))
    await story.settled(scene.zk.create('/a'))
    await scene.write(2 * BURST_EVENTS)
    return scene
  }

  get link(): SimulatedDirectLink {
    return [...this.story.world.directLinks.open.values()][0]!
  }

  get view() {
    return this.story.process(this.id).views[0]!
  }

  get route() {
    return this.view.view.status().route
  }

  /** The number of txns that the View has and its replica lacks. */
  get lead(): number {
    return this.view.position - this.story.tree(this.id).lastZxid
  }

  async write(count: number): Promise<void> {
    for (let made = 0; made < count; made++) await this.story.settled(this.zk.setData('/a', 'x'))
  }
}

test('frequent writes bypass the observer’s replica, which still gets them', async (t) => {
  const scene = await Scene.begin()
  t.is(scene.route, 'direct')
  const positions = new Set<number>()
  for (const endAt = scene.story.now + 4 * observerMsMax; scene.story.now < endAt;) {
    await scene.write(1)
    await scene.story.run(1)
    positions.add(scene.story.tree(scene.id).lastZxid)
  }
  t.true(positions.size >= 4 && positions.size <= 6, `${positions.size} batches`)
  await scene.story.run(batchMs + 1)
  t.is(scene.lead, 0)
})

test('a View with a link lags no more behind the writes of others than one without', async (t) => {
  const scene = await Scene.begin()
  const other = await scene.story.open(1)
  await scene.write(BURST_EVENTS)
  const { mzxid } = await scene.story.settled(other.setData('/a', 'y'))
  await scene.story.run(batchMs + 1)
  t.is(scene.view.position, mzxid)
})

for (const fault of ['break', 'leader’s death'])
  test(`calls keep their order and apply once, after a ${fault} at any message`, async (t) => {
    let step = 0
    for (let left = -1; left < 0; step++) {
      const scene = await Scene.begin(fault === 'break' ? 1 : 3, { seed: step } as never)
      const { story, zk, link } = scene
      const { version } = zk.existsSync('/a')!
      left = step
      link.beforeMessage = () => {
        if (left-- !== 0) return
        if (fault === 'break') link.break(step % 2 === 0 ? 0 : 3)
        else story.world.scheduler.after(0, () => story.kill(link.leader.id))
      }
      const calls: Promise<number | undefined>[] = []
      for (let made = 0; made < 4; made++) {
        calls.push(zk.setData('/a', 'x').then((stat) => stat.version - version))
        calls.push(zk.sync().then(() => undefined))
        await story.run(0.1)
      }
      const results = await story.settled(Promise.all(calls))
      t.deepEqual(results.filter(Boolean), [1, 2, 3, 4], `at message ${step}`)
      await story.calm()
      t.is(zk.existsSync('/a')!.version, version + 4)
    }
    t.true(step > 3)
  })

test('a replica whose leader has died gets the writes that have resolved in its View', async (t) => {
  const scene = await Scene.begin()
  t.true(scene.lead > 0)
  scene.story.kill(1)
  await scene.story.run(500)
  t.is(scene.lead, 0)
  t.is(scene.story.world.machine(scene.id).disk.lastZxid, scene.view.position)
})

test('a large write takes the replica’s route, and overtakes nothing', async (t) => {
  const { story, zk } = await Scene.begin()
  const calls = []
  for (const bytes of [1, 100_000, 1]) {
    calls.push(zk.setData('/a', Buffer.alloc(bytes)))
    await story.run(0.01)
  }
  const stats = await story.settled(Promise.all(calls))
  t.deepEqual(
    stats.map(({ version, dataLength }) => [version - stats[0]!.version, dataLength]),
    [
      [0, 1],
      [1, 100_000],
      [2, 1],
    ],
  )
})

test('a connection that no member has named cannot write', async (t) => {
  const { story, zk, link } = await Scene.begin()
  const batches: DirectBatch[] = []
  link.send = (batch) => void batches.push(batch)
  void zk.delete('/a')
  await story.run(1)
  const send = async (id: number): Promise<boolean> => {
    story.process(1).input({ kind: 'directBatch', id, batch: batches[0]! })
    await story.run(1)
    return story.tree(1).get('/a') === undefined
  }
  t.false(await send(link.id + 1))
  t.true(await send(link.id))
})

test('a replica with two Views has no link', async (t) => {
  const scene = await Scene.begin(1, { viewsPerProcess: 2 })
  t.is(scene.route, 'replica')
})

test('a View dials again after a break', async (t) => {
  const scene = await Scene.begin()
  scene.link.break()
  await scene.write(3)
  t.is(scene.route, 'replica')
  await scene.story.run(1000)
  await scene.write(3)
  t.is(scene.route, 'direct')
})

test('a View discards a snapshot that its link has overtaken', async (t) => {
  const scene = await Scene.begin()
  const { story, zk, view } = scene
  const { position } = view
  t.true(scene.lead > 0)
  const output = { kind: 'diverged', zxid: 0 } as const
  story.process(scene.id).input({ kind: 'view', view: view.number, output })
  const { snapshots } = view
  await story.until(() => view.snapshots > snapshots, 'snapshot')
  t.is(view.position, position)
  await scene.write(1)
  await story.calm()
  t.is(zk.existsSync('/a')!.mzxid, story.tree(1).get('/a')!.mzxid)
})

test('a blocked thread delays neither its write nor its replica, if the leader dies', async (t) => {
  const scene = await Scene.begin(3)
  const { story, zk, view, link } = scene
  t.true(scene.lead > 0)
  link.beforeMessage = () => story.kill(link.leader.id)
  const created = zk.create('/b')
  await story.run(0)
  view.actor.pause()
  await story.run(1)
  t.is(scene.lead, 0)
  await story.until(() => story.tree(scene.id).get('/b') !== undefined, 'znode')
  view.actor.resume()
  t.is(await story.settled(created), '/b')
  await scene.write(3)
})

test('a broken invariant of the link fails the session, and throws to no caller', async (t) => {
  const scene = await Scene.begin()
  const failures: string[] = []
  scene.story.world.listener.failed = (what) => void failures.push(what)
  scene.link.send = () => assert(false, 'planted')
  const failure = scene.zk.setData('/a', 'x').catch((error: unknown) => error)
  t.true((await scene.story.settled(failure)) instanceof Error)
  t.deepEqual(failures, ['view failure'])
  t.is(scene.zk.state, 'failed')
  t.is(scene.view.view.status().error?.message, 'planted')
})

test('a replica that closes stores the writes that have resolved in its View', async (t) => {
  const scene = await Scene.begin()
  t.true(scene.lead > 0)
  scene.story.process(scene.id).close()
  await scene.story.run(1)
  t.is(scene.story.world.machine(scene.id).disk.lastZxid, scene.view.position)
})

test('after a burst, writes that are further apart than the lag reach others at once', async (t) => {
  const scene = await Scene.begin(1, { observers: 2 })
  const { story } = scene
  const lags: number[] = []
  for (let made = 0; made < 100; made++) {
    await scene.write(1)
    await story.run(1)
    lags.push(story.tree(1).lastZxid - story.process(3).views[0]!.position)
    await story.run(2 * batchMs + 1)
  }
  t.deepEqual(new Set(lags.slice(50)), new Set([0]))
})
