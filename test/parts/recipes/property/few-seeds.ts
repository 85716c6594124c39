// Declares tests that run a few seeds of the recipes' properties. run.ts runs many.
import test from 'ava'
import { IS_THOROUGH } from '../../../thorough.js'
import { PROPERTIES } from './all.js'
import { runProperty } from './frame.js'
import { LOCK_PROPERTIES } from './locks.js'

const OPTIONS = IS_THOROUGH ? {} : { faultMs: 2500 }
/** CI runs only these without resume too. */
export const MAIN_PROPERTIES: readonly string[] = [
  'lock',
  'singleton',
  'foundation',
  'queue-ids',
  'topic',
]

export function testProperties(resume: boolean, isChosen: (name: string) => boolean): void {
  for (const property of PROPERTIES) {
    // A property whose seeds choose their own options has its own test.
    if (property.optionsOf !== undefined || !isChosen(property.name)) continue
    const isLock = LOCK_PROPERTIES.some(({ name }) => name === property.name)
    const seeds = IS_THOROUGH ? (isLock ? 6 : 3) : 1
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
