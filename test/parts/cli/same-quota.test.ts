import test from 'ava'
import { isSameQuota } from '../../../lib/cli/migration/quota-znodes.js'

test('an import finds its quota if the limits match, and the enforcement does or is unknown', (t) => {
  const matches = (enforced: boolean | undefined) =>
    [true, false, undefined].map((found) =>
      isSameQuota({ count: 1, enforced }, { count: 1, enforced: found }),
    )
  t.deepEqual(matches(true), [true, false, true])
  t.deepEqual(matches(false), [false, true, true])
  t.deepEqual(matches(undefined), [false, true, true])
  for (const found of [undefined, { count: 2 }, { hardCount: 1 }, { count: 1, bytes: 1 }])
    t.false(isSameQuota({ count: 1 }, found))
})
