/**
 * One round of an upgrade under load; `npm run long -- upgrade` does the same in each form, for as
 * long as wanted.
 */
import { LAST, test } from './test.js'
import { upgrade } from './upgrade-run.js'

test('an ensemble is upgraded process by process, and goes back, without a failed write', async (t) => {
  // With a path this long, the sockets are in another directory.
  const shape = { form: 'shared', voters: 3, folder: 'a-long-path'.repeat(10) } as const
  const { writes, longestGapMs, failures } = await upgrade(t, { ...shape, last: LAST, rounds: 1 })
  t.log(`${writes} writes, longest gap ${longestGapMs} ms`)
  t.deepEqual(failures, [])
})
