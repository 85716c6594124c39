/**
 * A compaction replaces the znodes of a store, also in a service that does not write. An export
 * must not miss both sets.
 */
import test from 'ava'
import { open } from '../../../lib/index.js'
import { temporaryDirectory } from '../../support.js'
import { vivarium } from './support.js'

test('an export has the old keys of each store, although the stores are compacted meanwhile', async (t) => {
  const dir = temporaryDirectory(t)
  await using shared = await open({ dir, timeout: 60_000 })
  const stores = Array.from({ length: 5 }, (_, index) => shared.store(`store${index}`))
  await Promise.all(stores.map((store, index) => store.set(`old key ${index}`, 1)))
  const ending = new AbortController()
  const writing = stores.map(async (store) => {
    while (!ending.signal.aborted) await store.set('busy', 'x'.repeat(100_000))
  })
  const found: number[] = []
  for (let round = 0; round < 3; round++) {
    const { stdout } = await vivarium(['export', '/stores', '--dir', dir])
    found.push(new Set(stdout.match(/old key \d/g)).size)
  }
  ending.abort()
  await Promise.all(writing)
  t.deepEqual(found, [5, 5, 5])
})
