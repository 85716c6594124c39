/** A service with a small heap gets a flood of new keys. */
import test from 'ava'
import { temporaryDirectory } from '../../support.js'
import { flood } from './flood-load.js'

for (const through of ['replica', 'client'] as const) {
  test.serial(`a service on a ${through} survives more keys than its heap can hold`, async (t) => {
    const plan = {
      dir: temporaryDirectory(t),
      through,
      keys: 120_000,
      heapMib: 64,
      log: () => undefined,
    }
    t.deepEqual((await flood(plan)).faults, [])
  })
}
