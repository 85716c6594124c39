/** A View that has missed changes or gets some of them twice. Each change fires one event. */
import test from 'ava'
import type { WatchEvent } from '../../../lib/core/protocol/watch-event.js'
import type { ViewInput } from '../../../lib/core/replica/view-message.js'
import { openScene, tick } from '../session/fake-replica.js'
import type { FakeReplica } from '../session/fake-replica.js'

const NOTHING = { data: undefined, ephemeral: false, sequential: false } as const

/** Collects everything that the replica sends to the View from now on. */
function overhear(replica: FakeReplica): ViewInput[] {
  const heard: ViewInput[] = []
  const give = replica.give.bind(replica)
  replica.give = (...inputs) => {
    heard.push(...inputs)
    give(...inputs)
  }
  return heard
}

test('a View ignores repeated txns', async (t) => {
  const { replica, session, view } = await openScene()
  await session.create('/a')
  const events: string[] = []
  await session.addWatch('/a', 'persistent', ({ type }) => events.push(type))
  const heard = overhear(replica)
  await session.setData('/a', 'x')
  await session.setData('/a', 'y')
  const last = view.status().lastZxid
  // A replica that has loaded its disk again sends earlier txns once more.
  replica.give(...heard.filter(({ kind }) => kind === 'txns'))
  t.deepEqual(events, ['NodeDataChanged', 'NodeDataChanged'])
  t.is(session.getDataSync('/a', { encoding: 'utf8' }).data, 'y')
  t.is(view.status().lastZxid, last)
  t.is(session.state, 'connected')
})

test('a child deleted after its parent’s row was taken fires the watches on the parent’s children', async (t) => {
  // ZOOKEEPER-3125: the parent came back with its old pzxid, and the reconnecting watcher got no
  // event.
  const { replica, session } = await openScene()
  await session.create('/e')
  const events: WatchEvent[] = []
  await session.getChildren('/', { watch: (event) => events.push(event) })
  replica.holdsTxns = true
  const other = replica.otherSession()
  // The snapshot's first row is the root in its former state.
  replica.fuzzySnapshot(() =>
    replica.commitAsOther(other, 1, { kind: 'delete', path: '/e', version: -1 }),
  )
  t.deepEqual(
    events.map(({ type, path }) => `${type} ${path}`),
    ['NodeChildrenChanged /'],
  )
  t.deepEqual(session.getChildrenSync('/').children, ['zookeeper'])
  t.is(session.existsSync('/')?.pzxid, replica.tree.get('/')?.stat.pzxid)
})

test('a watch on a missing znode stays if a snapshot has no such znode, and fires once when the znode exists', async (t) => {
  const { replica, session, view } = await openScene()
  await session.create('/x')
  const events: string[] = []
  await session.exists('/a', { watch: ({ type }) => events.push(type) })
  replica.holdsTxns = true
  const other = replica.otherSession()
  replica.commitAsOther(other, 1, { kind: 'delete', path: '/x', version: -1 })
  replica.snapshot()
  t.deepEqual(events, [])
  t.is(view.localState.watches.size, 1)
  replica.commitAsOther(other, 2, { kind: 'create', path: '/a', ...NOTHING })
  replica.snapshot()
  t.deepEqual(events, ['NodeCreated'])
  replica.commitAsOther(other, 3, { kind: 'delete', path: '/a', version: -1 })
  replica.commitAsOther(other, 4, { kind: 'create', path: '/a', ...NOTHING })
  replica.deliver()
  t.deepEqual(events, ['NodeCreated'], 'it was a watch for one event')
})

test('a snapshot does not repeat earlier events', async (t) => {
  const { replica, session } = await openScene()
  await session.create('/a')
  const events: string[] = []
  await session.addWatch('/', 'persistentRecursive', ({ type, path }) =>
    events.push(`${type} ${path}`),
  )
  await session.setData('/a', 'x')
  await session.create('/b')
  const told = events.slice()
  replica.snapshot()
  replica.snapshot()
  t.deepEqual(events, told)
})

test('a consumer that never reads its events delays no others, and loses none', async (t) => {
  const { session } = await openScene()
  const neverRead = session.watch('/a')
  const prompt: string[] = []
  await session.addWatch('/a', 'persistent', ({ type }) => prompt.push(type))
  await session.create('/a')
  for (let n = 0; n < 50; n++) await session.setData('/a', `${n}`)
  t.is(prompt.length, 51)
  t.is((await neverRead.next()).value?.type, 'NodeCreated')
  await neverRead.return?.()
})

test('without a leader a read-only View does not change', async (t) => {
  // ZOOKEEPER-3526: a read-only server kept counting, and was later truncated to a state that it
  // never had.
  const { replica, session, view } = await openScene({ readOnly: true })
  await session.create('/a')
  replica.look()
  const { lastZxid, digest } = view.status()
  const pending = [session.create('/b'), session.delete('/missing'), session.sync()]
  const settled = Promise.allSettled(pending)
  for (let n = 0; n < 5; n++) {
    t.is(session.getDataSync('/a', { encoding: 'utf8' }).data, '')
    await tick()
  }
  t.is(view.status().lastZxid, lastZxid)
  t.is(view.status().digest, digest)
  t.is(session.existsSync('/b'), null)
  replica.lead()
  t.deepEqual(
    (await settled).map(({ status }) => status),
    ['fulfilled', 'rejected', 'fulfilled'],
  )
})
