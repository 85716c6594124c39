/** The cost table on a client, and its main scenarios on a replica. */
import test from 'ava'
import { ON_REPLICA, SCENARIOS, checkCosts } from './cost-table.js'

test('each call costs as much as its subject, however many others exist', async (t) => {
  const unmet = await checkCosts(t, [
    ...ON_REPLICA.map((scenario) => [scenario, 'replica'] as const),
    ...SCENARIOS.map((scenario) => [scenario, 'client'] as const),
  ])
  t.deepEqual(unmet, { gaps: [], repaired: [] })
})
