/** The limits and size estimates of the recipes. */
import test from 'ava'
import { storeTtlOf } from '../../../lib/adapters/backend.js'
import { payloadBytesOf } from '../../../lib/recipes/common/multis.js'
import { batchSizeMax } from '../../../lib/recipes/limits/permit-znodes.js'
import { idleMsOf } from '../../../lib/recipes/log/compaction-policy.js'
import { bytesAtMost } from '../../../lib/recipes/store/key-commands.js'
import { heapBytesOf } from '../../../lib/recipes/store/key-table.js'

test("a server's limit on requests gives a fixed limit on a recipe's payload", (t) => {
  for (const [requestBytesMax, bytes] of [
    [1001, 750],
    [131_068, 98_301],
    [131_072, 98_304],
    [131_076, 98_308],
    [1_081_343, 1_048_575],
    [1_081_345, 1_048_576],
  ] as const)
    t.is(payloadBytesOf({ origin: { requestBytesMax } } as never), bytes)
})

test('a batch has at most a tenth of the permits, rounded up', (t) => {
  t.deepEqual(
    [1, 10, 11, 1000].map((limit) => batchSizeMax({ limit } as never)),
    [1, 1, 2, 100],
  )
})

test('a key has a fixed size in a batch and on the heap', (t) => {
  for (const [key, value, expiresAt, batchBytes, heapBytes] of [
    ['ab', 1, Infinity, 268, 130],
    ['ab', 1, 5, 268, 162],
    ['a\u00FF', 'text', Infinity, 280, 150],
    ['a\u0100', 'text', Infinity, 280, 152],
    ['ab', '日本😀', Infinity, 280, 154],
  ] as const) {
    t.is(bytesAtMost({ key, value } as never), batchBytes)
    t.is(heapBytesOf({ key, value, expiresAt } as never), heapBytes)
  }
})

test("a limiter's key takes the heap of at least six entries", (t) => {
  t.deepEqual(
    [58, 138, 154].map((bytes) =>
      heapBytesOf({ key: 'ab', value: [], expiresAt: 5, bytes } as never),
    ),
    [306, 306, 322],
  )
})

test('the idle time before a compaction grows with the table above 100 kB', (t) => {
  t.deepEqual([0, 100_000, 100_020, 2_000_000].map(idleMsOf), [5000, 5000, 5001, 100_000])
})

test("an adapter's TTL is whole, and within the range of a store", (t) => {
  t.deepEqual(
    [-1, 0, 1, 1.1, 1_099_511_627_775, Infinity].map(storeTtlOf),
    [1, 1, 1, 2, 1_099_511_627_775, 1_099_511_627_775],
  )
})
