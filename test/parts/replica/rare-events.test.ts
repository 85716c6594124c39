/** What a leader and its followers do, and leave undone, at events that seldom coincide. */
import test from 'ava'
import { Cluster, VIEW } from './cluster.js'

function begin(size: number): { cluster: Cluster; leader: number; followers: number[] } {
  const cluster = new Cluster(size)
  const ids = cluster.nodes.map(({ id }) => id)
  cluster.start(...ids)
  cluster.run(2000)
  const leader = cluster.leader!.id
  return { cluster, leader, followers: ids.filter((id) => id !== leader) }
}

test('a leader whose followers all fall silent closes links only until it resigns', (t) => {
  const { cluster, leader, followers } = begin(5)
  const { zab } = cluster.node(leader).replica!.loaded!
  // They stop without closing their links.
  for (const id of followers) cluster.node(id).replica = undefined
  cluster.run(4000)
  const closed = cluster.node(leader).effects.filter(({ kind }) => kind === 'closeLink')
  t.deepEqual([zab.counters.get('resignations'), closed.length], [1, 3])
})

test("a restart ends no session of another replica that has the same incarnation's key", (t) => {
  const { cluster, leader, followers } = begin(3)
  const restarted = followers[0]!
  const { incarnationKey } = cluster.node(restarted)
  cluster.openSession(restarted, 1)
  const origin = { replica: leader, incarnationKey, view: VIEW, number: 1 }
  cluster.ask(leader, { kind: 'createSession', origin, timeoutMs: 10_000 })
  cluster.kill(restarted)
  cluster.start(restarted)
  cluster.run(1000)
  const { sessions } = cluster.node(leader).replica!.loaded!.tree
  t.deepEqual(
    [...sessions.values()].map((session) => session.origin),
    [origin],
  )
})

test('members with the same configured voters store no list, so their option stays checked', (t) => {
  const { cluster } = begin(3)
  for (const { replica } of cluster.nodes)
    t.is(replica!.loaded!.zab.history.meta.registry.voterIds, undefined)
})
