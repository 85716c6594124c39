// `SortedSet`: the smallest value comes first, and any value can be deleted.
import test from 'ava'
import { SortedSet } from '../../../lib/core/base/sorted-set.js'

test('each value comes once and in order, also after most were deleted', (t) => {
  const set = new SortedSet<number>((left, right) => left - right)
  for (let value = 999; value >= 0; value -= 1) set.add(value)
  for (let value = 0; value < 1000; value += 1) if (value % 400 !== 1) set.delete(value)
  set.delete(401)
  set.add(401)
  set.add(801)
  t.is(set.first(), 1)
  t.deepEqual([set.shift(), set.shift(), set.shift(), set.shift()], [1, 401, 801, undefined])
})
