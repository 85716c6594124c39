/**
 * Members behind a line of 1 Mbit/s, under virtual time. A slow member does not count as silent,
 * and does not delay the others.
 */
import test from 'ava'
import { op } from '../../../../lib/app/api/op.js'
import type { Session } from '../../../../lib/app/session/session.js'
import { Leading } from '../../../../lib/core/zab/leading.js'
import { Story } from '../../replica/story.js'
import { SlowLines } from './slow-lines.js'

const SLOW = 125_000
const FAST = 125_000_000
const MIB = 1024 * 1024

/**
 * Creates one znode after the other. The returned function stops that, and returns how many ms each
 * create took.
 */
function writeOn(story: Story, session: Session, name: string): () => number[] {
  const times: number[] = []
  let isOver = false
  const next = async (): Promise<void> => {
    while (!isOver) {
      const since = story.now
      await session.create(`/${name}-${times.length}`)
      times.push(story.now - since)
    }
  }
  void next()
  return () => {
    isOver = true
    return times
  }
}

const VALUES: readonly (readonly [string, number, number])[] = [
  ['a value of 1 MiB over lines of 1 Mbit/s', SLOW, MIB],
  ['a multi of 4 MB over lines of 1 Mbit/s', SLOW, 4_000_000],
  // On this line even a ping takes seconds, because it waits for the data in the kernel's buffer.
  ['a value of 200 kB over lines of 64 kbit/s', 8000, 200_000],
]

for (const [what, bytesPerSecond, bytes] of VALUES) {
  test(`${what} does not cause an election, and takes as long as the line needs for its bytes`, async (t) => {
    const story = await Story.begin(3)
    const session = await story.open(story.theLeader)
    new SlowLines(story, () => bytesPerSecond)
    const data = Buffer.alloc(bytes / 4)
    const since = story.now
    const write = session.multi([1, 2, 3, 4].map((index) => op.create(`/${index}`, data)))
    const neededMs = (bytes * 1000) / bytesPerSecond
    await story.settled(write, 10 * neededMs)
    t.true(story.now - since < 1.1 * neededMs, `${story.now - since} ms for ${neededMs}`)
    t.is(story.epochs.length, 1)
  })
}

test('while a member on a slow line requests a large write, small writes pass, also its own', async (t) => {
  const story = await Story.begin(3)
  const [slow = 0, other = 0] = story.followers
  const [large, small] = [await story.open(slow), await story.open(slow)]
  const others = await story.open(other)
  new SlowLines(story, (...ends) => (ends.includes(slow) ? SLOW : FAST))
  const write = large.create('/large', Buffer.alloc(MIB))
  await story.run(100)
  const [own, elsewhere] = [writeOn(story, small, 'own'), writeOn(story, others, 'other')]
  // The value is on its way to the leader until then.
  await story.until(() => story.tree(story.theLeader).znodes.has('/large'), 'value', 60_000)
  t.true(own().length > 10)
  t.true(Math.max(...own()) < 1000, String(own()))
  t.true(Math.max(...elsewhere()) < 200, String(elsewhere()))
  // Then it returns as a txn.
  await story.settled(write, 60_000)
  t.is(story.epochs.length, 1)
  t.is(small.state, 'connected')
})

test('a snapshot for a member on a slow line delays no other member', async (t) => {
  const bounds = { logBytesBeforeSnapshot: 100_000, logBytesRetained: 0 }
  const story = await Story.begin(3, { bounds })
  const [slow = 0, other = 0] = story.followers
  const session = await story.open(other)
  story.kill(slow)
  for (let index = 0; index < 10; index++)
    await story.settled(session.create(`/${index}`, Buffer.alloc(100_000, index)))
  await story.run(5000)
  new SlowLines(story, (...ends) => (ends.includes(slow) ? SLOW : FAST))
  story.start(slow)
  const others = writeOn(story, session, 'other')
  await story.until(() => story.isServing(slow), 'member', 60_000)
  t.is(story.process(slow).replica.status?.counters['snapshotsReceived'], 1)
  t.true(others().length > 100)
  t.true(Math.max(...others()) < 200, String(others()))
  t.is(story.epochs.length, 1)
})

test('a quorum catches up over a slow line even if that takes longer than every timeout', async (t) => {
  const story = await Story.begin(3)
  const [slow = 0, other = 0] = story.followers
  const { theLeader } = story
  const session = await story.open(theLeader)
  story.kill(slow)
  for (let index = 0; index < 20; index++)
    await story.settled(session.create(`/${index}`, Buffer.alloc(100_000, index)))
  story.kill(other)
  await story.until(() => story.leader === undefined, 'end of the reign')
  new SlowLines(story, () => SLOW)
  story.start(slow)
  const resignations = (): number | undefined =>
    story.process(theLeader).replica.status?.counters['resignations']
  const before = resignations()
  await story.until(() => story.isServing(slow), 'quorum', 30_000)
  t.is(resignations(), before, 'in one attempt')
})

test('requests to a leader that left and returned take effect once, in order', async (t) => {
  const story = await Story.begin(3)
  const [slow = 0] = story.followers
  const leader = story.process(story.theLeader)
  const session = await story.open(slow)
  new SlowLines(story, (...ends) => (ends.includes(slow) ? SLOW : FAST))
  const writes: Promise<string>[] = []
  for (const bytes of [100_000, 10, 300_000, 10]) {
    writes.push(session.create('/n-', Buffer.alloc(bytes), { sequential: true }))
    // Each request is sent as a message of its own.
    await story.run(1)
  }
  await story.run(700)
  // The first two requests arrive while there is no leader and are ignored. The others arrive when
  // there is one again.
  const role = leader.replica.loaded?.zab.role
  if (role instanceof Leading) role.resign('the test says so')
  const paths = await story.settled(Promise.all(writes), 60_000)
  t.deepEqual(paths, ['/n-0000000000', '/n-0000000001', '/n-0000000002', '/n-0000000003'])
  t.deepEqual([leader.id, story.epochs.length], [story.leader, 2])
})
