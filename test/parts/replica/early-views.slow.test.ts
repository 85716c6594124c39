/** Views that load the state from the disk of their replica while it does so too. */
import test from 'ava'
import { DATA_BYTES_MAX, REPLACED_BYTES_MAX } from '../../../lib/core/base/limits.js'
import { Random } from '../../../lib/core/base/random.js'
import { loadTree } from '../../../lib/core/replica/load.js'
import type { ViewInput } from '../../../lib/core/replica/view-message.js'
import { LocalState } from '../../../lib/app/session/state/local-state.js'
import { Disk } from '../../../lib/testing/disk.js'
import { Story } from './story.js'

function give(state: LocalState, input: ViewInput): void {
  if (input.kind === 'snapshotBegin') state.beginSnapshot()
  if (input.kind === 'snapshotNodes') state.loadSnapshot(input.nodes)
  if (input.kind === 'snapshotTxns') state.replaySnapshot(input.tail, input.entries)
  if (input.kind === 'snapshotEnd') state.endSnapshot(input.tail, input.entries)
  if (input.kind === 'txns') for (const entry of input.entries) state.apply(entry)
}

test('a fuzzy snapshot and the decided log make the same state in a View as in its replica', async (t) => {
  const story = await Story.begin(1)
  const session = await story.open(1)
  for (const name of ['a', 'b', 'c', 'd']) await story.settled(session.create(`/${name}`))
  const process = story.process(1)
  const { tree, history } = process.replica.loaded!
  const walk = tree.walk(tree.lastZxid)
  const nodes = [walk.next(300)]
  await story.settled(session.setData('/d', 'changed'))
  await story.settled(session.delete('/a'))
  while (!walk.done) nodes.push(walk.next(300))
  const tail = tree.tail(walk.start)
  await story.settled(session.create('/e'))

  const view = new LocalState()
  const entries = [...history.between(history.base, history.lastZxid)]
  const snapshot = { tail, nodes, batches: nodes.length }
  const { lastZxid: decided, digest } = tree
  const recovered = { ...process.machine.disk.reload(1), entries, snapshot, decided }
  const loaded = loadTree(recovered, (input) => give(view, input))
  t.deepEqual([loaded.lastZxid, loaded.digest], [decided, digest])
  t.deepEqual([view.tree.lastZxid, view.tree.digest], [decided, digest])
  t.true(view.isLoaded)
})

test('a View loads a long log without a snapshot together with its replica, but not a short one', async (t) => {
  const story = await Story.begin(1)
  const session = await story.open(1)
  const { replica, machine } = story.process(1)
  const preloaded = (): LocalState => {
    const view = new LocalState()
    const recovered = { ...machine.disk.reload(1), decided: replica.loaded!.tree.lastZxid }
    t.is(recovered.snapshot, undefined)
    loadTree(recovered, (input) => give(view, input))
    return view
  }
  await story.settled(session.create('/small'))
  t.false(preloaded().isLoaded)
  for (const name of ['a', 'b', 'c', 'd', 'e'])
    await story.settled(session.create(`/${name}`, name.repeat(300_000)))
  const { isLoaded, tree } = preloaded()
  const { lastZxid, digest } = replica.loaded!.tree
  t.deepEqual([isLoaded, tree.lastZxid, tree.digest], [true, lastZxid, digest])
})

test('a View survives a stored snapshot that is not a valid tree, and gets the leader’s snapshot', async (t) => {
  const bounds = { logBytesBeforeSnapshot: 2000, logBytesRetained: 0 }
  const story = await Story.begin(3, { bounds, areViewsWaiting: true })
  const session = await story.open(story.theLeader)
  await story.settled(session.create('/a'))
  for (let version = 1; version < 40; version++)
    await story.settled(session.setData('/a', `${version}`))
  const [id = 0] = story.followers
  const { disk } = story.world.machine(id)
  story.kill(id)
  const { snapshot } = disk
  if (snapshot === undefined) return t.fail('there is a snapshot')
  disk.snapshot = { ...snapshot, nodes: [snapshot.nodes.flat().filter(({ path }) => path !== '/')] }
  const failures: string[] = []
  story.world.listener.failed = (what) => void failures.push(what)
  story.start(id)
  await story.calm()
  t.is(story.process(id).replica.status?.counters['refills'], 1)
  t.deepEqual(failures, ['reload', 'reload'], 'only the replica has found a fault')
  const own = await story.open(id)
  t.is(own.getDataSync('/a', { encoding: 'utf8' }).data, '39')
})

/**
 * Restarts a follower that needs the leader's snapshot. Returns while that snapshot is arriving.
 */
async function restartFarBehind(): Promise<{ story: Story; id: number }> {
  const bounds = { logBytesBeforeSnapshot: 2000, logBytesRetained: 0, snapshotSliceBytes: 100 }
  const story = await Story.begin(3, { bounds, areViewsWaiting: true })
  const session = await story.open(story.theLeader)
  const [id = 0] = story.followers
  story.kill(id)
  for (let name = 0; name < 100; name++) await story.settled(session.create(`/${name}`))
  await story.settled(session.setData('/0', 'x'.repeat(500_000)))
  await story.run(1000)
  story.start(id)
  const isReceiving = (): boolean =>
    story.process(id).replica.loaded?.zab.role.waitingFor()?.endsWith('by a snapshot') === true
  await story.until(isReceiving, 'snapshot')
  await story.settled(session.setData('/0', 'changed during the snapshot'))
  if (!isReceiving()) throw new Error('the snapshot has ended too early')
  return { story, id }
}

test('a waiting View loads the leader’s snapshot together with its replica, and no other', async (t) => {
  const { story, id } = await restartFarBehind()
  const snapshots = (): unknown => story.process(id).replica.status?.counters['viewSnapshots']
  t.is(snapshots(), 1)
  t.false(story.process(id).views[0]?.view.localState.isLoaded)
  const own = await story.open(id)
  t.is(own.getDataSync('/0', { encoding: 'utf8' }).data, 'changed during the snapshot')
  t.is(snapshots(), 1)
})

test('a waiting View gets the whole state if the leader’s snapshot is interrupted', async (t) => {
  const { story, id } = await restartFarBehind()
  story.kill(story.theLeader)
  const own = await story.open(id)
  t.is(own.getChildrenSync('/').children.length, 101)
  t.is(own.getDataSync('/0', { encoding: 'utf8' }).data, 'changed during the snapshot')
})

/**
 * Restarts a follower with a large state that needs the leader's snapshot. Returns while that
 * snapshot is arriving.
 */
async function restartLargeAndBehind(): Promise<{ story: Story; id: number }> {
  const bounds = { logBytesBeforeSnapshot: 2000, logBytesRetained: 0 }
  const story = await Story.begin(3, { bounds, areViewsWaiting: true })
  const session = await story.open(story.theLeader)
  const [id = 0] = story.followers
  const data = Buffer.alloc(DATA_BYTES_MAX)
  const count = REPLACED_BYTES_MAX / DATA_BYTES_MAX + 1
  for (let name = 0; name < count; name++) await story.settled(session.create(`/${name}`, data))
  await story.run(1000)
  story.kill(id)
  for (let name = 0; name < count; name++) await story.settled(session.setData(`/${name}`, data))
  await story.run(1000)
  story.start(id)
  const isReceiving = (): boolean =>
    story.process(id).replica.loaded?.zab.role.waitingFor()?.endsWith('by a snapshot') === true
  await story.until(isReceiving, 'snapshot')
  await story.run(1)
  return { story, id }
}

test('a starting process does not keep its old state beside the leader’s snapshot', async (t) => {
  const { story, id } = await restartLargeAndBehind()
  t.is(story.tree(id).get('/0'), undefined)
  t.is(story.process(id).views[0]?.view.localState.tree.get('/0'), undefined)
  const own = await story.open(id)
  t.is(own.existsSync('/0')?.version, 1)
})

test('a starting replica has its old state again if the leader’s snapshot breaks off', async (t) => {
  const { story, id } = await restartLargeAndBehind()
  story.world.listener.failed = (what) => void t.is(what, 'reload')
  const [other = 0] = story.followers.filter((each) => each !== id)
  story.isolate(other)
  story.kill(story.theLeader)
  await story.run(1000)
  t.is(story.tree(id).get('/0')?.version, 0)
  story.heal()
  const own = await story.open(id)
  t.is(own.existsSync('/0')?.version, 1)
})

test('a large database that was replaced and comes back gives up its vote, and starts', async (t) => {
  const bounds = { logBytesBeforeSnapshot: 2000, logBytesRetained: 0 }
  const story = await Story.begin(3, { bounds, areViewsWaiting: true })
  const session = await story.open(story.theLeader)
  const [id = 0] = story.followers
  const data = Buffer.alloc(DATA_BYTES_MAX)
  const count = REPLACED_BYTES_MAX / DATA_BYTES_MAX + 1
  for (let name = 0; name < count; name++) await story.settled(session.create(`/${name}`, data))
  await story.run(1000)
  const machine = story.world.machine(id)
  const old = machine.disk
  const { databaseId } = old.meta
  story.kill(id)
  machine.disk = new Disk(new Random(7))
  story.start(id)
  for (let name = 0; name < count; name++) await story.settled(session.setData(`/${name}`, data))
  await story.until(() => machine.disk.meta.voter, 'vote for the new database')
  await story.run(1000)

  story.kill(id)
  machine.disk = old
  let reloads = 0
  story.world.listener.failed = (what, message) => {
    if (what !== 'reload' || ++reloads > 3) throw new Error(message)
  }
  story.start(id)
  const own = await story.open(id)
  t.is(own.existsSync('/0')?.version, 1)
  t.not(old.meta.databaseId, databaseId)
})

test('a View gets the long log of a fuzzy snapshot in parts', async (t) => {
  const story = await Story.begin(1)
  const session = await story.open(1)
  const { replica, machine } = story.process(1)
  const { tree, history } = replica.loaded!
  const start = tree.lastZxid
  const nodes = [tree.walk(start).next(Infinity)]
  for (const name of 'abc') await story.settled(session.create(`/${name}`, name.repeat(600_000)))
  const entries = history.between(history.base, history.lastZxid)
  const snapshot = { tail: tree.tail(start), nodes, batches: 1 }
  const view = new LocalState()
  loadTree({ ...machine.disk.reload(1), entries, snapshot, decided: tree.lastZxid }, (input) => {
    if ('entries' in input) t.is(input.entries.length, 1)
    give(view, input)
  })
  t.is(view.tree.digest, tree.digest)
})
