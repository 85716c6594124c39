// Runs a few seeds of the queue against its model. `npm run long -- recipes --recipe queue` runs
// many.
import test from 'ava'
import { IS_THOROUGH } from '../../../thorough.js'
import { runProperty } from '../property/frame.js'
import { queueBlameProperty } from './blame-property.js'
import { queueLargeProperty, queueProperty } from './property.js'

/**
 * The first has clients, faults and busy ids, and the second so many retries that a job could
 * starve. The third has results and progress. The fourth cancels the job of a crashed worker.
 * The fifth abandons a write, and the sixth has failing jobs with others behind their keys. The
 * seventh has names, bulk adds, updates, listeners and awaited results.
 */
const SHORT_SEEDS = [1, 22, 70, 71, 789, 919, 45]
const SEEDS = IS_THOROUGH ? Array.from({ length: 30 }, (_, at) => at + 1) : SHORT_SEEDS

for (const seed of SEEDS) {
  test.serial(
    `the queue behaves like its model, and no job starves, with seed ${seed}`,
    async (t) => {
      const { violation, achieved } = await runProperty(queueProperty, seed)
      t.is(violation, undefined)
      t.true(achieved > 0)
    },
  )
}

for (const seed of IS_THOROUGH ? SEEDS : [1, 70]) {
  test.serial(`a queue with large jobs behaves like its model, with seed ${seed}`, async (t) => {
    const { violation, achieved } = await runProperty(queueLargeProperty, seed)
    t.is(violation, undefined)
    t.true(achieved > 0)
  })
}

// Seed 71 has two poison jobs with the same number and time, in different queues.
for (const seed of IS_THOROUGH ? SEEDS : [1, 2, 3, 4, 71]) {
  test.serial(`crashes make dead letters by the rules of blame, with seed ${seed}`, async (t) => {
    const { violation, counts } = await runProperty(queueBlameProperty, seed)
    t.is(violation, undefined)
    t.true(counts['dead letters']! > 0)
  })
}
