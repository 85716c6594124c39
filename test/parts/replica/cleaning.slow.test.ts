/** Containers and znodes with a time to live: the leader deletes them in batches. */
import test from 'ava'
import { CLEANED_MAX } from '../../../lib/core/base/limits.js'
import { CONTAINER } from '../../../lib/core/protocol/retention.js'
import type {
  CreateOperation,
  DeleteOperation,
  Operation,
  SessionId,
} from '../../../lib/core/protocol/request.js'
import type { ReplicaBounds } from '../../../lib/core/replica/options.js'
import { Cluster } from './cluster.js'
import type { Node } from './cluster.js'

const HOUR_MS = 60 * 60 * 1000
const DAY_MS = 24 * HOUR_MS

function create(path: string, retention?: number): CreateOperation {
  return { kind: 'create', path, data: undefined, ephemeral: false, sequential: false, retention }
}

/** A cluster with a leader, and a session on replica 1 that does not expire during the test. */
function started(
  size: number,
  bounds: Partial<ReplicaBounds> = {},
): { cluster: Cluster; session: SessionId } {
  const cluster = new Cluster(size, bounds)
  cluster.start(...cluster.nodes.map(({ id }) => id))
  cluster.run(2000)
  return { cluster, session: cluster.openSession(1, 1, DAY_MS) }
}

function has(cluster: Cluster, path: string): boolean[] {
  return cluster.nodes
    .filter(({ replica }) => replica !== undefined)
    .map(({ replica }) => replica?.loaded?.tree.get(path) !== undefined)
}

function counted(cluster: Cluster, counter: string): number {
  return cluster.nodes.reduce(
    (sum, { replica }) => sum + (replica?.status?.counters[counter] ?? 0),
    0,
  )
}

test('an expired znode is deleted on every replica within seconds', (t) => {
  const { cluster, session } = started(3)
  cluster.write(1, session, 1, create('/ttl', 5000))
  cluster.run(4500)
  t.deepEqual(has(cluster, '/ttl'), [true, true, true])
  cluster.run(2500)
  t.deepEqual(has(cluster, '/ttl'), [false, false, false])
  t.is(counted(cluster, 'ttlDeleted'), 1)
  t.is(counted(cluster, 'containersDeleted'), 0)
  const digests = new Set(cluster.nodes.map(({ digest }) => digest))
  t.is(digests.size, 1)
})

test('a container is deleted after its last child was deleted, not before it had any', (t) => {
  const { cluster, session } = started(3)
  cluster.write(1, session, 1, create('/used', CONTAINER))
  cluster.write(1, session, 2, create('/used/child'))
  cluster.write(1, session, 3, create('/unused', CONTAINER))
  cluster.run(5000)
  t.deepEqual(has(cluster, '/used'), [true, true, true])
  cluster.write(1, session, 4, { kind: 'delete', path: '/used/child', version: -1 })
  cluster.run(2500)
  t.deepEqual(has(cluster, '/used'), [false, false, false])
  cluster.run(HOUR_MS)
  t.deepEqual(has(cluster, '/unused'), [true, true, true])
  t.is(counted(cluster, 'containersDeleted'), 1)
})

test('a leader checks containers at the configured interval', (t) => {
  const { cluster, session } = started(1, { containerIntervalMs: 60_000 })
  cluster.write(1, session, 1, create('/used', CONTAINER))
  cluster.write(1, session, 2, create('/used/child'))
  cluster.write(1, session, 3, { kind: 'delete', path: '/used/child', version: -1 })
  cluster.run(50_000)
  t.deepEqual(has(cluster, '/used'), [true])
  cluster.run(12_000)
  t.deepEqual(has(cluster, '/used'), [false])
})

function size(cluster: Cluster): number {
  return cluster.node(1).replica!.loaded!.tree.size
}

/** Returns a function that sends its operations through replica 1, as one multi. */
function writer(cluster: Cluster, session: SessionId): (operations: Operation[]) => void {
  let cxid = 0
  return (operations) => cluster.write(1, session, ++cxid, { kind: 'multi', operations })
}

function remove(path: string): DeleteOperation {
  return { kind: 'delete', path, version: -1 }
}

/** Creates 1,000 znodes that expire at once. */
function expiring(prefix: string): Operation[] {
  return Array.from({ length: 1000 }, (_, index) => create(`/${prefix}-${index}`, 1))
}

/**
 * Three members with 3,000 znodes that are due. The leader has proposed a batch, and gets no
 * message from now on.
 */
function withBacklog(): { cluster: Cluster; leader: Node; session: SessionId } {
  const { cluster, session } = started(3)
  const write = writer(cluster, session)
  for (const prefix of 'abc') write(expiring(prefix))
  const leader = cluster.leader!
  const own = cluster.openSession(leader.id, 2, DAY_MS)
  cluster.hold(leader.id)
  cluster.run(1500)
  return { cluster, leader, session: own }
}

test('a write waits behind one batch of deletions, and all batches follow without a pause', (t) => {
  const { cluster, leader, session } = withBacklog()
  cluster.write(leader.id, session, 1, create('/other'))
  const { history, tree } = leader.replica!.loaded!
  t.is(history.lastZxid - tree.lastZxid, CLEANED_MAX + 1)
  cluster.release(leader.id)
  t.is(counted(cluster, 'ttlDeleted'), 3000)
})

test('while znodes are due, the leader deletes one more for each that is created', (t) => {
  const { cluster, leader, session } = withBacklog()
  const { tree } = leader.replica!.loaded!
  for (const cxid of [1, 2])
    cluster.write(leader.id, session, cxid, { kind: 'multi', operations: expiring(`${cxid}`) })
  cluster.releaseUntil(leader.id, () => tree.get('/2-0') !== undefined)
  t.true(counted(cluster, 'ttlDeleted') >= CLEANED_MAX + 2000)
})

test('empty containers share a txn, and one that is used again holds up no other', (t) => {
  const { cluster, session } = started(3)
  const paths = Array.from({ length: CLEANED_MAX }, (_, index) => `/box-${index}`)
  const use = (path: string): Operation[] => [create(`${path}/child`), remove(`${path}/child`)]
  writer(cluster, session)(paths.flatMap((path) => [create(path, CONTAINER), ...use(path)]))
  const leader = cluster.leader!
  const own = cluster.openSession(leader.id, 2, DAY_MS)
  const { history } = leader.replica!.loaded!
  // The new child is only proposed when the containers become due.
  cluster.hold(leader.id)
  cluster.write(leader.id, own, 1, create('/box-7/child'))
  const before = history.lastZxid
  cluster.run(2500)
  t.is(history.lastZxid - before, 1)
  cluster.release(leader.id)
  t.deepEqual(
    paths.filter((path) => has(cluster, path).includes(true)),
    ['/box-7'],
  )
  t.is(counted(cluster, 'containersDeleted'), CLEANED_MAX - 1)
  cluster.write(leader.id, own, 2, remove('/box-7/child'))
  cluster.run(2500)
  t.deepEqual(has(cluster, '/box-7'), [false, false, false])
})

test('a chain of unused containers goes as quickly as a single one', (t) => {
  const { cluster, session } = started(1)
  const before = size(cluster)
  const chain = Array.from({ length: 20 }, (_, depth) => '/c'.repeat(depth + 1))
  const leaf = `${chain.at(-1)}/leaf`
  const containers = chain.map((path) => create(path, CONTAINER))
  writer(cluster, session)([...containers, create(leaf), remove(leaf)])
  cluster.run(2500)
  t.is(size(cluster), before)
})

test('containers that are used twice a second are not deleted between two uses', (t) => {
  const { cluster, session } = started(1)
  const write = writer(cluster, session)
  write([create('/orders', CONTAINER), create('/orders/hot', CONTAINER)])
  for (let use = 0; use < 20; use++) {
    write([create('/orders/hot/holder'), remove('/orders/hot/holder')])
    cluster.run(500)
  }
  t.is(counted(cluster, 'containersDeleted'), 0)
})

test('a znode whose time to live is over goes after its last child, and then its container', (t) => {
  const { cluster, session } = started(1)
  const write = writer(cluster, session)
  write([create('/box', CONTAINER), create('/box/ttl', 1), create('/box/ttl/child')])
  cluster.run(5000)
  t.deepEqual(has(cluster, '/box/ttl'), [true])
  write([remove('/box/ttl/child')])
  cluster.run(3000)
  t.deepEqual(has(cluster, '/box'), [false])
})

test('a new leader deletes the expired znodes that the former one has left', (t) => {
  const { cluster, session } = started(3)
  cluster.write(1, session, 1, create('/ttl', 3000))
  cluster.kill(cluster.leader!.id)
  cluster.run(10_000)
  t.deepEqual(has(cluster, '/ttl'), [false, false])
})

test('without a quorum no expired znode is deleted', (t) => {
  const { cluster, session } = started(3)
  cluster.write(1, session, 1, create('/ttl', 3000))
  for (const { id } of cluster.nodes.filter((node) => node !== cluster.leader)) cluster.kill(id)
  cluster.run(20_000)
  t.deepEqual(has(cluster, '/ttl'), [true])
})
