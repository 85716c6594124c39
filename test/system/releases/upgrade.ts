/**
 * `npm run long -- upgrade [--form shared|tcp|unix] [--rounds 3] [--seconds 60]`: an upgrade under
 * load in each form, or in one. Ends with 1 if a write failed, was lost or was applied twice.
 */
import { parseArgs } from 'node:util'
import { expectProgress } from '../../progress.js'
import { releasedBuilds } from './builds.js'
import { FORMS } from './ensemble.js'
import { upgrade } from './upgrade-run.js'

const { values } = parseArgs({
  options: {
    form: { type: 'string' },
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '0' },
  },
})
const forms = FORMS.filter((form) => values.form === undefined || form === values.form)
if (forms.length === 0) throw new Error(`--form is one of ${FORMS.join(', ')}, not ${values.form}`)
const { builds, missing } = await releasedBuilds()
const last = builds.at(-1)
if (last === undefined) throw new Error(missing)

for (const form of forms) {
  console.log(`${form}: five processes, three of which vote`)
  const teardowns: (() => unknown)[] = []
  let rounds = 0
  try {
    const { writes, longestGapMs, failures } = await upgrade(
      { teardown: (run) => void teardowns.unshift(run) },
      {
        form,
        voters: 3,
        observers: 2,
        last,
        rounds: Number(values.rounds),
        forMs: Number(values.seconds) * 1000,
        tell: (line) => {
          rounds += 1
          console.log(`  ${line}`)
        },
      },
    )
    for (const failure of failures) console.log(`  ${failure}`)
    console.log(`  ${writes} writes, ${failures.length} failed, longest gap ${longestGapMs} ms`)
    if (failures.length > 0) process.exitCode = 1
    // Each round waits for writes of every process.
    expectProgress('rounds', rounds)
  } finally {
    for (const teardown of teardowns) await teardown()
  }
}
