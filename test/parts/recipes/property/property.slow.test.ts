// Runs a few seeds of each property of the recipes. run.ts runs many.
import test from 'ava'
import { IS_THOROUGH } from '../../../thorough.js'
import { PROPERTIES } from './all.js'
import { runProperty } from './frame.js'
import { LOCK_PROPERTIES } from './locks.js'

const OPTIONS = IS_THOROUGH ? {} : { faultMs: 2500 }
/** Only the thorough run has the others without resume too. */
const WITHOUT_RESUME = new Set(['lock', 'singleton', 'foundation', 'queue-ids', 'topic'])

for (const property of PROPERTIES) {
  // Its seeds choose their own options, and it has its own test.
  if (property.optionsOf !== undefined) continue
  const isLock = LOCK_PROPERTIES.some(({ name }) => name === property.name)
  const seeds = IS_THOROUGH ? (isLock ? 6 : 3) : 1
  for (const resume of [false, true]) {
    if (!resume && !IS_THOROUGH && !WITHOUT_RESUME.has(property.name)) continue
    const title = `${property.name} keeps its property under faults, ${resume ? 'with' : 'without'} resume`
    test.serial(title, async (t) => {
      for (let seed = 1; seed <= seeds; seed += 1) {
        const { violation, achieved } = await runProperty(property, seed, { ...OPTIONS, resume })
        t.is(violation, undefined)
        t.true(achieved > 0)
      }
    })
  }
}
