// Runs a few seeds of the queue against its model. `npm run long -- recipes --recipe queue` runs
// many.
import test from 'ava'
import { IS_THOROUGH } from '../../../thorough.js'
import { runProperty } from '../property/frame.js'
import { queueBlameProperty } from './blame-property.js'
import { queueProperty } from './property.js'

/**
 * The first two have clients and busy ids. The first has faults, and the second a long calm time
 * with a failing receiver. The third has results, progress, cancellations and a computed backoff.
 * The fourth asks for the result of an id that has several dead letters.
 */
const SHORT_SEEDS = [1, 74, 138, 10]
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

for (const seed of IS_THOROUGH ? SEEDS : [1, 2, 3, 4]) {
  test.serial(`crashes make dead letters by the rules of blame, with seed ${seed}`, async (t) => {
    const { violation, counts } = await runProperty(queueBlameProperty, seed)
    t.is(violation, undefined)
    t.true(counts['dead letters']! > 0)
  })
}
