/** When a leader with a slow disk stays, and when it hands over. */
import test from 'ava'
import { Story } from './story.js'

const MIB = 1024 * 1024

/** Keeps writing `bytes` at a follower. Returns the new epochs and the longest write. */
async function load(story: Story, ms: number, bytes: number, change: () => Promise<void>) {
  const zk = await story.open(story.followers[0]!, 60_000)
  const data = Buffer.alloc(bytes)
  const epochs = story.epochs.length
  let longestMs = 0
  let isOver = false
  const write = (): void => {
    const begun = story.now
    void zk.setData('/', data).then(() => {
      longestMs = Math.max(longestMs, story.now - begun)
      if (!isOver) zk.clock.setTimer(100, write)
    })
  }
  write()
  await change()
  longestMs = 0
  await story.run(ms)
  isOver = true
  return { elections: story.epochs.length - epochs, longestMs }
}

function begin(): Promise<Story> {
  return Story.begin(3, { blocksOnDisk: true, throughWire: false })
}

/** The first slow write blocks the thread, so it is shorter than the election timeout. */
async function slowDown(story: Story, ids: readonly number[], fsyncMs: number): Promise<void> {
  for (const ms of [300, fsyncMs]) {
    for (const id of ids) story.world.machine(id).fsyncMs = ms
    await story.run(1500)
  }
}

test('a leader stays while its slow disk delays nobody', async (t) => {
  const story = await begin()
  const { elections, longestMs } = await load(story, 30_000, 10, () =>
    slowDown(story, [story.theLeader], 4000),
  )
  t.is(elections, 0)
  t.true(longestMs < 20, `${longestMs}`)
})

test('a leader hands over if its disk blocks it again and again', async (t) => {
  const story = await begin()
  const slow = story.theLeader
  const { elections } = await load(story, 60_000, 10, () => slowDown(story, [slow], 7000))
  t.is(elections, 1)
  t.not(story.theLeader, slow)
})

test('equally slow disks keep their leader, although they block it', async (t) => {
  const story = await begin()
  const { elections } = await load(story, 120_000, 10, () => slowDown(story, story.ids, 7000))
  t.is(elections, 0)
})

test('a leader hands over before its slow snapshot stops all writes', async (t) => {
  const story = await begin()
  const slow = story.theLeader
  const zk = await story.open(slow, 60_000)
  for (let count = 0; count < 30; count += 1)
    await story.settled(zk.create(`/${count}`, Buffer.alloc(MIB / 4)))
  const { elections, longestMs } = await load(story, 30_000, MIB, () =>
    slowDown(story, [slow], 1500),
  )
  t.is(elections, 1)
  t.true(longestMs < 1000, `${longestMs}`)
})
