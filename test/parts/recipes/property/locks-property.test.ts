// Runs a few seeds of the properties of the locks: with random faults they stay safe, make progress and leave nothing
// behind. Sessions resume in every other seed.
// run.ts runs many.
import test from 'ava'
import { IS_THOROUGH } from '../../../thorough.js'
import { runProperty } from './frame.js'
import { LOCK_PROPERTIES } from './locks.js'

const SEEDS = IS_THOROUGH ? 6 : 2

for (const property of LOCK_PROPERTIES) {
  test(`${property.name}: never too many holders, every contender gets its turn, no znode is left behind`, async (t) => {
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const { violation, achieved } = await runProperty(property, seed, { resume: seed % 2 === 1 })
      t.is(violation, undefined)
      t.true(achieved > 0)
    }
  })
}
