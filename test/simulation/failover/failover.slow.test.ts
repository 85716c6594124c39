/** A few seeds for each fault. `npm run long -- sim-failover` runs 1,000. */
import test from 'ava'
import { IS_THOROUGH } from '../../thorough.js'
import { FAULTS } from './faults.js'
import { caseOf, simulate } from './simulation.js'
import type { Case } from './simulation.js'

function holds(title: string, given: Case): void {
  test.serial(title, async (t) => {
    const { violation, pauseMs } = await simulate(given)
    t.is(violation, undefined, JSON.stringify(given))
    t.is(pauseMs === 0, given.isIdle === true)
  })
}

const seeds = Object.keys(FAULTS).length * (IS_THOROUGH ? 5 : 1)
for (let seed = 1; seed <= seeds; seed += 1) {
  const given = caseOf(seed)
  holds(`healthy machines only pause: seed ${seed}, ${given.fault}`, given)
}

const LEADER_VANISHES = { size: 3, fault: 'vanishes', hits: 'leader' } as const
const three = (ms: number): number[] => [ms, ms, ms]

holds(
  'distant clients keep their locks when the leader vanishes',
  caseOf(1, { ...LEADER_VANISHES, delayMs: 80, electionTimeoutsMs: three(3000) }),
)

holds('a call of a client gets time to finish after its own server has recovered', caseOf(144))

holds('a client leaves a gateway that stops reading before the lease is overdue', caseOf(356))

holds('a call is not ended by the first answers after a failover', caseOf(631))

holds(
  'a leader with a long election timeout keeps followers that have a short one',
  caseOf(1, { size: 3, fault: 'none', isIdle: true, electionTimeoutsMs: [1000, 1000, 30_000] }),
)

test.serial('a shorter election timeout gives a shorter pause', async (t) => {
  const given = caseOf(1, { ...LEADER_VANISHES, delayMs: 1, electionTimeoutsMs: three(1000) })
  const { violation, replicaPauseMs } = await simulate(given)
  t.is(violation, undefined)
  t.true(replicaPauseMs > 500 && replicaPauseMs < 1300, `${replicaPauseMs}`)
})
