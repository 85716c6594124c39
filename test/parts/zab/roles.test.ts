/** How one member answers a peer that breaks the protocol, and what it says while it waits. */
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { COUNTER_MAX, makeZxid } from '../../../lib/core/protocol/zxid.js'
import { History } from '../../../lib/core/zab/history.js'
import { Journal } from '../../../lib/core/zab/journal.js'
import type { ZabWrite } from '../../../lib/core/zab/journal.js'
import type { Leading } from '../../../lib/core/zab/leading.js'
import { ZabMember } from '../../../lib/core/zab/member.js'
import { DEFAULT_TIMING } from '../../../lib/core/zab/options.js'
import { memberOf } from '../transport/support.js'

const [LAST, NEXT] = [makeZxid(1, 2), makeZxid(2, 1)]
const voters = [1, 2, 3].map((replica) => {
  return { replica, databaseId: `db-${replica}`, incarnation: 1, incarnationKey: replica }
})
const registry = { asOf: 0, voters }
const VOTER = { voter: true, empty: false }

/** Voter 1 of three, with two txns of epoch 1. The links have the numbers of their members. */
function member({ acceptedEpoch = 1, needsSnapshot = false } = {}) {
  const journal = new Journal<ZabWrite<number>>()
  const meta = { ...VOTER, clusterId: 'c1', databaseId: 'db-1', acceptedEpoch, currentEpoch: 1 }
  const entries = [LAST - 1, LAST].map((zxid) => ({ zxid, txn: 0 }))
  const log = { meta: { ...meta, registry }, base: 0, entries, needsSnapshot }
  const history = new History<number>(log as never, 0, journal, () => 10)
  const options = { id: 1, voterIds: [1, 2, 3], incarnation: voters[0]!, sizeOf: () => 10 }
  const limits = { timing: DEFAULT_TIMING, counterMax: COUNTER_MAX, windowBytes: 20 }
  const zab = new ZabMember<number>({ ...options, ...limits }, history, journal, new Random(1))
  zab.start(0)
  for (const id of [2, 3]) zab.onLinkUp(0, id, memberOf(id))
  /** Returns the kinds of the messages that are sent, and the reasons for closed links. */
  const receive = (link: number, ...messages: object[]): string[] => {
    zab.take()
    for (const message of messages) {
      zab.onMessage(zab.now, link, message as never)
      for (let batch = journal.take(); batch !== undefined; batch = journal.take()) {
        journal.persisted(batch.ticket)
        zab.onPersisted(zab.now, batch.ticket)
      }
    }
    zab.flush()
    return zab.take().flatMap((effect) => {
      if (effect.kind === 'closeLink') return [effect.reason]
      return effect.kind === 'send' && effect.link === link ? [effect.message.kind] : []
    })
  }
  return { zab, receive }
}

function notification(state: string, changes: object = {}): object {
  const vote = { leader: 2, epoch: 1, zxid: LAST }
  return { kind: 'notification', state, round: 1, vote, ...VOTER, established: true, ...changes }
}
const proposal = (zxid: number) => ({ kind: 'proposal', entries: [{ zxid, txn: 0 }] })
const ack = (zxid: number) => ({ kind: 'ack', zxid, voter: true })

const DIFF = { kind: 'diff', from: LAST }
const SNAP = { kind: 'snap', start: LAST }
const NEW_LEADER = { kind: 'newLeader', epoch: 2, clusterId: 'c1', lastZxid: LAST, registry }
const UP_TO_DATE = { kind: 'upToDate', epoch: 2, committed: LAST }
const FROM_LEADER = [{ kind: 'leaderInfo', epoch: 2 }, DIFF, NEW_LEADER, UP_TO_DATE]

/** The member has got that many of the four messages by which replica 2 becomes its leader. */
function follower(steps: number, disk = {}): ReturnType<typeof member> {
  const scene = member(disk)
  scene.receive(2, notification('leading'), ...FROM_LEADER.slice(0, steps))
  return scene
}

const INFO = { kind: 'followerInfo', acceptedEpoch: 1, role: 'voter', ...VOTER }
const LOG = { currentEpoch: 1, lastZxid: LAST, epochEnds: [0, LAST] }
const ACK_EPOCH = { kind: 'ackEpoch', epoch: 2, fresh: true, ...LOG, ...VOTER }
const ACK_NEW_LEADER = { kind: 'ackNewLeader', epoch: 2, lastZxid: LAST, voter: true }
const FROM_LEARNER = [INFO, ACK_EPOCH, ACK_NEW_LEADER]

/** The member has got that many of the three messages by which replica 2 becomes its follower. */
function leader(steps: number) {
  const scene = member()
  scene.zab.lead(new Map())
  scene.receive(2, ...FROM_LEARNER.slice(0, steps))
  return { ...scene, leading: scene.zab.role as Leading<number> }
}

test('a follower leaves a leader that breaks the protocol, says why, and keeps its log', (t) => {
  const ifDurable = { kind: 'commitIfDurable', zxid: NEXT }
  const newLeader = (changes: object) => [{ ...NEW_LEADER, ...changes }]
  const rows: [steps: number, messages: object[], reason: string, disk?: object][] = [
    [0, [DIFF], 'DIFF arrived in the wrong phase'],
    [
      1,
      [DIFF],
      'the leader sent a DIFF, but this replica needs a snapshot',
      { needsSnapshot: true },
    ],
    [2, [SNAP], 'SNAP arrived in the wrong phase'],
    [1, [proposal(NEXT)], 'a proposal arrived in the wrong phase'],
    [2, [proposal(LAST + 2)], 'the txns of the synchronization skip a zxid'],
    [1, [NEW_LEADER], 'NEWLEADER arrived in the wrong phase'],
    [2, newLeader({ epoch: 3 }), 'NEWLEADER has the wrong epoch'],
    [2, newLeader({ lastZxid: NEXT }), 'the log does not end at the zxid that NEWLEADER names'],
    [2, newLeader({ clusterId: 'c2' }), 'NEWLEADER names another cluster'],
    [
      2,
      [NEW_LEADER],
      'NEWLEADER has epoch 2, but this replica has accepted epoch 3',
      { acceptedEpoch: 3 },
    ],
    [1, [SNAP, NEW_LEADER], 'NEWLEADER arrived before the end of the snapshot'],
    [2, [UP_TO_DATE], 'UPTODATE arrived in the wrong phase'],
    [3, [{ ...UP_TO_DATE, committed: NEXT }], 'UPTODATE commits a txn that is not in this log'],
    [4, [{ kind: 'commit', zxid: NEXT }], 'COMMIT names a txn that was never proposed'],
    [3, [ifDurable], 'COMMITIFDURABLE arrived in the wrong phase'],
    [4, [ifDurable], 'COMMITIFDURABLE names a txn that was never proposed'],
  ]
  for (const [steps, messages, reason, disk] of rows) {
    const { zab, receive } = follower(steps, disk)
    t.deepEqual(receive(2, ...messages), [reason, 'notification'])
    t.deepEqual([zab.role.state, zab.history.lastZxid], ['looking', LAST])
  }
})

test('a promised epoch is void only for a member that the leader has removed entirely', (t) => {
  for (const [voterIds, rows, state] of [
    [[2, 3], voters.slice(1), 'observing'],
    [[2, 3], voters, 'looking'],
    [[1, 2, 3], voters.slice(1), 'looking'],
  ] as const) {
    const { zab, receive } = follower(2, { acceptedEpoch: 3 })
    receive(2, { ...NEW_LEADER, registry: { asOf: LAST, voterIds, voters: rows } })
    t.is(zab.role.state, state)
  }
})

test('a follower answers only the pings of its epoch, and tells others whom it follows', (t) => {
  const ping = (epoch: number) => ({ kind: 'ping', epoch, number: 1 })
  t.deepEqual(follower(0).receive(2, ping(0)), [])
  const { zab, receive } = follower(4)
  t.deepEqual(receive(2, ping(1), ping(2), ACK_EPOCH, ack(LAST), notification('leading')), ['pong'])
  t.deepEqual(receive(3, ping(2), notification('following')), [])
  t.deepEqual(receive(3, INFO, notification('looking')), ['notification', 'notification'])
  t.is(zab.role.state, 'following')
})

test('a follower asks again if the member that it has elected begins another round', (t) => {
  const { zab, receive } = follower(0)
  const looking = (round: number) => receive(2, notification('looking', { round }))
  t.deepEqual([looking(1), looking(5), looking(5), zab.round], [[], ['followerInfo'], [], 5])
})

test('a member that is not established names what it waits for', (t) => {
  const synchronize = 'replica 2, the elected leader, to synchronize this replica'
  t.deepEqual(
    [0, 1, 3, 4].map((steps) => follower(steps).zab.role.waitingFor()),
    [synchronize, synchronize, synchronize, undefined],
  )
  t.is(leader(0).leading.waitingFor(), 'a quorum to follow it (replicas 2, 3 do not follow yet)')
  const { leading, receive } = leader(1)
  receive(3, INFO)
  t.is(leading.waitingFor(), 'a quorum to follow it')
})

test('a leader drops a learner that breaks the protocol, says why, and goes on', (t) => {
  const epoch = 'ACKEPOCH arrived in the wrong phase or has the wrong epoch'
  const newLeader = 'the ACK of NEWLEADER arrived in the wrong phase or has the wrong epoch'
  for (const [steps, message, reason] of [
    [1, { ...ACK_EPOCH, epoch: 3 }, epoch],
    [2, ACK_EPOCH, epoch],
    [1, ACK_NEW_LEADER, newLeader],
    [2, { ...ACK_NEW_LEADER, epoch: 3 }, newLeader],
    [3, ack(NEXT), 'the learner acknowledged txns that it was never sent'],
    [3, ack(LAST - 1), 'the learner acknowledged an older zxid than in its previous ACK'],
  ] as const) {
    const { zab, leading, receive } = leader(3)
    receive(3, ...FROM_LEARNER.slice(0, steps))
    t.deepEqual(receive(3, message, ack(LAST)), [reason])
    t.deepEqual([zab.role.state, leading.learners.map(({ id }) => id)], ['leading', [2]])
  }
})

test('a leader resigns with a reason when a voter shows that it must not lead', (t) => {
  const rows: [steps: number, link: number, messages: object[], reason?: string][] = [
    [1, 3, [notification('leading')], 'another leader is established'],
    [1, 3, [notification('leading', { established: false }), notification('following')]],
    [3, 3, [notification('leading')]],
    [3, 3, [{ ...INFO, acceptedEpoch: 3 }], 'a voter accepted a newer epoch'],
    [3, 3, [{ ...INFO, acceptedEpoch: 2 }, DIFF, proposal(NEXT)]],
    [1, 2, [{ ...ACK_EPOCH, lastZxid: LAST + 1 }], 'a learner has a more recent history'],
    [1, 2, [notification('looking')], 'the remaining learners no longer make a quorum'],
    [3, 2, [INFO], 'its live links no longer make a quorum'],
  ]
  for (const [steps, link, messages, reason] of rows) {
    const { zab, receive } = leader(steps)
    receive(link, ...messages)
    t.deepEqual([zab.lastResignation, zab.counters.get('resignations')], [reason, reason && 1])
  }
})

test('a learner gets one window ahead of its acks, and the log is kept for four more', (t) => {
  const { zab, leading, receive } = leader(3)
  receive(3, ...FROM_LEARNER)
  const write = (): string[] => {
    leading.propose(leading.nextZxid, 0, undefined)
    const sent = receive(3)
    receive(2, ack(zab.history.lastZxid))
    return sent
  }
  t.deepEqual([write(), write(), zab.pinned, write()], [['proposal'], ['proposal'], Infinity, []])
  for (let count = 1; count < 8; count++) write()
  t.deepEqual([zab.pinned, write(), zab.pinned], [NEXT + 1, [], Infinity])
  zab.history.trim(NEXT + 1)
  t.deepEqual([receive(3), write()], [['proposal', 'commit'], []])
  zab.history.trim(zab.history.lastZxid)
  t.deepEqual(receive(3), ['the log no longer has the txns that this learner needs'])
})

test('after a slow write a member stands for election later, by a second at most', (t) => {
  for (const [writeMs, delayMs] of [
    [499, 0],
    [500, 500],
    [5000, 1000],
  ] as const) {
    const { zab } = member()
    zab.onDiskSlow(100, writeMs, writeMs)
    t.is(zab.silentSince(zab.links.get(2)!), delayMs > 0 ? 100 : 0)
    zab.look()
    const abstainsAt = (now: number) => Object.assign(zab, { now }).isAbstaining
    t.deepEqual([abstainsAt(99 + delayMs), abstainsAt(100 + delayMs)], [delayMs > 0, false])
  }
})

test('a leader hands over when two slow writes have lagged behind the quorum, and one has blocked it', (t) => {
  for (const [blockedMs, reason] of [
    [[499, 500], 'its disk is slower than those of the other voters'],
    [[0, 0, 600], 'its disk is slower than those of the other voters'],
    [[499, 499], undefined],
    [[500, 600], undefined],
  ] as const) {
    const { zab, leading, receive } = leader(3)
    receive(3, ...FROM_LEARNER)
    leading.propose(NEXT, 0, undefined)
    zab.flush()
    for (const link of [2, 3]) zab.onMessage(0, link, ack(NEXT) as never)
    for (const ms of blockedMs) zab.onDiskSlow(0, 600, ms)
    zab.now = 2999
    t.deepEqual([zab.lastResignation, zab.isAbstaining], [reason, reason !== undefined])
    t.is(zab.counters.get('commitsBeforeOwnDisk'), 1)
  }
})

test('an elected leader waits three seconds for followers, and ten for their progress', (t) => {
  for (const [steps, progressedLink, resignsAt] of [
    [0, 2, 3000],
    [2, 3, 10_000],
    [2, 2, 11_000],
  ] as const) {
    const { zab, leading } = leader(steps)
    for (let now = 500; zab.role === leading && now < 20_000; now += 500) {
      zab.onHeard(now, 2)
      zab.onTimeout(now)
      if (now === 1000) leading.progressed(progressedLink)
    }
    t.deepEqual([zab.now, zab.lastResignation], [resignsAt, 'no quorum has followed in time'])
  }
})

test('a follower that waits for its own request may commit it, and then gets no COMMIT', (t) => {
  for (const [registration, early, late] of [
    [undefined, ['commitIfDurable'], []],
    [{ voterIds: [1, 2, 3], removed: undefined }, [], ['commit']],
  ] as const) {
    const { leading, receive } = leader(3)
    leading.onForward(2)
    leading.propose(NEXT, 0, registration)
    // The leader's disk finishes with the first message that it receives.
    const sent = [receive(2), receive(2, ack(LAST)), receive(2), receive(2, ack(NEXT))]
    t.deepEqual(sent, [['proposal'], [...early], [], [...late]])
  }
})

test('a vote is repeated ever more seldom, and a quorum waits 200 ms for the other voters', (t) => {
  const { zab, receive } = member()
  const repeatedAt = Array.from({ length: 6 }, () => {
    zab.onTimeout(zab.deadline)
    return zab.now
  })
  t.deepEqual(repeatedAt, [200, 600, 1400, 3000, 6000, 9000])
  receive(2, notification('looking'))
  zab.now += 100
  receive(2, notification('looking'))
  t.deepEqual([zab.role.state, zab.deadline], ['looking', 9200])
  receive(3, notification('looking'))
  t.is(zab.role.state, 'following')
})
