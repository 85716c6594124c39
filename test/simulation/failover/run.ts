/**
 * `npm run long -- sim-failover [--seeds 1000] [--from 1]` runs seeds and prints the longest pause
 * for each fault. `--seed 7` prints the trace of one.
 */
import { parseArgs } from 'node:util'
import { expectProgress } from '../../progress.js'
import { caseOf, simulate } from './simulation.js'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '1000' },
    from: { type: 'string', default: '1' },
    seed: { type: 'string' },
  },
})
const isOne = values.seed !== undefined
const [first, seeds] = [Number(values.seed ?? values.from), isOne ? 1 : Number(values.seeds)]
const rows: Record<string, { seeds: number; violations: number; 'longest pause, ms': number }> = {}
let judged = 0

// The bad machines warn, and so do their clients.
process.removeAllListeners('warning')
for (let seed = first; seed < first + seeds; seed += 1) {
  const given = caseOf(seed)
  const { violation, pauseMs } = await simulate(given, isOne ? console.log : undefined)
  const row = (rows[given.fault] ??= { seeds: 0, violations: 0, 'longest pause, ms': 0 })
  row.seeds += 1
  if (pauseMs > 0) judged += 1
  if (given.electionTimeoutsMs.every((ms) => ms === 3000))
    row['longest pause, ms'] = Math.max(row['longest pause, ms'], Math.round(pauseMs))
  if (violation === undefined) continue
  row.violations += 1
  process.exitCode = 1
  console.log(`${JSON.stringify(given)}\n  ${violation}`)
}
console.table(rows)
expectProgress('seeds with writes', judged, seeds)
