/** The names under which a store writes its batches. Other releases find them by these names. */
import test from 'ava'
import { createBatch } from '../../../../lib/recipes/log/log-znodes.js'

test('a batch has a fixed name, with the digits of its session when the numbers are used up', (t) => {
  for (const [kind, isExhausted, id, path, seen] of [
    ['store', false, 71, '/s/store-batch-', '1z_10'],
    ['limits', false, 71, '/s/limits-batch-', '1z_10'],
    ['store', true, 71, '/s/store-batch-10000000000000000007136', '1z_10'],
    ['store', true, -1n, '/s/store-batch-11844674407370955161536', '-1_10'],
  ] as const) {
    const session = { current: { id }, timeout: 5, uniqueId: () => [id, 36] }
    const source = { isExhausted, childAcl: () => undefined }
    const operation = createBatch({ session, source, kind, path: '/s' } as never, [], undefined)
    t.like(operation, { path })
    t.like(JSON.parse(String((operation as { data: unknown }).data)), { seen })
  }
})
