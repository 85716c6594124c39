/**
 * `npm run long -- platform [--seeds 500] [--from 1]` runs seeds and prints a summary. `--seed 7`
 * prints the trace of one.
 */
import { parseArgs } from 'node:util'
import { Trace } from '../../../lib/testing/trace.js'
import { expectProgress } from '../../progress.js'
import { simulate } from './simulation.js'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '500' },
    from: { type: 'string', default: '1' },
    seed: { type: 'string' },
  },
})
const isOne = values.seed !== undefined
const [first, seeds] = [Number(values.seed ?? values.from), isOne ? 1 : Number(values.seeds)]
const totals = new Map<string, number>()
const waits: number[] = []
let violations = 0

for (let seed = first; seed < first + seeds; seed += 1) {
  const trace = new Trace(false, isOne ? console.log : undefined)
  const { violation, longestWaitMs, counts } = await simulate(seed, trace)
  for (const [name, count] of counts) totals.set(name, (totals.get(name) ?? 0) + count)
  waits.push(longestWaitMs)
  if (violation === undefined) continue
  violations += 1
  process.exitCode = 1
  console.log(`seed ${seed}: ${violation}`)
}

console.log(`${seeds} seeds, ${violations} violations`)
console.log([...totals].map(([name, count]) => `${count} ${name}`).join(', '))
const longestMs = Math.max(...waits)
console.log(
  `The longest wait of a write in orderly changes was ${longestMs.toFixed(0)} ms, in seed ${first + waits.indexOf(longestMs)}.`,
)
expectProgress('writes', totals.get('writes') ?? 0, seeds)
