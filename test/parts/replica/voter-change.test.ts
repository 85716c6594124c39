/**
 * The rules for changes of the voters (docs/internals/members.md), each as a sequence of events.
 */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { CONFIG_PATH, decodeVoterList } from '../../../lib/core/protocol/voter-list.js'
import { Cluster } from './cluster.js'
import { Operator } from './operator.js'

function votersAt(cluster: Cluster, id: number): readonly number[] | undefined {
  return cluster.node(id).replica?.loaded?.zab.voterIds
}

function begin(size: number, observers: number, areVotersSlots = false): Cluster {
  const cluster = new Cluster(size, {}, observers, areVotersSlots)
  cluster.start(...cluster.nodes.map(({ id }) => id))
  cluster.run(2000)
  return cluster
}

let sessions = 1

function write(t: ExecutionContext, cluster: Cluster, at: number, path: string): void {
  sessions += 1
  const session = cluster.openSession(at, sessions)
  cluster.write(at, session, 1, {
    kind: 'create',
    path,
    data: undefined,
    ephemeral: false,
    sequential: false,
  })
  cluster.run(200)
  t.truthy(cluster.node(at).replica?.loaded?.tree.get(path), `${path} is written`)
}

test('an ensemble grows from one voter to three and shrinks again, and keeps its data', (t) => {
  const cluster = begin(1, 2)
  const operator = new Operator(cluster, 1)
  write(t, cluster, 1, '/before')
  t.is(operator.add(2), 'ok')
  t.is(operator.add(3), 'ok')
  for (const { id } of cluster.nodes) t.deepEqual(votersAt(cluster, id), [1, 2, 3])
  write(t, cluster, 2, '/between')
  const data = cluster.node(3).replica?.loaded?.tree.get(CONFIG_PATH)?.data
  t.deepEqual(
    decodeVoterList(data).map(({ id, address }) => [id, address]),
    [
      [1, ''],
      [2, 'tcp://host:2'],
      [3, 'tcp://host:3'],
    ],
  )
  // The first voter is removed while it leads.
  t.is(cluster.leader?.id, 1)
  const other = new Operator(cluster, 2)
  t.is(other.ask({ remove: 1 }), 'ok', 'it hands over, and the next leader removes it')
  t.deepEqual(votersAt(cluster, 2), [2, 3])
  t.is(cluster.node(1).replica, undefined, 'it has stopped')
  t.is(other.ask({ remove: 3 }), 'ok')
  t.deepEqual(votersAt(cluster, 2), [2])
  t.truthy(cluster.node(2).replica?.loaded?.tree.get('/before'))
  write(t, cluster, 2, '/after')
})

test('a new voter that missed the txn with its vote gets the vote when the change is requested again', (t) => {
  const bounds = { logBytesBeforeSnapshot: 10_000, logBytesRetained: 100 }
  const cluster = new Cluster(1, bounds, 1)
  cluster.start(1, 2)
  cluster.run(2000)
  const operator = new Operator(cluster, 1)
  const add = { id: 2, address: 'tcp://host:2' }
  cluster.hold(2)
  t.is(operator.ask({ add }), 'NEW_CONFIG_NO_QUORUM', 'the vote is on its way')
  cluster.kill(2)
  cluster.release(2)
  const session = cluster.openSession(1, 2, 60_000)
  for (let cxid = 1; cxid <= 30; cxid += 1) {
    const path = `/${cxid}`
    const data = new Uint8Array(2000)
    cluster.write(1, session, cxid, {
      kind: 'create',
      path,
      data,
      ephemeral: false,
      sequential: false,
    })
    cluster.run(200)
  }
  cluster.start(2)
  cluster.run(2000)
  t.is(cluster.node(2).replica?.loaded?.zab.counters.get('snapshotsReceived'), 1)
  t.is(operator.add(2), 'ok')
  t.deepEqual(votersAt(cluster, 2), [1, 2])
})

test('slots of a shared directory are added and removed at the end, and a removed one observes', (t) => {
  const cluster = begin(1, 3, true)
  const operator = new Operator(cluster, 1)
  t.is(operator.ask({ add: { id: 3, address: '' } }), 'RECONFIG_DISABLED')
  t.is(operator.add(2), 'RECONFIG_DISABLED', 'a slot has no address')
  t.is(operator.add(2, ''), 'ok')
  t.is(operator.add(3, ''), 'ok')
  t.is(operator.ask({ remove: 1 }), 'RECONFIG_DISABLED')
  t.is(operator.ask({ remove: 2 }), 'RECONFIG_DISABLED')
  // The slot to be removed leads.
  cluster.kill(1)
  cluster.run(2000)
  t.is(cluster.leader?.id, 3)
  cluster.start(1)
  cluster.run(2000)
  const other = new Operator(cluster, 2)
  t.is(other.ask({ remove: 3 }), 'ok')
  t.is(other.ask({ remove: 2 }), 'ok')
  t.is(cluster.leader?.id, 1)
  for (const { id, replica } of cluster.nodes) {
    t.deepEqual(votersAt(cluster, id), [1])
    t.is(replica?.status?.role, id === 1 ? 'leading' : 'observing')
    write(t, cluster, id, `/from-${id}`)
  }
})

test('a member that uses the id of a new voter at another address does not get its vote', (t) => {
  const cluster = new Cluster(1, {}, 1)
  cluster.node(2).address = 'tcp://10.0.0.9:2888'
  cluster.start(1, 2)
  cluster.run(2000)
  const operator = new Operator(cluster, 1)
  t.is(operator.add(2, 'tcp://10.0.0.4:2888'), 'NEW_CONFIG_NO_QUORUM')
  t.is(operator.add(2, 'tcp://nine.example:2889'), 'NEW_CONFIG_NO_QUORUM')
  t.deepEqual(votersAt(cluster, 1), [1])
  t.is(operator.add(2, 'tcp://nine.example:2888'), 'ok', 'a name may mean the same host')
})

test('a running member gets only an address that it tells as its own, in any spelling', (t) => {
  const cluster = new Cluster(1, {}, 2)
  cluster.node(2).address = 'tcp://two:2888'
  cluster.node(3).address = 'tcp://127.0.0.1:2888'
  cluster.start(1, 2, 3)
  cluster.run(2000)
  const operator = new Operator(cluster, 1)
  t.is(operator.add(2, 'tcp://tow:2888'), 'BAD_ARGUMENTS')
  t.is(operator.add(2, 'tcp://Two.example:2888'), 'ok')
  t.is(operator.add(3, 'tcp://three:2888'), 'ok')
  for (const wrong of ['tcp://two:2889', 'tcp://tow:2888', 'tcp://10.0.0.2:2888', 'unix:/two'])
    t.is(operator.add(2, wrong), 'BAD_ARGUMENTS', wrong)
  t.is(operator.add(3, 'tcp://three:2888'), 'ok', 'the list has it already')
  t.is(operator.add(3, 'tcp://localhost:2888'), 'ok')
  cluster.kill(2)
  cluster.run(2000)
  t.is(operator.add(2, 'tcp://elsewhere:2888'), 'ok', 'it does not run')
})

test('an observer with unstored txns gets its vote only together with its whole log', (t) => {
  const cluster = new Cluster(1, {}, 1)
  cluster.pace = { batchMs: 5, observerMsMax: 50, diskMs: 600_000 }
  cluster.start(1, 2)
  cluster.run(2000)
  for (let number = 0; number < 20; number++) write(t, cluster, 2, `/${number}`)
  const { disk, effects } = cluster.node(2)
  const applied = cluster.node(2).txns.at(-1)!.zxid
  t.true(disk.lastZxid < applied)
  t.is(new Operator(cluster, 1).add(2), 'ok')
  const writes = effects.flatMap((effect) => (effect.kind === 'persist' ? effect.writes : []))
  const vote = writes.findIndex((each) => each.kind === 'meta' && each.meta.voter)
  const stored = writes.slice(0, vote).findLast((each) => each.kind === 'append')
  t.true(vote > 0 && stored!.entries.at(-1)!.zxid > applied)
  write(t, cluster, 1, '/as-a-voter')
  t.is(disk.lastZxid, cluster.node(1).disk.lastZxid)
})

test('a change needs the present version, one valid member and the permission', (t) => {
  const cluster = begin(1, 1)
  const operator = new Operator(cluster, 1)
  const add = { id: 2, address: 'tcp://host:2' }
  for (const change of [{}, { add, remove: 3 }, { remove: 1 }, { add: { ...add, id: 0 } }])
    t.is(operator.ask(change), 'BAD_ARGUMENTS')
  t.is(operator.ask({ add }, []), 'NO_AUTH')
  t.is(operator.add(2), 'ok')
  const version = cluster.node(1).replica!.loaded!.tree.get(CONFIG_PATH)!.mzxid
  t.is(operator.ask({ remove: 2, version: version - 1 }), 'BAD_VERSION')
  t.is(operator.ask({ add: { ...add, isObserver: true }, version }), 'ok')
  t.like(cluster.node(2).replica?.status, { role: 'observing', voters: [1] })
})
