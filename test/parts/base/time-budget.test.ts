/** The times that follow from the option `electionTimeout`. */
import test from 'ava'
import { leaseOverdueMs, timeBudgetOf } from '../../../lib/core/base/time-budget.js'

test('the default election timeout gives the released timeouts, and only a longer one raises them', (t) => {
  const rows = [1000, 3000, 6000, 60_000].map((ms) => {
    const budget = timeBudgetOf(ms)
    const { failoverMs, callTimeoutMs, sessionTimeoutMs, stalledMs } = budget
    return [failoverMs, callTimeoutMs, sessionTimeoutMs, stalledMs, leaseOverdueMs(budget, 12_000)]
  })
  t.deepEqual(rows, [
    [3000, 5000, 10_000, 10_000, 3500],
    [5000, 5000, 10_000, 10_000, 3500],
    [10_000, 10_000, 20_000, 20_000, 5000],
    [100_000, 100_000, 200_000, 200_000, 6000],
  ])
})
