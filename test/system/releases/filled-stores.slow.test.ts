// `stored/0.2.0/filled-store/` is what the step `fill` of filled-store-program.ts has left with
// 0.2.0, in a heap of 64 MiB. That release reads 100,000 keys in it.
import test from 'ava'
import { rootPath, temporaryDirectory } from '../../support.js'
import { TODAY } from './builds.js'
import { runStep } from './filled-stores.js'
import { unpack } from './service-forms.js'

test('a cache with which 0.2.0 has filled half of the heap keeps its keys, and grows', async (t) => {
  t.timeout(600_000)
  const dir = temporaryDirectory(t)
  unpack(rootPath('test/system/releases/stored/0.2.0/filled-store'), dir)
  const shape = { valueBytes: 0, ttl: 86_400_000, evict: true }
  t.deepEqual(await runStep({ library: TODAY.library, dir, step: 'write', shape }, 64), {
    keys: 100_000,
    isTaken: true,
    keysAfter: 100_001,
  })
})
