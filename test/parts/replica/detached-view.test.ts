/** If a View ends while its replica continues, its sessions end at once, and no others. */
import test from 'ava'
import type { RequestBody } from '../../../lib/core/protocol/request.js'
import { Cluster } from './cluster.js'
import type { Node } from './cluster.js'

function create(path: string, ephemeral = false): RequestBody {
  return { kind: 'create', path, data: undefined, ephemeral, sequential: false }
}

function has(node: Node, path: string): boolean | undefined {
  return node.replica?.loaded?.tree.znodes.has(path)
}

function formed(): { cluster: Cluster; leader: Node; followers: Node[] } {
  const cluster = new Cluster(3)
  cluster.start(1, 2, 3)
  cluster.run(1000)
  const { leader } = cluster
  if (leader === undefined) throw new Error('no leader')
  return { cluster, leader, followers: cluster.nodes.filter((node) => node !== leader) }
}

for (const who of ['a follower', 'the leader']) {
  test(`when a View of ${who} ends, its ephemerals are deleted at once, and those of others stay`, (t) => {
    const { cluster, leader, followers } = formed()
    const [own, other] = who === 'the leader' ? [leader, followers[0]!] : [followers[0]!, leader]
    const session = cluster.openSession(own.id, 1)
    cluster.openSession(own.id, 2)
    const stays = cluster.openSession(other.id, 1)
    cluster.write(own.id, session, 1, create('/goes', true))
    cluster.write(own.id, session, 2, create('/written'))
    cluster.write(other.id, stays, 1, create('/stays', true))
    cluster.detachView(own.id)
    for (const node of cluster.nodes) {
      t.false(has(node, '/goes'))
      t.true(has(node, '/written'))
      t.true(has(node, '/stays'))
      t.deepEqual([...(node.replica?.loaded?.tree.sessions.keys() ?? [])], [stays])
    }
  })
}

test('requests of a View that ended without a leader are executed by the next one, and then its sessions end', (t) => {
  const { cluster, leader, followers } = formed()
  const [own, dies] = [followers[0]!, followers[1]!]
  const session = cluster.openSession(own.id, 1)
  cluster.write(own.id, session, 1, create('/e', true))
  cluster.kill(dies.id)
  cluster.kill(leader.id)
  cluster.write(own.id, session, 2, create('/late'))
  cluster.detachView(own.id)
  t.true(has(own, '/e'))
  cluster.start(leader.id)
  // This is much shorter than the timeout of the session.
  cluster.run(3000)
  t.true(has(own, '/late'))
  t.false(has(own, '/e'))
  t.is(own.replica?.loaded?.tree.sessions.size, 0)
  t.is(own.replica?.status?.counters['requestsPending'], 0)
})

test('a session that is created after the end of its View ends at once', (t) => {
  const { cluster, leader, followers } = formed()
  const own = followers[0]!
  cluster.hold(leader.id)
  t.throws(() => cluster.openSession(own.id, 1), { message: 'the session was not created' })
  cluster.detachView(own.id)
  cluster.release(leader.id)
  cluster.run(1000)
  t.true((own.replica?.loaded?.tree.lastZxid ?? 0) > 0)
  const created = leader.txns.filter(({ txn }) => txn.body.kind === 'createSession')
  t.is(created.length, 1)
  t.is(leader.replica?.loaded?.tree.sessions.size, 0)
})
