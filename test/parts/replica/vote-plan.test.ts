/** Which change of the voters the leader of instances makes next. */
import test from 'ava'
import { Arrivals, RESTARTED } from '../../../lib/core/replica/instance/arrivals.js'
import { planChange } from '../../../lib/core/replica/instance/vote-plan.js'
import type { MemberInfo, PlannedChange } from '../../../lib/core/replica/instance/vote-plan.js'

type Traits = Partial<MemberInfo>

const VOTER = {
  isListed: true,
  hasVote: true,
  isPresent: true,
  missingMs: 0,
  wantsVote: true,
  zone: '',
  startedAt: 100,
  hasRestarted: false,
  isOnTrial: false,
  isSettled: false,
  hasEnded: false,
}
const SPARE = { isListed: false, hasVote: false }
const GRANTED = { isListed: false }
const LEAVING = { wantsVote: false }
const ENDED = { isPresent: false, hasEnded: true }
const NEW = { isOnTrial: true }
const UNSTABLE = { isOnTrial: true, hasRestarted: true }
const missing = (missingMs: number): Traits => ({ isPresent: false, missingMs })
const spare = (traits: Traits): Traits => ({ ...SPARE, ...traits })
const [A, B] = [{ zone: 'a' }, { zone: 'b' }]

// The members have the ids 1, 2, …. Member 1 leads, and three voters are wanted.
const PLANS: [guarantee: string, members: Traits[], change: PlannedChange | undefined][] = [
  ['a full list stays', [{}, {}, {}, SPARE], undefined],
  ['a short list gets the lowest id', [{}, SPARE, SPARE], { add: 2 }],
  ['the newest spare comes first', [{}, SPARE, spare({ startedAt: 101 })], { add: 3 }],
  ['a spare of another zone comes first', [A, spare(A), spare(B)], { add: 3 }],
  ['an unstable spare comes last', [{}, {}, spare(UNSTABLE), SPARE], { add: 4 }],
  ['a restart alone is harmless', [{}, {}, spare({ hasRestarted: true }), SPARE], { add: 3 }],
  ['a trial alone is harmless', [{}, {}, spare(NEW), SPARE], { add: 3 }],
  ['absent and leaving spares get no vote', [{}, spare(missing(0)), spare(LEAVING)], undefined],
  ['one voter does not depend on a new instance', [{}, spare(NEW)], undefined],
  ['one voter does not depend on an unstable one', [{}, spare(UNSTABLE)], undefined],
  ['an unstable voter takes an unstable spare', [UNSTABLE, spare(UNSTABLE)], { add: 2 }],
  ['a long list loses its oldest voter', [{}, {}, { startedAt: 99 }, {}], { remove: 3 }],
  ['a long list keeps its leader', [{ startedAt: 1 }, {}, {}, {}], { remove: 2 }],
  ['a long list loses a voter of the fullest zone', [A, B, {}, A], { remove: 4 }],
  ['a long list loses an unstable voter first', [A, A, A, UNSTABLE], { remove: 4 }],
  ['a long list waits a second for a voter', [{}, {}, {}, missing(999)], undefined],
  ['a long list loses a missing voter', [{}, LEAVING, {}, missing(1000)], { remove: 4 }],
  [
    'the voter that is missing longest goes first',
    [{}, {}, {}, missing(1000), missing(1001)],
    { remove: 5 },
  ],
  ['a missing voter is kept for five seconds', [{}, {}, missing(4999), SPARE], undefined],
  ['its successor gets the vote first', [{}, {}, missing(5000), SPARE], { add: 4 }],
  ['it is then removed', [{}, {}, missing(5000), GRANTED], { remove: 3 }],
  ['an ended voter is replaced at once', [{}, {}, ENDED, GRANTED], { remove: 3 }],
  ['an odd list keeps an ended voter without a successor', [{}, {}, ENDED], undefined],
  ['an even list does not', [{}, ENDED], { remove: 2 }],
  ['no removal leaves a minority', [{}, missing(0), ENDED, GRANTED], undefined],
  ['a leaving voter gets any successor', [{}, {}, LEAVING, spare(UNSTABLE)], { add: 4 }],
  ['a leaving leader goes last', [LEAVING, LEAVING, {}], { remove: 2 }],
  ['a missing voter goes before a leaving one', [{}, LEAVING, missing(1000)], { remove: 3 }],
  ['a list stays if all leave', [LEAVING, LEAVING, LEAVING, LEAVING], undefined],
  ['a vote moves to an empty zone', [A, A, B, SPARE], { add: 4 }],
  ['a vote does not move back and forth', [A, A, B, spare(B)], undefined],
  ['a vote does not move to an unstable spare', [A, A, A, spare(UNSTABLE)], undefined],
  ['no vote moves while a voter is missing', [A, A, missing(0), spare(B)], undefined],
  ['an unstable voter gets a successor', [{}, {}, UNSTABLE, spare(NEW)], { add: 4 }],
  ['but none that has restarted', [{}, {}, UNSTABLE, spare({ hasRestarted: true })], undefined],
  ['new instances get only a minority', [{}, NEW, UNSTABLE, spare(NEW)], undefined],
  ['a fragile pair loses its unstable voter', [{}, UNSTABLE], { remove: 2 }],
  ['unless the other one is on trial', [NEW, UNSTABLE], undefined],
]

for (const [guarantee, traits, change] of PLANS)
  test(`the plan of votes: ${guarantee}`, (t) => {
    const members = traits.map((each, index) => ({ ...VOTER, id: index + 1, ...each }))
    t.deepEqual(planChange(members, 1, 3), change)
  })

test('a member is on trial for ten seconds if it is new, late or has restarted', (t) => {
  for (const [now, startedAt, wasAdmitted, trialEndsAt, isAdmitted] of [
    [6000, 500, false, 6000, false],
    [6001, 500, false, 16_001, false],
    [6001, 500, true, 6001, true],
    [2000, 501, true, 12_000, true],
    [2000, RESTARTED, false, 12_000, true],
  ] as const) {
    const [arrivals, member] = [new Arrivals({ mono: 1000, wall: 500 }), {}]
    for (const at of [now, now + 1]) arrivals.add(at, member, { startedAt } as never, wasAdmitted)
    const hasRestarted = startedAt === RESTARTED
    t.deepEqual(arrivals.of(member), { at: now, hasRestarted, trialEndsAt, isAdmitted })
  }
})

test('queued members are admitted three seconds apart, and each within ten seconds', (t) => {
  const arrivals = new Arrivals({ mono: 0, wall: 0 })
  const admits = (now: number, mustQueue = true): boolean =>
    arrivals.admit(
      now,
      { at: 0, hasRestarted: false, trialEndsAt: 0, isAdmitted: false },
      mustQueue,
    )
  t.deepEqual(
    [2999, 3000, 5999, 6000, 9000, 9999, 10_000].map((now) => admits(now)),
    [false, true, false, true, true, false, true],
  )
  t.true(admits(0, false))
  t.true(arrivals.admit(0, undefined, true))
})
