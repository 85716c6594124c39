/** A sync waits for a zxid that the leader names or the only voter publishes. */
import test from 'ava'
import type { Published } from '../../../lib/app/session/lifecycle/port.js'
import { INCARNATION_KEY, openScene, tick } from './fake-replica.js'
import type { FakeReplica } from './fake-replica.js'

const CREATE = { kind: 'create', data: undefined, ephemeral: false, sequential: false } as const

const roundsOf = ({ outputs }: FakeReplica): number =>
  outputs.filter(({ kind }) => kind === 'sync').length
const bodiesOf = ({ requests }: FakeReplica): string[] =>
  requests.flatMap((request) => (request.kind === 'request' ? request.body.kind : []))

async function isSettled(promise: Promise<unknown>): Promise<boolean> {
  return Promise.race([promise.then(() => true), tick().then(() => false)])
}

test('the syncs of all sessions share a round, and send no request', async (t) => {
  const { replica, session, handle } = await openScene()
  const other = await handle.openSession()
  await Promise.all([session.sync(), other.sync(), session.sync()])
  t.deepEqual([roundsOf(replica), bodiesOf(replica)], [1, []])
})

test('a sync waits for the txns that the leader has named', async (t) => {
  const { replica, session } = await openScene()
  replica.holdsTxns = true
  replica.commitAsOther(replica.otherSession(), 1, { ...CREATE, path: '/a' })
  const syncing = session.sync()
  await tick()
  replica.deliver(1)
  t.false(await isSettled(syncing))
  replica.deliver()
  await syncing
  t.not(session.existsSync('/a'), null)
})

test('a sync does not join a round that began before its call', async (t) => {
  const { replica, session } = await openScene()
  replica.holdsRequests = true
  const first = session.sync()
  await tick()
  const second = session.sync()
  await tick()
  replica.give({ kind: 'synced', round: 1, zxid: replica.tree.lastZxid })
  t.deepEqual([await isSettled(first), await isSettled(second)], [true, false])
})

test('a later write does not wait for a sync, and a read between them does not see it', async (t) => {
  const { replica, session } = await openScene()
  replica.holdsRequests = true
  const calls = [session.sync(), session.exists('/a'), session.create('/a')]
  await tick()
  replica.commit()
  replica.deliver()
  t.deepEqual(await Promise.all(calls), [undefined, null, '/a'])
})

test('a sync waits for the earlier writes of its session, even if its round has ended', async (t) => {
  const { replica, session } = await openScene()
  replica.holdsRequests = true
  void session.create('/a')
  const syncing = session.sync()
  await tick()
  replica.answerSyncs()
  t.false(await isSettled(syncing))
  replica.commit()
  replica.deliver()
  t.true(await isSettled(syncing))
})

test('a sync waits for the repair of a View that has diverged', async (t) => {
  const { replica, session } = await openScene()
  replica.holdsTxns = true
  replica.otherSession()
  replica.deliverCorrupted()
  const syncing = session.sync()
  await tick()
  replica.give({ kind: 'synced', round: 1, zxid: 1 })
  t.false(await isSettled(syncing))
  replica.snapshot()
  t.true(await isSettled(syncing))
})

test('a sync rejects if its session had expired before the call', async (t) => {
  const { replica, session } = await openScene()
  replica.expire(session.id)
  await t.throwsAsync(session.sync(), { code: 'SESSION_EXPIRED' })
})

/** A View that can read what `published` has. */
async function publishingScene() {
  const published = { zxid: 0, incarnationKey: INCARNATION_KEY }
  const scene = await openScene({ published: { readPublished: (): Published => published } })
  const { replica, clock, session, handle } = scene
  replica.register()
  replica.deliver()
  published.zxid = replica.tree.lastZxid
  const endTick = (): Promise<void> => tick().then(() => clock.advance(0))
  return { replica, session, handle, published, endTick }
}

test('a View that has the published txn asks nobody, but lets the event loop run', async (t) => {
  const { replica, session, endTick } = await publishingScene()
  const syncing = session.sync()
  t.false(await isSettled(syncing))
  await endTick()
  t.deepEqual([await isSettled(syncing), roundsOf(replica)], [true, 0])
})

test('a View that lacks the published txn asks, and needs only that txn', async (t) => {
  const { replica, session, published, endTick } = await publishingScene()
  replica.holdsRequests = replica.holdsTxns = true
  published.zxid = replica.otherSession()
  const syncing = session.sync()
  await endTick()
  t.deepEqual([await isSettled(syncing), roundsOf(replica)], [false, 1])
  replica.deliver()
  t.true(await isSettled(syncing))
})

test('a sync asks the leader while another session of its thread has an unsettled write', async (t) => {
  const { replica, session, handle, endTick } = await publishingScene()
  const other = await handle.openSession()
  replica.holdsRequests = true
  void other.create('/a')
  const syncing = session.sync()
  await endTick()
  t.deepEqual([await isSettled(syncing), roundsOf(replica)], [false, 1])
})

test('the zxid of a voter of another ensemble does not count', async (t) => {
  const { replica, session, published, endTick } = await publishingScene()
  replica.holdsRequests = true
  published.incarnationKey += 1
  const syncing = session.sync()
  await endTick()
  t.false(await isSettled(syncing))
})
