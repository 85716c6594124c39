// Runs a few seeds of the store against its model. `npm run long -- recipes --recipe store-model`
// runs many.
import test from 'ava'
import { IS_THOROUGH } from '../../../thorough.js'
import { runProperty } from '../property/frame.js'
import { storeModelProperty } from './property.js'

const MORE_SEEDS = IS_THOROUGH ? 15 : 0

for (const [name, publishes, seeds] of [
  ['one voter that publishes its zxid', true, [1, 3]],
  ['three voters', false, [2, 6]],
] as const) {
  test.serial(`the store behaves like its model, with ${name}`, async (t) => {
    const more = Array.from({ length: MORE_SEEDS }, (_, at) => 100 + seeds[0] + 2 * at)
    const reached = new Set<string>()
    for (const seed of [...seeds, ...more]) {
      const { violation, counts } = await runProperty(storeModelProperty, seed)
      t.is(violation, undefined, `seed ${seed}`)
      for (const [situation, count] of Object.entries(counts)) if (count > 0) reached.add(situation)
    }
    t.true(reached.has('compactions') && reached.has('chunks'))
    t.is(reached.has('linearizable reads without a message'), publishes)
  })
}
