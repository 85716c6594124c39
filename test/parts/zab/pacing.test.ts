/** When a leader sends its txns and its pings to each learner. */
import test from 'ava'
import { Throttle } from '../../../lib/core/base/throttle.js'
import { DEFAULT_REPLICA_TIMING } from '../../../lib/core/replica/options.js'
import { Learner } from '../../../lib/core/zab/learners.js'
import { Pacing } from '../../../lib/core/zab/pacing.js'
import { PingSchedule } from '../../../lib/core/zab/ping-schedule.js'
import { memberOf } from '../transport/support.js'

const options = { timing: DEFAULT_REPLICA_TIMING }

function learnerOf(id: number, changes: Partial<Learner>, member = {}): Learner {
  const link = { link: id, member: memberOf(id, member), heardAt: 0 }
  const idle = { phase: 'serving', watched: new Set(), sent: 5, commitSent: 5, acked: 5 }
  return Object.assign(new Learner(link as never, { voter: true } as never), idle, changes)
}

/** Replica 1 has used up its bursts at the time 0. Its learners have the ids from 2 on. */
function busyLeader(voterIds: number[], ...learners: Partial<Learner>[]) {
  const bytesBetween = (from: number, to: number): number => to - from
  const history = { committed: 8, lastZxid: 10, bytesBetween }
  const zab = { now: 0, history, voterIds, options, countsItself: (): boolean => true }
  const all = learners.map((changes, at) => learnerOf(at + 2, changes))
  const isConfigured = ({ id }: Learner): boolean => voterIds.includes(id)
  const counts = (each: Learner): boolean => isConfigured(each) && each.voter
  const pacing = new Pacing(zab as never, { all: () => all, isConfigured, counts } as never)
  const sharesAt = (now: number): string => {
    zab.now = now
    pacing.begin()
    return all.map((each) => pacing.shareOf(each)).join(' ')
  }
  for (let count = 0; count < 16; count++) sharesAt(0)
  return { zab, all, pacing, sharesAt }
}

test('a throttle passes sixteen events at once, then one per interval, and recovers at that rate', (t) => {
  const throttle = new Throttle()
  const passedAt = (now: number): number =>
    Array.from({ length: 20 }, () => throttle.take(now, 10)).filter(Boolean).length
  t.deepEqual([0, 9, 10, 45, 1000].map(passedAt), [16, 0, 1, 3, 16])
})

test('a learner gets all txns at once only if it waits for one, or lacks 64 KiB', (t) => {
  // Learner 2 is the quickest. The changes apply to voter 3 and to observer 4.
  const rows: [Partial<Learner>, shares: string][] = [
    [{ needed: 5, awaited: 5 }, 'nothing nothing'],
    [{ needed: 6 }, 'all all'],
    [{ awaited: 6 }, 'all nothing'],
    [{ watched: undefined }, 'all all'],
    [{ commitSent: 10 - 65_535 }, 'nothing nothing'],
    [{ commitSent: 10 - 65_536 }, 'all all'],
  ]
  for (const [changes, shares] of rows) {
    const idle = { needed: -Infinity, awaited: -Infinity, ...changes }
    t.is(busyLeader([1, 2, 3], { acked: 6 }, idle, idle).sharesAt(0), `proposals ${shares}`)
  }
})

test('only the quickest voters that make a quorum with their leader get each proposal', (t) => {
  const rows: [Partial<Learner>[], shares: string][] = [
    [[{ acked: 4 }, { acked: 7 }, {}, { acked: 6 }], 'nothing proposals nothing proposals'],
    [[3, 1, 4, 2].map((ackNumber) => ({ ackNumber })), 'nothing proposals nothing proposals'],
    [
      [{ acked: 7, voter: false }, { acked: 6 }, {}, { acked: 4 }],
      'nothing proposals proposals nothing',
    ],
    [
      [{ acked: 7, phase: 'snapshot' }, { acked: 6 }, {}, { acked: 4 }],
      'proposals proposals proposals nothing',
    ],
    [[{ acked: 7, sent: 10 }, { acked: 6 }, {}, { acked: 4 }], 'nothing proposals nothing nothing'],
  ]
  for (const [learners, shares] of rows)
    t.is(busyLeader([1, 2, 3, 4, 5], ...learners).sharesAt(0), shares)
  const { zab, sharesAt } = busyLeader([1, 2, 3], { acked: 6 }, {})
  zab.countsItself = () => false
  t.is(sharesAt(0), 'proposals proposals')
})

test('voters get a batch every 5 ms, and observers after 5 ms for each of them, up to 50', (t) => {
  for (const [count, intervalMs] of [
    [3, 15],
    [11, 50],
  ] as const) {
    const { pacing, sharesAt } = busyLeader(
      [1, 2],
      {},
      ...Array.from({ length: count }, () => ({})),
    )
    const observers = (share: string): string => ` ${share}`.repeat(count)
    t.deepEqual([sharesAt(4), pacing.deadline], [`proposals${observers('nothing')}`, 5])
    t.deepEqual(
      [sharesAt(intervalMs - 1), pacing.deadline],
      [`all${observers('nothing')}`, intervalMs],
    )
    t.deepEqual([sharesAt(intervalMs), pacing.deadline], [`all${observers('all')}`, Infinity])
  }
})

test('no batch is scheduled for learners that lack nothing, and observers need no proposals', (t) => {
  const { all, pacing, sharesAt } = busyLeader([1, 2], {}, {})
  for (const learner of all) learner.commitSent = 8
  t.deepEqual([sharesAt(0), pacing.deadline], ['proposals nothing', 5])
  all[0]!.sent = 10
  t.deepEqual([sharesAt(0), pacing.deadline], ['nothing nothing', Infinity])
})

test('pings follow the shortest election timeout, come when a learner falls silent, and stay a tick apart', (t) => {
  const zab = { now: 1000, options, silentSince: ({ heardAt }: Learner['link']) => heardAt }
  const all = [learnerOf(2, { epochSentAt: 1000 })]
  const schedule = new PingSchedule(zab as never, { all: () => all } as never)
  const nextAfter = (now: number): number => {
    zab.now = now
    schedule.onPing()
    return schedule.pingAt
  }
  t.deepEqual([schedule.pingAt, ...[1100, 3700, 3999].map(nextAfter)], [1100, 1600, 4000, 4099])
  for (zab.now of [3999, 4000]) t.is(schedule.isSilent(all[0]!), zab.now === 4000)
  all[0]!.link.heardAt = 5000
  t.is(nextAfter(5000), 5500)
  all.push(learnerOf(3, {}, { electionTimeoutMs: 1800 }))
  schedule.onLearner()
  const askedFor = (time: number): number => {
    schedule.pingBy(time)
    return schedule.pingAt
  }
  t.deepEqual([5400, 5200, 5000].map(askedFor), [5300, 5200, 5100])
})
