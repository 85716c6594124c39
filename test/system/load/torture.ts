/** `npm run long -- torture [--minutes 5] [--seed n]`: the torture for as long as wanted. */
import { parseArgs } from 'node:util'
import { expectProgress } from '../../progress.js'
import { torture } from './torture-run.js'

const { values } = parseArgs({
  options: { minutes: { type: 'string', default: '5' }, seed: { type: 'string' } },
})
const seed = Number(values.seed ?? Date.now() % 2 ** 31)
const teardowns: (() => unknown)[] = []

console.log(`seed ${seed}, ${values.minutes} minutes`)
try {
  const report = await torture(
    { teardown: (run) => void teardowns.unshift(run) },
    {
      forMs: Number(values.minutes) * 60_000,
      seed,
      tell: (line) => process.stdout.isTTY && process.stdout.write(`\r${line}`),
    },
  )
  console.log(report)
  console.log('nothing lost, each applied exactly once, digests equal')
  expectProgress('kills of the leader', report.leaderKills, Number(values.minutes))
  expectProgress('created znodes', report.created, 100 * Number(values.minutes))
} finally {
  for (const teardown of teardowns) await teardown()
}
