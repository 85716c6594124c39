/** When the leader of instances moves a vote, and when it calls a member settled or released. */
import test from 'ava'
import { INSTANCE_ID_MIN } from '../../../lib/core/protocol/descriptor.js'
import { encodeVoterList } from '../../../lib/core/protocol/voter-list.js'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import { VoteKeeper } from '../../../lib/core/replica/instance/vote-keeper.js'
import type { Standing, Verdict } from '../../../lib/core/replica/message.js'
import { Learner } from '../../../lib/core/zab/learners.js'
import { Links } from '../../../lib/core/zab/links.js'
import { memberOf } from '../transport/support.js'

const ZXID = makeZxid(2, 1)
const addressOf = (id: number): string => `tcp://host:${id}`
const standingOf = (mainId: number) => ({ zone: '', mainId, startedAt: 500, isLeaving: false })

/** Replica 1 leads since the time 0 and wants three voters. All of `voterIds` are settled. */
function scene(voterIds = [1, 2, 3]) {
  const facts = {
    isChanging: false,
    isUndecided: false,
    hasExited: false,
    hasSuccessor: false,
    owners: [] as { replica: number }[],
    stored: undefined as number[] | undefined,
  }
  const events: string[] = []
  const registry = { changedAt: ZXID, isChangedAfter: () => facts.isUndecided }
  const history = { registry, committed: ZXID, base: 0, bytesBetween: () => 0 }
  const zab = { links: new Links(), voterIds, history, options: { id: 1, windowBytes: 1 } }
  const leading = { epoch: 2, learners: [] as Learner[], hasVote: ({ voter }: Learner) => voter }
  const tree = {
    members: new Map<number, object>(),
    get: () => {
      const voters = (facts.stored ?? zab.voterIds).map((id) => ({ id, address: addressOf(id) }))
      return { stat: { version: -1 }, data: encodeVoterList(voters, 1) }
    },
  }
  const tell = (id: number, { isSettled, isReleased }: Verdict): string =>
    `${id} ${isSettled ? 'settled' : 'waits'}${isReleased ? ', released' : ''}`
  const proposer = {
    get isChanging() {
      return facts.isChanging
    },
    owners: () => facts.owners,
    change: ({ add, remove }: { add?: number; remove?: number }) =>
      events.push(add === undefined ? `remove ${remove}` : `add ${add}`),
  }
  const keeper = new VoteKeeper({ mono: 0, wall: 1000 }, {
    options: { size: 3, address: addressOf(1) },
    zab,
    leading,
    proposer,
    roster: {
      misses: (id: number, address: string) => facts.hasExited && address === addressOf(id),
    },
    leave: { awaitsSuccessor: () => facts.hasSuccessor },
    emit: ({ link, message }: { link: number; message: Verdict }) =>
      events.push(tell(link, message)),
  } as never)
  const own = standingOf(1)
  const report = (now: number, id: number, changes: Partial<Standing> = {}): void =>
    keeper.onStanding(now, id, { ...standingOf(id), ...changes })
  const connect = (now: number, id: number, address = addressOf(id)): Learner => {
    const link = zab.links.up(id, memberOf(id, { address }), now)
    const learner = new Learner(link, { voter: zab.voterIds.includes(id) } as never)
    leading.learners.push(Object.assign(learner, { phase: 'serving' as const, commitSent: ZXID }))
    return learner
  }
  const join = (now: number, id: number, changes: Partial<Standing> = {}): Learner => {
    const learner = connect(now, id)
    report(now, id, changes)
    return learner
  }
  const drop = (id: number): void => {
    zab.links.down(id)
    leading.learners = leading.learners.filter((each) => each.id !== id)
  }
  let ownVerdict = '1 waits'
  /** Returns the changed verdicts and the requested change. All links answer at `heardAt`. */
  const step = (now: number, heardAt = now): string[] => {
    for (const link of zab.links.all()) link.heardAt = heardAt
    const verdict = tell(1, keeper.advance(now, tree as never, own, ownVerdict !== '1 waits'))
    if (verdict !== ownVerdict) events.push((ownVerdict = verdict))
    return events.splice(0)
  }
  for (const id of voterIds.slice(1)) join(0, id)
  const first = step(0)
  return { keeper, facts, zab, leading, tree, own, first, report, connect, join, drop, step }
}

test('a verdict is sent once, and the keeper rests until a member comes or a change is open', (t) => {
  const { keeper, facts, first, connect, report, drop, step } = scene()
  t.deepEqual([first, step(1), keeper.isBusy], [['2 settled', '3 settled', '1 settled'], [], false])
  const learner = Object.assign(connect(3000, 4), { phase: 'snapshot' as const })
  t.true(keeper.isBusy)
  report(3000, 4)
  t.deepEqual([step(3000), keeper.isBusy], [[], false], 'its early standing is ignored')
  Object.assign(learner, { phase: 'serving', acked: -1 })
  report(3000, 4)
  t.deepEqual([step(3000), keeper.isBusy], [[], true], 'it is catching up')
  drop(4)
  for (const open of ['isChanging', 'isUndecided'] as const) {
    facts[open] = true
    t.deepEqual([step(3000), keeper.isBusy], [['2 waits', '3 waits', '1 waits'], true])
    facts[open] = false
    t.deepEqual(step(3000), first)
  }
})

test('a spare is settled once all voters have answered, three seconds after the last one', (t) => {
  const { keeper, connect, report, join, step } = scene()
  join(100, 4)
  t.deepEqual([step(2999), step(3000, 99), step(3000, 100)], [[], [], ['4 settled']])
  connect(3001, 5)
  keeper.onSettled(5)
  report(3001, 5)
  t.deepEqual(step(3001), ['5 settled'], 'it was settled under the former leader')
  join(3002, 6, { mainId: 4 })
  join(3002, 7, { mainId: 9 })
  t.deepEqual(step(3002), ['6 settled'], 'a further process is as ready as its main slot')
})

test('with too few voters, a new instance is settled only as a voter, and at once', (t) => {
  const { keeper, zab, first, join, step } = scene([1, 2])
  t.deepEqual(first, ['2 settled', '1 settled'])
  const learner = join(100, 3)
  t.deepEqual([step(100), keeper.isBusy], [['2 waits', 'add 3', '1 waits'], true])
  zab.voterIds = [1, 2, 3]
  t.deepEqual(step(101), [], 'its vote is not stored yet')
  learner.voter = true
  t.deepEqual(step(102), ['2 settled', '3 settled', '1 settled'])
})

test('a new spare waits while a voter is unstable, and then takes its vote', (t) => {
  const { drop, join, step } = scene()
  drop(3)
  join(100, 3, { startedAt: 0 })
  join(100, 4, { startedAt: 0 })
  t.deepEqual(step(100), ['3 settled', '4 settled'])
  join(200, 5, { startedAt: 2000 })
  t.true(step(10_099).includes('add 5'))
  t.true(step(10_100).includes('5 settled'))
})

test('a missing voter keeps its vote for five seconds, unless its directory has no process', (t) => {
  for (const [hasExited, isLinked, mainId, waitMs] of [
    [false, false, 5, 5000],
    [true, false, 5, 0],
    [true, true, 5, 5000],
    [true, false, 3, 5000],
  ] as const) {
    const { facts, zab, drop, join, step } = scene()
    const changes = (now: number) => step(now).filter((event) => /^(add|remove)/.test(event))
    const spare = join(0, 4)
    join(0, 5, { mainId })
    facts.hasExited = hasExited
    t.deepEqual(changes(0), [])
    drop(3)
    if (isLinked) zab.links.up(3, memberOf(3), 0)
    if (waitMs > 0) t.deepEqual([changes(100), changes(99 + waitMs)], [[], []])
    t.deepEqual(changes(100 + waitMs), ['add 4'])
    spare.voter = true
    t.deepEqual(changes(100 + waitMs), ['remove 3'])
  }
})

test('a leaving voter is removed after the others have answered, and released after that', (t) => {
  const { facts, zab, report, step } = scene()
  report(100, 2, { isLeaving: true })
  t.deepEqual(step(100, 99), ['2 waits', '3 waits', '1 waits'])
  t.deepEqual(step(200, 100), ['remove 2'])
  zab.voterIds = [1, 3]
  facts.isUndecided = true
  t.deepEqual(step(201), [])
  facts.isUndecided = false
  t.deepEqual(step(202), ['2 waits, released', '3 settled', '1 settled'])
})

test('a leaving leader hands over after a txn of its epoch, when its observers know the voters', (t) => {
  const { leading, own, connect, join, step } = scene()
  own.isLeaving = true
  const observer = join(0, 4, { mainId: 2 })
  observer.commitSent = 0
  t.deepEqual(step(1), ['2 waits', '3 waits', '1 waits'])
  observer.commitSent = ZXID
  Object.assign(connect(1, 5), { phase: 'snapshot', commitSent: 0 })
  t.deepEqual(step(2), ['remove 1'])
  leading.epoch = 3
  t.deepEqual(step(3), ['add 1'])
})

test('the last voter is released when no member is left that could take its vote', (t) => {
  const isReleased = (events: string[]) => events.some((event) => /^1 .*released/.test(event))
  for (const [id, hasLeft, waitMs] of [
    [2, false, 5000],
    [2, true, 0],
    [4, false, 1000],
  ] as const) {
    const { own, tree, report, join, drop, step } = scene(id === 2 ? [1, 2] : [1])
    if (id === 4) tree.members.set(id, join(0, id))
    report(0, id, { isLeaving: hasLeft })
    step(0)
    drop(id)
    own.isLeaving = true
    if (waitMs > 0) t.false(isReleased([...step(100), ...step(99 + waitMs)]))
    t.true(isReleased(step(100 + waitMs)))
  }
  const { facts, own, step } = scene([1])
  own.isLeaving = facts.hasSuccessor = true
  t.deepEqual(step(1), [])
})

test('a leader stores changed addresses, and forgets instances without link and session', (t) => {
  const { facts, zab, tree, connect, report, drop, step } = scene()
  const [owner, linked, gone] = [INSTANCE_ID_MIN + 2, INSTANCE_ID_MIN + 1, INSTANCE_ID_MIN]
  for (const id of [9, owner, linked, gone]) tree.members.set(id, {})
  facts.owners = [{ replica: owner }]
  zab.links.up(linked, memberOf(linked), 0)
  t.deepEqual([step(100), step(5099), step(5100)], [[], [], [`remove ${gone}`]])
  tree.members.delete(gone)
  t.deepEqual(step(5100), [])
  facts.stored = [1, 2]
  t.deepEqual(step(5100), ['add 1'])
  facts.stored = undefined
  drop(3)
  connect(5100, 3, 'tcp://moved:3')
  report(5100, 3)
  t.deepEqual(step(5100), ['3 settled', 'add 1'])
})
