/**
 * Snapshots that take longer than any timeout, and members that fall behind while they receive one.
 * In the end all members are up to date.
 */
import test from 'ava'
import type { Session } from '../../../lib/app/session/session.js'
import { DEFAULT_TIMING } from '../../../lib/core/zab/options.js'
import { SYSTEM_ZNODES } from '../../simulation/model/system.js'
import { Story } from './story.js'
import type { StoryOptions } from './story.js'

const INIT_MS = 1000
const SILENCE_MS = 1000
/** Each slice contains one znode, and each round trip transfers four slices. */
const SLOW: StoryOptions = {
  networkLatencyMs: 20,
  timing: { ...DEFAULT_TIMING, tickMs: 50, silenceMs: SILENCE_MS, initMs: INIT_MS },
  bounds: { logBytesBeforeSnapshot: 2000, logBytesRetained: 500, snapshotSliceBytes: 150 },
}
const ZNODES = 400

/** Writes many znodes, and then so much log that the members trim it. */
async function fill(story: Story, session: Session): Promise<void> {
  const data = 'x'.repeat(100)
  const creates = Array.from({ length: ZNODES }, (_, n) => session.create(`/${n}`, data))
  await story.settled(Promise.all(creates), 60_000)
  const sets = Array.from({ length: 100 }, () => session.setData('/0', 'x'.repeat(3000)))
  await story.settled(Promise.all(sets), 60_000)
  await story.settled(session.setData('/0', data))
  await story.run(5000)
}

/** An ensemble in which one follower was away for so long that it needs a snapshot. */
async function begin(): Promise<{ readonly story: Story; readonly late: number }> {
  const story = await Story.begin(3, SLOW)
  const [late = 0, other = 0] = story.followers
  const session = await story.open(other)
  story.kill(late)
  await fill(story, session)
  return { story, late }
}

function snapshotsReceived(story: Story, id: number): number {
  return story.process(id).replica.status?.counters['snapshotsReceived'] ?? 0
}

test('a snapshot that takes longer than every timeout arrives at the first attempt', async (t) => {
  // ZOOKEEPER-1697, 1521: a timeout ended each transfer of a large snapshot, so it began again and
  // again.
  const { story, late } = await begin()
  const leader = story.theLeader
  story.start(late)
  const since = story.now
  await story.until(() => story.isServing(late), 'member', 60_000)
  t.true(story.now - since > 2 * INIT_MS, `${story.now - since} ms`)
  t.is(snapshotsReceived(story, late), 1)
  t.is(story.leader, leader)
  await story.calm()
})

test('two members can get a slow snapshot at the same time while the ensemble accepts writes', async (t) => {
  const story = await Story.begin(5, SLOW)
  const [one = 0, two = 0, other = 0] = story.followers
  const session = await story.open(other)
  story.kill(one)
  story.kill(two)
  await fill(story, session)
  story.start(one)
  story.start(two)
  let count = 0
  while (!story.isServing(one) || !story.isServing(two)) {
    await story.settled(session.setData('/0', `${count}`), 1000)
    await story.run(50)
    count += 1
    if (count > 1000) return t.fail('they never joined')
  }
  t.true(count > 10)
  await story.calm()
  t.is(story.epochs.length, 1)
})

test('a member catches up although the log is trimmed again and again before it gets there', async (t) => {
  // Each time the learner has its snapshot, the log that it needs next was trimmed.
  const { story, late } = await begin()
  const session = await story.open(story.followers.find((id) => id !== late) ?? 0)
  story.start(late)
  const data = 'y'.repeat(200)
  let count = 0
  while (!story.isServing(late)) {
    const writes = Array.from({ length: 10 }, (_, n) => session.setData(`/${n}`, data))
    await story.settled(Promise.all(writes), 2000)
    count += 1
    if (count > 2000) return t.fail('it never caught up')
  }
  const snapshots = snapshotsReceived(story, late)
  t.true(snapshots === 1 || snapshots === 2, `${snapshots} snapshots`)
  // The learner stays up to date: new writes reach it.
  for (let n = 0; n < 20; n++) await story.settled(session.setData(`/${n}`, 'z'), 2000)
  await story.calm()
})

test('if the sender of a snapshot is silent, the member gets one from the next leader', async (t) => {
  const { story, late } = await begin()
  const leader = story.theLeader
  story.start(late)
  await story.run(1000)
  t.false(story.isServing(late))
  story.kill(leader, 60_000)
  await story.until(() => story.isServing(late), 'member', 60_000)
  t.not(story.leader, leader)
  story.start(leader)
  await story.calm()
  t.is(story.tree(late).size, ZNODES + SYSTEM_ZNODES.size)
})

test('changes of parents, children and sessions during a snapshot are exact afterwards, including counters', async (t) => {
  // ZOOKEEPER-3125, 3145, 3249, 3144: wrong pzxids, repeated sequence numbers, ephemerals without
  // an owner.
  const { story, late } = await begin()
  const writer = story.followers.find((id) => id !== late) ?? 0
  const session = await story.open(writer)
  await story.settled(session.create('/p'))
  await story.settled(session.create('/p/c'))
  const owner = await story.open(writer)
  await story.settled(owner.create('/p/e', '', { ephemeral: true }))
  story.start(late)
  await story.run(500)
  t.false(story.isServing(late), 'the first rows are gone, and the last are to come')
  await story.settled(session.delete('/p/c'))
  await story.settled(owner.close())
  const passing = await story.open(writer)
  await story.settled(passing.create('/p/s-', '', { ephemeral: true, sequential: true }))
  await story.settled(passing.close())
  t.false(story.isServing(late))
  await story.until(() => story.isServing(late), 'member', 60_000)
  await story.calm()
  t.is(snapshotsReceived(story, late), 1)
  t.deepEqual(story.tree(late).get('/p')?.stat, story.tree(writer).get('/p')?.stat)
  t.deepEqual(story.tree(late).get('/p')?.childNames ?? [], [])
  const mine = await story.open(late)
  t.is(await story.settled(mine.create('/p/s-', '', { sequential: true })), '/p/s-0000000003')
})
