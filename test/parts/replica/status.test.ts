/**
 * The status of a replica: it contains everything that the replica knows of itself and of others,
 * and nothing else.
 */
import test from 'ava'
import type { RequestBody } from '../../../lib/core/protocol/request.js'
import type { PeerStatus, ReplicaStatus } from '../../../lib/core/replica/view-message.js'
import { Leading } from '../../../lib/core/zab/leading.js'
import { Cluster } from './cluster.js'
import type { Node } from './cluster.js'

function create(path: string): RequestBody {
  return { kind: 'create', path, data: undefined, ephemeral: false, sequential: false }
}

function statusOf(node: Node): ReplicaStatus {
  const { replica } = node
  if (replica?.status === undefined) throw new Error(`replica ${node.id} is not running`)
  return replica.status
}

function peerOf(node: Node, id: number): PeerStatus {
  const peer = statusOf(node).peers.find((each) => each.id === id)
  if (peer === undefined) throw new Error(`replica ${node.id} does not tell of ${id}`)
  return peer
}

/** Three replicas with an established leader. The leader is the first of the result. */
function three(): { cluster: Cluster; leader: Node; follower: Node; other: Node } {
  const cluster = new Cluster(3)
  cluster.start(1, 2, 3)
  cluster.run(1000)
  const { leader } = cluster
  const [follower, other] = cluster.nodes.filter((node) => node !== leader)
  if (leader === undefined || follower === undefined || other === undefined)
    throw new Error('one of three leads')
  return { cluster, leader, follower, other }
}

test('the status of a leader has the position of every voter, including itself', (t) => {
  const { leader } = three()
  const { peers, lastLogged } = statusOf(leader)
  t.deepEqual(
    peers.map(({ id }) => id),
    [1, 2, 3],
  )
  t.true(lastLogged > 0)
  for (const peer of peers) {
    const { id } = peer
    t.deepEqual(peer, {
      id,
      voter: true,
      adopter: undefined,
      connected: true,
      state: 'upToDate',
      acked: lastLogged,
      lagTxns: 0,
      lagBytes: 0,
    })
  }
})

test('the status of a follower has its own position and its leader’s state, and everything else is unknown', (t) => {
  const { leader, follower, other } = three()
  const unknown = { state: undefined, acked: undefined, lagTxns: undefined, lagBytes: undefined }
  t.deepEqual(peerOf(follower, follower.id), {
    ...unknown,
    id: follower.id,
    voter: true,
    adopter: undefined,
    connected: true,
    state: 'upToDate',
    acked: statusOf(follower).lastLogged,
  })
  t.deepEqual(peerOf(follower, leader.id), {
    ...unknown,
    id: leader.id,
    voter: true,
    adopter: undefined,
    connected: true,
    state: 'upToDate',
  })
  t.deepEqual(peerOf(follower, other.id), {
    ...unknown,
    id: other.id,
    voter: true,
    adopter: undefined,
    connected: true,
  })
})

test('the status of a leader says how many txns and bytes each member lacks, and nothing about members without a link', (t) => {
  const { cluster, leader, follower, other } = three()
  const session = cluster.openSession(leader.id, 1)
  const before = statusOf(leader).lastLogged
  // Messages to this replica arrive only when the test says so.
  cluster.hold(other.id)
  for (let cxid = 1; cxid <= 3; cxid++) cluster.write(leader.id, session, cxid, create(`/${cxid}`))
  const behind = peerOf(leader, other.id)
  t.is(behind.acked, before)
  t.is(behind.lagTxns, 3)
  t.true((behind.lagBytes ?? 0) > 3 * 16)
  t.is(behind.state, 'upToDate')
  t.is(peerOf(leader, follower.id).lagTxns, 0)

  cluster.release(other.id)
  t.is(peerOf(leader, other.id).lagTxns, 0)
  t.is(peerOf(leader, other.id).lagBytes, 0)

  cluster.kill(other.id)
  t.deepEqual(peerOf(leader, other.id), {
    id: other.id,
    voter: true,
    adopter: undefined,
    connected: false,
    state: undefined,
    acked: undefined,
    lagTxns: undefined,
    lagBytes: undefined,
  })
})

test('a member in synchronization is not up to date, and its Views learn at once when it is', (t) => {
  const { cluster, leader, other } = three()
  cluster.kill(other.id)
  cluster.run(500)
  cluster.hold(other.id)
  cluster.start(other.id)
  cluster.run(200)
  t.is(peerOf(leader, other.id).state, undefined, 'it has not asked yet')
  const isAsking = (): boolean => peerOf(leader, other.id).state === 'synchronizing'
  t.true(cluster.releaseUntil(other.id, isAsking))
  t.is(peerOf(leader, other.id).acked, undefined, 'what it has is not known to be of this history')
  const isFed = (): boolean => peerOf(leader, other.id).acked !== undefined
  t.true(cluster.releaseUntil(other.id, isFed))
  t.is(peerOf(leader, other.id).state, 'synchronizing', 'until it has all of it on its disk')
  leader.inputs = []
  cluster.release(other.id)
  t.is(peerOf(leader, other.id).state, 'upToDate')
  const told = leader.inputs.flatMap((input) => (input.kind === 'status' ? [input.status] : []))
  t.is(told.at(-1)?.peers.find(({ id }) => id === other.id)?.state, 'upToDate')
})

test('without a quorum, the status of a replica only says that the others are not connected', (t) => {
  const cluster = new Cluster(3)
  cluster.start(2)
  const { peers, waitingFor } = statusOf(cluster.node(2))
  t.deepEqual(
    peers.map(({ id, connected, state, acked }) => [id, connected, state, acked]),
    [
      [1, false, undefined, undefined],
      [2, true, undefined, 0],
      [3, false, undefined, undefined],
    ],
  )
  t.regex(waitingFor ?? '', /1.*3/)
})

test('a leader that has resigned gives its reason while it waits for the election', (t) => {
  const { zab } = three().leader.replica!.loaded!
  if (zab.role instanceof Leading) zab.role.handOver('its disk is slow')
  t.is(zab.role.waitingFor(), 'the end of the election (it led and resigned: its disk is slow)')
})

test('a replica whose state differs tells its Views so, and that it has no leader while it loads', (t) => {
  const { cluster, leader, follower } = three()
  const session = cluster.openSession(leader.id, 1)
  follower.inputs = []
  leader.inputs = []
  if (follower.replica?.loaded === undefined) return t.fail('it runs')
  // A flipped bit: the next txn leads to another digest than the leader's.
  follower.replica.loaded.tree.digest += 1
  cluster.write(leader.id, session, 1, create('/a'))
  const zxid = statusOf(leader).lastLogged
  cluster.run(5000)

  t.deepEqual(
    follower.inputs.filter(({ kind }) => kind === 'divergence'),
    [{ kind: 'divergence', zxid }],
    'once',
  )
  const served = follower.inputs.flatMap((input) =>
    input.kind === 'status' ? [input.status.established] : [],
  )
  t.is(served[0], false)
  const next = follower.inputs[follower.inputs.findIndex(({ kind }) => kind === 'divergence') + 1]
  const said = next?.kind === 'status' ? next.status : undefined
  t.is(said?.established, false, 'at once, before it has loaded anything')
  t.regex(said?.waitingFor ?? '', /disk/)
  t.is(served.at(-1), true)
  t.false(leader.inputs.some(({ kind }) => kind === 'divergence'))
  t.is(statusOf(follower).counters['reloads'], 1)
})

test('a status comes at least every half second while txns are logged, otherwise every four seconds', (t) => {
  const { cluster, leader, follower } = three()
  const session = cluster.openSession(follower.id, 1, 3_600_000)
  const statusesOf = (node: Node): ReplicaStatus[] => {
    return node.inputs.flatMap((input) => (input.kind === 'status' ? [input.status] : []))
  }
  cluster.run(10_000)
  for (const node of [leader, follower]) node.inputs = []
  cluster.run(10_000)
  for (const node of [leader, follower]) {
    const { length } = statusesOf(node)
    t.true(length >= 2 && length <= 3, `${length}`)
  }
  // The writes come between two of the regular reports.
  for (let cxid = 1; cxid <= 5; cxid += 1) {
    cluster.run(10_000 + cxid * 400)
    cluster.write(follower.id, session, cxid, create(`/${cxid}`))
    cluster.run(1000)
    for (const node of [leader, follower]) {
      t.is(statusesOf(node).at(-1)?.lastCommitted, node.replica?.status?.lastCommitted)
    }
  }
})

test('an empty replica considers a first start only after its linked voters have said that they are empty', (t) => {
  const cluster = new Cluster(3)
  cluster.hold(1)
  cluster.start(1, 2)
  t.deepEqual(statusOf(cluster.node(1)).connected, [2])
  t.is(statusOf(cluster.node(1)).waitingFor, 'replica 3 (no link)')
  cluster.release(1)
  t.regex(statusOf(cluster.node(1)).waitingFor ?? '', /if the ensemble is new/)
})
