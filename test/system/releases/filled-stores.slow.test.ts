import { temporaryDirectory } from '../../support.js'
import { fillAndOpen } from './filled-stores.js'
import { V0_2_0, test } from './test.js'

test('a cache with which 0.2.0 has filled half of the heap keeps its keys, and grows', async (t) => {
  const shape = { valueBytes: 0, ttl: 86_400_000, evict: true, keysMax: 100_000 }
  t.deepEqual(await fillAndOpen(V0_2_0, temporaryDirectory(t), 64, shape), {
    stored: 100_000,
    keys: 100_000,
    isTaken: true,
    keysAfter: 100_001,
  })
})
