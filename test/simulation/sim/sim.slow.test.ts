/**
 * Whole ensembles under virtual time and seeded faults: some seeds, and every case that was kept.
 * `npm run long -- sim` runs as many as you like.
 */
import test from 'ava'
import { IS_THOROUGH } from '../../thorough.js'
import { keptCases, optionsOf } from './case.js'
import { ThreadPool } from './thread-pool.js'
import type { Task } from './report.js'
import { Totals } from './totals.js'

/** Seeds per test, so that a failure is seen before all have run. */
const AT_ONCE = IS_THOROUGH ? 20 : 1
/** One in this many seeds is run twice. Both runs must be equal. */
const TWICE_EVERY = 60
const SEEDS = IS_THOROUGH ? 60 : 1

const pool = new ThreadPool()
const totals = new Totals()

test.after.always(() => pool.close())

for (let first = 1; first <= SEEDS; first += AT_ONCE) {
  const last = first + AT_ONCE - 1
  test.serial(
    `every guarantee holds, and everything comes to rest after the faults: seeds ${first} to ${last}`,
    async (t) => {
      t.timeout(600_000)
      const tasks = Array.from({ length: AT_ONCE }, (_, index): Task => {
        const seed = first + index
        return { seed, twice: seed % TWICE_EVERY === 0 }
      })
      await pool.runAll(
        () => tasks.shift(),
        (report) => {
          totals.add(report)
          const { seed, violation } = report
          t.is(violation, undefined, `replay with: npm run long -- sim --seed ${seed}`)
        },
      )
    },
  )
}

test.serial('the seeds decide more than 200 writes each on average', (t) => {
  t.true((totals.counts.get('writes') ?? 0) > 200 * SEEDS)
})

for (const kept of keptCases()) {
  test.serial(`seed ${kept.seed} stays green: ${kept.story}`, async (t) => {
    t.timeout(600_000)
    const options = optionsOf(kept)
    const { violation } = await pool.run({ seed: options.seed, options, twice: false })
    t.is(violation, undefined)
  })
}
