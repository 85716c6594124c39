/**
 * While writes are frequent, a replica that waits for a txn gets it at once. The others get
 * batches.
 */
import test from 'ava'
import type { Session } from '../../../lib/app/session/session.js'
import { BURST_EVENTS } from '../../../lib/core/base/throttle.js'
import type { Input } from '../../../lib/core/replica/input.js'
import { DEFAULT_REPLICA_TIMING } from '../../../lib/core/replica/options.js'
import type { Pace } from '../../../lib/core/zab/options.js'
import { Lock } from '../../../lib/recipes/index.js'
import { Story } from './story.js'

const USUAL = DEFAULT_REPLICA_TIMING.pace!
/** With these delays, a txn that waits for its batch does not arrive during a test. */
const ENDLESS: Pace = { batchMs: 600_000, observerMsMax: 600_000, diskMs: 600_000 }
/** A write and its messages take less than this. */
const AT_ONCE_MS = 10
const LATENCIES = { networkLatencyMs: 0.05, diskLatencyMs: 0.05, viewLatencyMs: 0.01 }

class Scene {
  readonly story: Story
  readonly writer: Session

  constructor(story: Story, writer: Session) {
    this.story = story
    this.writer = writer
  }

  /** The writer is at the last observer. */
  static async begin(size: number, observers: number, pace: Pace): Promise<Scene> {
    const timing = { ...DEFAULT_REPLICA_TIMING, pace }
    const story = await Story.begin(size, { observers, timing, viewsPerProcess: 2, ...LATENCIES })
    const scene = new Scene(story, await story.open(size + observers))
    for (const path of ['/busy', '/a', '/a/b']) await story.settled(scene.writer.create(path))
    return scene
  }

  /** Writes to a znode that nobody watches. By default it writes until pacing has begun. */
  async write(count = 2 * BURST_EVENTS, pauseMs = 0): Promise<void> {
    for (let write = 0; write < count; write++) {
      await this.atOnce(this.writer.setData('/busy', 'x'))
      await this.story.run(pauseMs)
    }
  }

  atOnce<T>(promise: Promise<T>): Promise<T> {
    return this.story.settled(promise, AT_ONCE_MS)
  }

  /** The number of txns that the first View of a replica lacks. */
  lag(id: number): number {
    const { story } = this
    return story.tree(story.theLeader).lastZxid - story.process(id).views[0]!.position
  }

  /** The number of txns that a replica has applied, but not stored. */
  unstored(id: number): number {
    return this.story.tree(id).lastZxid - this.story.world.machine(id).disk.lastZxid
  }

  /** Returns a list that collects the inputs of a replica from now on. */
  inputsOf(id: number): Input[] {
    const inputs: Input[] = []
    const { replica } = this.story.process(id)
    const accept = replica.accept.bind(replica)
    replica.accept = (now, input) => {
      inputs.push(input)
      return accept(now, input)
    }
    return inputs
  }
}

function countOf(inputs: readonly Input[], kind: string): number {
  return inputs.filter((each) => (each.kind === 'message' ? each.message : each).kind === kind)
    .length
}

const PLACES: Readonly<Record<string, (story: Story) => number>> = {
  'the leader': (story) => story.theLeader,
  'a follower': (story) => story.followers[0]!,
  'another follower': (story) => story.followers[1]!,
  'an observer': () => 4,
}

type Watch = (zk: Session, watch: () => void) => unknown
type Change = (zk: Session) => Promise<unknown>

const WATCHES: readonly (readonly [Watch, Change])[] = [
  [(zk, watch) => zk.getDataSync('/a', { watch }), (zk) => zk.setData('/a', 'x')],
  [(zk, watch) => zk.existsSync('/new', { watch }), (zk) => zk.create('/new')],
  [(zk, watch) => zk.getChildrenSync('/new', { watch }), (zk) => zk.delete('/new')],
  [(zk, watch) => zk.addWatch('/a', 'persistent', watch), (zk) => zk.create('/a/c')],
  [(zk, watch) => zk.addWatch('/a', 'persistentRecursive', watch), (zk) => zk.create('/a/b/c')],
]

for (const [place, idOf] of Object.entries(PLACES)) {
  test(`at ${place}, requests and watches do not wait for a batch`, async (t) => {
    const scene = await Scene.begin(3, 2, ENDLESS)
    const id = idOf(scene.story)
    await scene.write()
    const zk = await scene.story.open(id)
    await scene.write(1)
    await scene.atOnce(zk.sync())
    t.is(scene.lag(id), 0)
    for (const [watch, change] of WATCHES) {
      const fired = new Promise<void>((resolve) => void watch(zk, resolve))
      await scene.write(4)
      t.true(scene.lag(id) > 0, 'writes that fire no watch are delayed')
      void change(scene.writer)
      await scene.atOnce(fired)
    }
  })

  test(`at ${place}, a new watch fires at once for a txn that was delayed before`, async (t) => {
    const scene = await Scene.begin(3, 2, ENDLESS)
    const zk = await scene.story.open(idOf(scene.story))
    await scene.write()
    await scene.atOnce(scene.writer.create('/new'))
    await scene.atOnce(new Promise((watch) => t.is(zk.existsSync('/new', { watch }), null)))
  })
}

test('a new leader knows the watches', async (t) => {
  const scene = await Scene.begin(3, 2, ENDLESS)
  const { story } = scene
  const zk = await story.open(4)
  const fired = new Promise((watch) => void zk.getDataSync('/a', { watch }))
  await story.run(AT_ONCE_MS)
  story.kill(story.theLeader)
  await story.settled(Promise.all([scene.writer.sync(), zk.sync()]))
  await scene.write()
  t.true(scene.lag(4) > 0)
  void scene.writer.setData('/a', 'x')
  await scene.atOnce(fired)
})

test('a watch counts while its thread lives, and a fired watch only until a heartbeat', async (t) => {
  const scene = await Scene.begin(1, 2, ENDLESS)
  const { story } = scene
  const thread = story.process(2).views[1]!
  const other = await story.settled(thread.view.openSession({}, { replica: undefined! }))
  await other.addWatch('/busy', 'persistent', () => undefined)
  const zk = await story.open(2)
  zk.getDataSync('/busy', { watch: () => undefined })
  await scene.write(2 * BURST_EVENTS, 200)
  t.is(scene.lag(2), 0)
  story.process(2).endView(thread)
  await story.run(100)
  await scene.write()
  t.true(scene.lag(2) > 0)
})

test('a lock passes between observers at once, without a message for each new watch', async (t) => {
  const scene = await Scene.begin(1, 3, ENDLESS)
  const sessions = [await scene.story.open(2), await scene.story.open(3)]
  await scene.write()
  const inputs = scene.inputsOf(1)
  const contend = async (zk: Session): Promise<void> => {
    const lock = new Lock(zk, '/lock')
    for (let round = 0; round < 20; round++) await lock.with(() => zk.sync())
  }
  await scene.story.settled(Promise.all(sessions.map(contend)), 40 * AT_ONCE_MS)
  t.true(countOf(inputs, 'watching') <= 4)
})

test('the end of a session and of its ephemerals reaches a watcher at once', async (t) => {
  const scene = await Scene.begin(1, 3, ENDLESS)
  const [owner, zk] = [await scene.story.open(2), await scene.story.open(3)]
  await scene.story.settled(owner.create('/owned', '', { ephemeral: true }).then(() => zk.sync()))
  const fired = new Promise((watch) => void zk.getDataSync('/owned', { watch }))
  await scene.write()
  scene.story.kill(2)
  await scene.story.until(() => scene.story.tree(1).get('/owned') === undefined, 'expiry', 20_000)
  await t.notThrowsAsync(scene.atOnce(fired))
})

test('occasional writes reach every View and every disk at once', async (t) => {
  const scene = await Scene.begin(3, 2, USUAL)
  await scene.story.run(BURST_EVENTS * USUAL.diskMs)
  for (let write = 0; write < 3 * BURST_EVENTS; write++) {
    await scene.write(1, write % 4 === 3 ? 1000 : 4)
    for (const id of scene.story.ids) t.deepEqual([scene.lag(id), scene.unstored(id)], [0, 0])
  }
})

test('of 15 observers, an idle one gets a batch every 50 ms, and stores one every 200 ms', async (t) => {
  const scene = await Scene.begin(1, 15, USUAL)
  const { story } = scene
  await scene.write(2 * BURST_EVENTS, 2)
  const [inputs, begun] = [scene.inputsOf(2), story.now]
  const written: { readonly at: number; readonly zxid: number }[] = []
  while (story.now < begun + 1000) {
    await scene.write(1, 10)
    written.push({ at: story.now, zxid: story.tree(1).lastZxid })
    const due = written.findLast(({ at }) => at <= story.now - 50)
    t.true(story.process(2).views[0]!.position >= (due?.zxid ?? 0))
  }
  t.true(countOf(inputs, 'proposal') <= 21)
  t.true(countOf(inputs, 'persisted') <= 6)
  await story.run(50)
  t.is(scene.lag(2), 0)
  await story.run(200)
  t.is(scene.unstored(2), 0)
})

test('only a quorum gets each proposal, and another voter steps in if one of it stalls', async (t) => {
  const scene = await Scene.begin(3, 1, { ...USUAL, batchMs: 100 })
  const { story } = scene
  const followers = story.followers.slice(0, 2)
  await scene.write()
  const inputs = followers.map((id) => scene.inputsOf(id))
  await scene.write(50)
  t.true(countOf(inputs.flat(), 'proposal') < 70)
  for (const id of followers) {
    story.block(id, story.theLeader)
    await story.settled(scene.writer.setData('/busy', 'x'), 100 + AT_ONCE_MS)
    await scene.write(20)
    story.heal()
  }
})

test('large txns are neither delayed nor left unstored', async (t) => {
  const scene = await Scene.begin(1, 2, ENDLESS)
  await scene.write()
  await scene.story.settled(scene.writer.setData('/busy', Buffer.alloc(300_000)))
  await scene.story.run(100)
  t.deepEqual([scene.lag(1), scene.lag(2), scene.unstored(2)], [0, 0, 0])
})

test('an observer that was killed with unstored txns gets them again', async (t) => {
  const scene = await Scene.begin(1, 1, ENDLESS)
  await scene.write()
  t.true(scene.unstored(2) > 0)
  scene.story.kill(2)
  scene.story.start(2)
  await t.notThrowsAsync(scene.story.calm())
})
