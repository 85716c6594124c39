/**
 * Several Views get their messages in one step. Messages to one of them arrive even if the replica
 * then finds an error in its memory.
 */
import test from 'ava'
import { Cluster, WALL } from './cluster.js'
import { flipVersion } from '../tree/flips.js'

test('a View gets its answer although the snapshot for another View finds a flipped bit', (t) => {
  const cluster = new Cluster(3)
  cluster.start(1, 2, 3)
  cluster.run(1000)
  const node = cluster.nodes.find((each) => each !== cluster.leader)!
  const session = cluster.openSession(node.id, 1, 600_000)
  const create = { kind: 'create', data: undefined, ephemeral: false, sequential: false } as const
  cluster.write(node.id, session, 1, { ...create, path: '/a' })
  cluster.hold(node.id)
  cluster.write(node.id, session, 2, { ...create, path: '/b' })
  const { history, tree } = node.replica!.loaded!
  t.true(cluster.releaseUntil(node.id, () => history.lastZxid > history.committed))
  flipVersion(tree, '/a')
  const now = { mono: cluster.now, wall: WALL + cluster.now }
  // The second View is attached in the step in which the commit arrives.
  node.replica!.accept(now, { kind: 'viewAttached', view: 2 })
  cluster.release(node.id)
  cluster.run(10_000)
  t.is(node.replica?.status?.counters['reloads'], 1)
  t.true(node.txns.some(({ txn }) => txn.origin?.session === session && txn.origin.cxid === 2))
})
