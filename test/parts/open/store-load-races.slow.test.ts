// Seeded races of `getOrLoad` with invalidations, failing loads and faults of the ensemble.
import test from 'ava'
import { open } from '../../../lib/index.js'
import type { Shared } from '../../../lib/index.js'
import { Random } from '../../../lib/core/base/random.js'
import { isUnanswered } from '../../../lib/recipes/common/call-lifecycle.js'
import { sleep } from '../../../lib/recipes/common/wait-for.js'
import { services } from './support.js'

const SEEDS = Number(process.env['LOAD_SEEDS'] ?? 2)
const FAILURE = new Error('the load has failed')

/** A row of the source is absent in each third generation. */
const valueAt = (generation: number): number | undefined =>
  generation % 3 === 2 ? undefined : generation

for (const kind of ['replicas', 'clients'] as const)
  for (let seed = 1; seed <= SEEDS; seed++)
    test(`no call gets a value from before an invalidation (${kind}, seed ${seed})`, async (t) => {
      const { world, one, two, zk, expire } = await services(t, kind)
      const third = await open({
        session: await zk.replica.openSession({ resume: true }),
        onError() {},
      })
      const random = new Random(seed)
      const below = (count: number): number => random.integer(count)
      const pause = (): Promise<unknown> => sleep(zk, 1 + below([3, 30, 200][below(3)]!))
      const rows = ['a', 'b'].map((key) => ({ key, generation: 0, invalidated: 0 }))
      const stale: string[] = []
      let [answers, loads, isOver] = [0, 0, false]
      const read = async (shared: Shared): Promise<void> => {
        const row = rows[below(2)]!
        const least = row.invalidated
        const value = await shared.store<number>('s').getOrLoad(row.key, async () => {
          const { generation } = row
          loads += 1
          await pause()
          if (below(8) === 0) throw FAILURE
          return valueAt(generation)
        })
        const allowed = Array.from({ length: row.generation - least + 1 }, (_, at) => least + at)
        if (!allowed.map(valueAt).includes(value)) stale.push(`${value} after ${least}`)
        answers += 1
      }
      const invalidate = async (shared: Shared): Promise<void> => {
        await sleep(zk, 1 + below(600))
        const row = rows[below(2)]!
        const generation = (row.generation += 1)
        await (below(5) === 0 ? shared.store('s').clear() : shared.store('s').delete(row.key))
        row.invalidated = Math.max(row.invalidated, generation)
      }
      const repeat = async (step: typeof read, shared: Shared): Promise<void> => {
        while (!isOver) {
          await step(shared).catch((error: unknown) => {
            if (error !== FAILURE && !isUnanswered(error)) throw error
          })
          await pause()
        }
      }
      const loops = [one, two, third].flatMap((shared) =>
        [read, read, read, invalidate].map((step) => repeat(step, shared)),
      )
      await world.advance(3000)
      if (seed % 2 === 0) await expire(one)
      else {
        await world.partition([3], [1, 2])
        await world.advance(6000)
        await world.heal()
      }
      await world.advance(3000)
      isOver = true
      await Promise.all(loops)
      t.deepEqual(stale, [])
      t.true(answers > 200 && loads > 30, `${answers} answers, ${loads} loads`)
    })
