/**
 * An adopted replica that starts from the tree of its process, and shares it
 * (docs/internals/handover.md).
 */
import test from 'ava'
import type { ReplicaHandle, Session } from '../../../lib/app/session/session.js'
import { Random } from '../../../lib/core/base/random.js'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import { Disk } from '../../../lib/testing/disk.js'
import { DEFAULT_REPLICA_TIMING } from '../../../lib/core/replica/options.js'
import { SharedTree } from '../../../lib/core/replica/shared-tree.js'
import { BORROWED_ENTRIES_MAX, warmStartOf } from '../../../lib/core/replica/warm-start.js'
import type { Txn } from '../../../lib/core/tree/txn.js'
import { History } from '../../../lib/core/zab/history.js'
import { Journal } from '../../../lib/core/zab/journal.js'
import { garbled } from '../../simulation/sim/garbled.js'
import { Story } from './story.js'
import type { StoryOptions } from './story.js'

const SMALL_LOG = { logBytesBeforeSnapshot: 3000, logBytesRetained: 300, snapshotSliceBytes: 500 }

function begin(size: number, options: StoryOptions = {}): Promise<Story> {
  return Story.begin(size, { observers: 2, timing: DEFAULT_REPLICA_TIMING, ...options })
}

async function create(story: Story, session: Session, prefix: string, count: number) {
  for (let index = 0; index < count; index++)
    await story.settled(session.create(`/${prefix}${index}`, 'data'))
}

/** Makes the log grow, but not the tree. Only then are snapshots frequent. */
async function overwrite(story: Story, session: Session, count: number) {
  for (let index = 0; index < count; index++)
    await story.settled(session.setData('/', `${index}`.padEnd(100)))
}

function adopt(story: Story, host: number, voter: number): void {
  story.world.adopt(story.process(host), story.world.machine(voter))
}

function loadedOf(story: Story, id: number) {
  return story.process(id).replica.loaded!
}

test('an adopted voter reads no znode of its disk, and its process keeps one tree', async (t) => {
  const story = await begin(1, { bounds: SMALL_LOG })
  const session = await story.open(2)
  await create(story, session, 'a', 5)
  await overwrite(story, session, 100)
  const write = session.create('/during', 'data')
  story.kill(1)
  const { disk } = story.world.machine(1)
  disk.snapshot = { ...disk.snapshot!, nodes: [] }
  adopt(story, 2, 1)
  await story.settled(write)
  await create(story, session, 'b', 5)
  await story.calm()
  t.is(story.tree(1), story.tree(2))
  t.is(session.getChildrenSync('/').children.filter((name) => name !== 'zookeeper').length, 11)
  t.like(story.process(2).replica.status, { id: 2, role: 'observing', leader: 1 })
})

test('the txns that only the voter has reach the tree, and its observer then gets them too', async (t) => {
  const story = await begin(1)
  const [writer, reader] = [await story.open(3), await story.open(2)]
  await story.run(100)
  story.block(1, 2)
  await create(story, writer, 'a', 10)
  story.kill(1)
  story.heal()
  adopt(story, 2, 1)
  await story.settled(reader.sync())
  t.is(story.tree(1), story.tree(2))
  t.not(reader.existsSync('/a9'), null)
})

test('an observer that the voter’s log no longer reaches lends it no tree', async (t) => {
  const story = await begin(1, { bounds: SMALL_LOG })
  const writer = await story.open(3)
  await story.run(100)
  story.isolate(2)
  await story.run(4000)
  await create(story, writer, 'a', 1)
  await overwrite(story, writer, 100)
  story.kill(1)
  adopt(story, 2, 1)
  t.not(story.tree(1), story.tree(2))
  story.heal()
  await story.calm()
  t.truthy(story.tree(2).get('/a0'))
})

test('a voter whose txns differ from the tree’s at the same zxids loads its own disk', async (t) => {
  const story = await begin(1)
  await create(story, await story.open(2), 'a', 5)
  story.kill(1)
  const { disk } = story.world.machine(1)
  disk.entries = disk.entries.map((entry) => {
    const { time, origin, digest, body } = entry.txn
    return { ...entry, txn: { time: time + 1, origin, digest, body } }
  })
  disk.decided = disk.entries[0]!.zxid
  adopt(story, 2, 1)
  t.not(story.tree(1), story.tree(2))
})

test('both replicas finish their snapshots while writes never pause, and their disks load again', async (t) => {
  const story = await begin(1, { bounds: SMALL_LOG })
  const session = await story.open(3)
  await create(story, session, 'a', 5)
  story.kill(1)
  adopt(story, 2, 1)
  await story.calm()
  const taken = (id: number) => story.process(id).replica.status!.counters['snapshotsTaken']!
  const before = [taken(1), taken(2)]
  await overwrite(story, session, 300)
  t.true(taken(1) > before[0]! + 1 && taken(2) > before[1]! + 1)
  t.is(story.tree(1), story.tree(2))
  story.kill(2)
  for (const id of [1, 2]) story.start(id)
  await story.calm()
  t.is(story.tree(1).get('/')?.version, 300)
})

test('the log on the voter’s disk does not grow from one handover to the next', async (t) => {
  const story = await begin(1, { bounds: { ...SMALL_LOG, logBytesBeforeSnapshot: 8000 } })
  const machine = story.world.machine(1)
  let host = 2
  for (let round = 0; round < 12; round++) {
    // A new process gets a snapshot, so its log is too short for the voter to find its next
    // snapshot due.
    const next = host === 2 ? 3 : 2
    story.kill(next)
    story.world.machine(next).disk.rot = 'log'
    story.start(next)
    await story.calm()
    await overwrite(story, await story.open(next), 15)
    story.kill(1)
    if (round > 0) story.start(host)
    host = next
    adopt(story, host, 1)
    t.is(story.tree(1), story.tree(host))
    await story.run(3000)
    const { entries, base, meta } = machine.disk
    t.true(entries.length < 60, `round ${round}: ${entries.length}`)
    t.true(meta.registry.asOf >= base, 'the registrations of the trimmed entries are stored')
  }
})

test('without a leader, a new View of a replica that is behind the tree still gets the state', async (t) => {
  const story = await begin(3)
  const voter = story.followers[0]!
  const writer = await story.open(story.theLeader)
  story.kill(voter)
  adopt(story, 4, voter)
  await story.calm()
  story.isolate(4)
  await create(story, writer, 'a', 3)
  await story.run(100)
  t.true(loadedOf(story, 4).shared.isBehind)
  story.process(4).addView()
  await story.run(100)
  t.truthy(story.process(4).views[1]!.view.localState.tree.get('/a2'))
  story.heal()
  const { view } = story.process(4).views[1]!
  const session = await story.settled(view.openSession({}, { replica: {} as ReplicaHandle }))
  t.is(await story.settled(session.create('/after')), '/after')
})

test('a follower that is behind the tree can be elected, and goes on sharing it', async (t) => {
  const story = await begin(3)
  const leader = story.theLeader
  // Of two followers with the same log, the one with the higher id is elected.
  const voter = story.followers[1]!
  const session = await story.open(4)
  story.kill(voter)
  adopt(story, 4, voter)
  await story.calm()
  // The adopted voter logs a txn, but only the observer in its process learns that it is decided.
  const { history } = loadedOf(story, voter)
  const write = session.create('/a')
  await story.until(() => history.lastZxid > history.committed, 'proposal')
  story.block(leader, voter)
  await story.settled(write)
  t.true(loadedOf(story, voter).shared.isBehind)
  story.kill(leader)
  await story.until(() => story.leader !== undefined, 'leader')
  t.is(story.leader, voter)
  await story.settled(session.create('/b'))
  t.is(story.tree(voter), story.tree(4))
})

test('a deposed leader stops sharing when the other replica has followed a later one', async (t) => {
  const story = await begin(3)
  const first = story.theLeader
  const session = await story.open(4)
  story.kill(first)
  adopt(story, 4, first)
  await story.until(() => story.leader !== undefined, 'leader')
  while (story.leader !== first) {
    const leader = story.theLeader
    await story.calm()
    story.kill(leader)
    await story.until(() => story.leader !== undefined, 'leader')
    story.start(leader)
  }
  await story.calm()
  t.is(story.tree(first), story.tree(4))
  story.process(first).actor.pause()
  await story.settled(session.create('/a'), 30_000)
  story.process(first).resume()
  await story.run(100)
  await story.calm()
  t.not(story.tree(first), story.tree(4))
})

for (const victim of ['first', 'second'] as const) {
  test(`a damaged txn is noticed by the replica that commits it ${victim}, and no View sees it`, async (t) => {
    const story = await begin(3)
    const voter = story.followers[0]!
    const [writer, reader] = [await story.open(story.theLeader), await story.open(4)]
    story.kill(voter)
    adopt(story, 4, voter)
    await story.calm()
    const machine = story.world.machine(voter)
    machine.garble = (message) => {
      if (message.kind !== 'proposal') return message
      machine.garble = undefined
      machine.disk.wrongTxns = message.entries.map(garbled)
      return { ...message, entries: machine.disk.wrongTxns }
    }
    const late = story.process(victim === 'first' ? 4 : voter)
    late.actor.pause()
    await story.settled(writer.create('/a', 'data'))
    await story.run(100)
    late.resume()
    await story.run(100)
    await story.calm()
    t.is(reader.getDataSync('/a', { encoding: 'utf8' }).data, 'data')
    t.false(machine.isWrong(loadedOf(story, voter).history))
  })
}

test('the log is kept for a replica that is several send windows behind the tree', async (t) => {
  const story = await begin(1, { bounds: { ...SMALL_LOG, learnerWindowBytes: 6000 } })
  const session = await story.open(3)
  story.kill(1)
  adopt(story, 2, 1)
  await story.calm()
  story.process(2).actor.pause()
  await overwrite(story, session, 100)
  story.process(2).resume()
  await story.run(100)
  await story.calm()
  t.is(story.tree(1), story.tree(2))
})

test('a warm start takes only the end of a long log', (t) => {
  const entries = Array.from({ length: 2 * BORROWED_ENTRIES_MAX }, (_, index) => {
    return { zxid: makeZxid(1, index + 1), txn: { digest: index } as never }
  })
  const empty = new Disk(new Random(1)).recover()
  const decided = entries.at(-1)!.zxid
  const meta = { ...empty.meta, acceptedEpoch: 1, currentEpoch: 1 }
  const recovered = { ...empty, meta, entries, decided }
  const log = new History<Txn>(recovered, decided, new Journal(), () => 1)
  const started = warmStartOf(
    recovered,
    SharedTree.of({ lastZxid: decided } as never, log, undefined),
  )
  t.is(started?.entries.length, BORROWED_ENTRIES_MAX)
  t.like(started, {
    base: makeZxid(1, BORROWED_ENTRIES_MAX),
    meta: { registry: { asOf: started?.base } },
  })
})
