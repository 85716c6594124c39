/**
 * `npm run long -- handover [--kills 200] [--form shared|listed|instance] [--seed 1]`: see
 * handover-run.ts.
 */
import { parseArgs } from 'node:util'
import { expectProgress } from '../../progress.js'
import { FORMS, handovers } from './handover-run.js'

const { values } = parseArgs({
  options: {
    kills: { type: 'string', default: '200' },
    form: { type: 'string', default: 'shared' },
    seed: { type: 'string', default: '1' },
  },
})
const form = FORMS.find((each) => each === values.form)
if (form === undefined) throw new Error(`--form must be one of ${FORMS.join(', ')}`)

const teardowns: (() => unknown)[] = []
try {
  const scope = { teardown: (run: () => unknown) => void teardowns.unshift(run) }
  const options = { form, kills: Number(values.kills), seed: Number(values.seed) }
  const report = await handovers(scope, options)
  console.log(
    `${options.kills} kills in ${report.handovers} handovers: no call failed, none of ${report.writes} resolved writes is lost, ` +
      `and ${report.holders} holders had the lock one at a time. The slowest write took ${report.slowestWriteMs} ms`,
  )
  expectProgress('handovers', report.handovers)
  expectProgress('writes', report.writes, options.kills)
  expectProgress('holders of the lock', report.holders, options.kills / 10)
} finally {
  for (const teardown of teardowns) await teardown()
}
