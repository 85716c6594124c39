/**
 * Fills, reads or writes a store with one build, and prints each result as a line of JSON.
 * filled-stores.ts starts it.
 */
import { writeSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import type * as Library from '../../../lib/index.js'
import type * as Recipes from '../../../lib/recipes/index.js'
import type { Task } from './filled-stores.js'

const { library, dir, step, shape } = JSON.parse(process.argv[2]!) as Task
const { join } = (await import(`${library}index.js`)) as typeof Library
const { Store } = (await import(`${library}recipes/index.js`)) as typeof Recipes
const zk = await join({ dir, resume: true, sessionTimeout: 120_000, maxStateBytes: 2 ** 31 })
const { ttl, valueBytes, keysMax = Infinity, evict } = shape
const store = new Store(zk, '/store', {
  ...(ttl !== undefined && { ttl }),
  ...(evict && { evict, maxKeys: 10 ** 8 }),
})
const set = (n: number): Promise<boolean> =>
  store.set(`k${n}`, valueBytes === 0 ? n : `${n}`.padEnd(valueBytes, '.'))
const tell = (facts: object): number => writeSync(1, `${JSON.stringify(facts)}\n`)

if (step === 'fill') {
  const length = Math.min(1000, Math.ceil(300_000 / valueBytes))
  // A refusal, an eviction or a full heap ends this.
  for (let keys = 0; keys < keysMax && store.size === keys; keys += length)
    await Promise.all(Array.from({ length }, (_, n) => set(keys + n)))
} else {
  await store.ready()
  // The checks of an open store run once a second.
  if (step === 'write') await delay(2500)
  tell({ keys: store.size })
}
if (step === 'write') {
  await set(store.size - 1)
  const isTaken = await set(-1).catch(() => false)
  tell({ isTaken, keysAfter: store.size })
}
await zk.close()
