/**
 * Random programs observe the same on this build as on the last release. `npm run long -- compare`
 * runs more of them.
 */
import { TODAY } from '../system/releases/builds.js'
import { LAST, V0_3_0, V0_4_0, V0_5_0, V0_6_0, test } from '../system/releases/test.js'
import { IS_THOROUGH } from '../thorough.js'
import { compare } from './compare/compare.js'
import { reasonFor } from './compare/known.js'
import { STAGES } from './compare/stage.js'

// The programs provoke warnings.
process.removeAllListeners('warning')

for (const stage of STAGES) {
  test(`a program observes only the listed differences from the last release: ${stage}`, async (t) => {
    for (const seed of IS_THOROUGH || stage === 'simulated' ? [1, 2] : [1]) {
      const { observations, differences } = await compare(LAST, TODAY, stage, seed)
      t.true(observations > 200)
      t.deepEqual(
        differences.filter((difference) => reasonFor(difference) === undefined),
        [],
        `seed ${seed}`,
      )
    }
  })
}

test('the comparison finds the programs of 0.3.0 that 0.4.0 has broken', async (t) => {
  const { differences } = await compare(V0_3_0, V0_4_0, 'simulated', 1)
  const found = differences.map(({ label }) => label).join('\n')
  for (const pattern of [
    /context of queue.work/,
    /sees each job as finished/,
    /assignment of item.id/,
    /reports of the invalid value/,
  ])
    t.regex(found, pattern)
})

test('the comparison finds the outdated reads of a store in 0.6.0', async (t) => {
  const { differences } = await compare(V0_5_0, V0_6_0, 'simulated', 1)
  t.true(
    differences.some(
      ({ label, newer }) => /^storeOrder.*outdated read/.test(label) && newer === true,
    ),
  )
})
