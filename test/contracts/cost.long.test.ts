/** The other scenarios of the cost table on a replica. */
import test from 'ava'
import { ON_REPLICA, SCENARIOS, checkCosts } from './cost-table.js'

test('on a replica too, each call costs as much as its subject', async (t) => {
  const others = SCENARIOS.filter((scenario) => !ON_REPLICA.includes(scenario))
  await checkCosts(
    t,
    others.map((scenario) => [scenario, 'replica']),
  )
})
