/** What uses up epochs, and what happens at their end. */
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import {
  COUNTER_MAX,
  EPOCH_MAX,
  EPOCHS_LOW,
  clockZxid,
  counterOf,
  epochOf,
} from '../../../lib/core/protocol/zxid.js'
import { Story } from './story.js'

const HOUR_MS = 3_600_000

/**
 * Kills the replicas, calls `whileDown`, starts them again, and returns the zxid of a new write.
 */
async function restart(story: Story, ids = [1], whileDown?: () => unknown): Promise<number> {
  for (const id of ids) story.kill(id)
  await story.run(10)
  await whileDown?.()
  for (const id of ids) story.start(id)
  await story.calm()
  return (await story.open(1)).id
}

function setEpoch(story: Story, ids: readonly number[], epoch: number): void {
  for (const id of ids) {
    const { disk } = story.world.machine(id)
    disk.meta = { ...disk.meta, acceptedEpoch: epoch, currentEpoch: epoch }
  }
}

test('the only voter keeps its epoch after its first starts, and its observers follow', async (t) => {
  const story = await Story.begin(1, { observers: 2, bounds: { startsWithNewEpoch: 3 } })
  const tokens = []
  for (let start = 2; start <= 8; start++) tokens.push(await restart(story))
  t.deepEqual(story.epochs, [1, 2, 3, 3, 3, 3, 3, 3])
  t.deepEqual(
    tokens,
    [...new Set(tokens)].toSorted((a, b) => a - b),
  )
})

test('the only voter takes a new epoch after an hour without a txn', async (t) => {
  const story = await Story.begin(1, { bounds: { startsWithNewEpoch: 0 } })
  await restart(story, [1], () => story.run(HOUR_MS - 60_000))
  await restart(story, [1], () => story.run(HOUR_MS))
  t.deepEqual(story.epochs, [1, 1, 2])
})

test('a start that has ended before its first txn wastes no epoch', async (t) => {
  const story = await Story.begin(1, { bounds: { startsWithNewEpoch: 0 } })
  const token = await restart(story, [1], async () => {
    setEpoch(story, [1], 2)
    await story.run(2 * HOUR_MS)
  })
  t.is(epochOf(token), 2)
})

test('a kept epoch ends with its counter', async (t) => {
  const story = await Story.begin(1, { bounds: { startsWithNewEpoch: 0, counterMax: 7 } })
  let last = 0
  for (let start = 0; start < 20; start++) {
    const token = await restart(story)
    t.true(token > last && counterOf(token) <= 7)
    last = token
  }
  t.true(epochOf(last) > 5 && epochOf(last) < 15, `${epochOf(last)}`)
})

test('several voters take a new epoch at each election', async (t) => {
  const story = await Story.begin(3, { bounds: { startsWithNewEpoch: 0 } })
  await restart(story, story.ids)
  await restart(story, story.ids)
  t.deepEqual(story.epochs, [1, 2, 3])
})

test('an old copy leaves its epoch when an observer has later txns of it', async (t) => {
  const story = await Story.begin(1, { observers: 1, bounds: { startsWithNewEpoch: 0 } })
  const machine = story.world.machine(1)
  const copy = machine.disk.copy(new Random(1))
  const zk = await story.open(2)
  for (let n = 0; n < 20; n++) await story.settled(zk.create(`/${n}`))
  await story.calm()
  const { lastZxid } = story.tree(2)
  story.kill(1)
  machine.disk = copy
  story.start(1)
  await story.run(500)
  t.true((await story.open(1)).id > lastZxid)
  t.is(story.tree(2).lastZxid, lastZxid, 'the observer keeps the txns that only it has')
})

for (const epoch of [EPOCH_MAX - EPOCHS_LOW, EPOCH_MAX - 1]) {
  test(`with ${EPOCH_MAX - 1 - epoch} epochs left, the only voter keeps its epoch at every start`, async (t) => {
    const story = await Story.begin(1)
    const first = await restart(story, [1], () => setEpoch(story, [1], epoch))
    const second = await restart(story, [1], () => story.run(2 * HOUR_MS))
    t.deepEqual([epochOf(first), epochOf(second)], [epoch, epoch])
    t.true(second > first && Number.isSafeInteger(second))
  })
}

test('several voters use the last epoch, and then fail with an error that names the way out', async (t) => {
  const story = await Story.begin(3)
  const token = await restart(story, story.ids, () => setEpoch(story, story.ids, EPOCH_MAX - 2))
  t.is(epochOf(token), EPOCH_MAX - 1)
  await t.throwsAsync(restart(story, story.ids), {
    message: /used its last epoch.*vivarium export/,
  })
})

test('the first zxid of instances follows the clock until 2140, and is that of 0.4.0 until 2035', (t) => {
  const zxidAt = (wall: number): number => clockZxid(wall, COUNTER_MAX)
  t.is(epochOf(zxidAt(Date.UTC(2035, 0))), (Date.UTC(2035, 0) - Date.UTC(2026, 0)) / 300_000)
  for (let wall = Date.UTC(2027, 0); wall < Date.UTC(2140, 0); wall += 1000 * HOUR_MS) {
    t.true(zxidAt(wall + 1000) > zxidAt(wall))
    t.true(epochOf(zxidAt(wall + HOUR_MS + 1)) > epochOf(zxidAt(wall)))
  }
  t.true(epochOf(zxidAt(Date.UTC(2130, 0))) < EPOCH_MAX - EPOCHS_LOW)
  t.true(epochOf(zxidAt(Date.UTC(9999, 0))) < EPOCH_MAX - 100_000)
})
