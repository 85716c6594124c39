/**
 * `npm run long -- supervisor [--seeds 10000] [--from 1]` runs seeds and prints a summary.
 * `--seed 7` prints the story of one, to which `DEBUG=vivarium:workers` adds each decision.
 */
import { parseArgs } from 'node:util'
import { expectProgress } from '../../progress.js'
import { simulate } from './simulation.js'

const text = { type: 'string' } as const
const { values } = parseArgs({ options: { seeds: text, from: text, seed: text } })
const first = Number(values.seed ?? values.from ?? 1)
const seeds = values.seed === undefined ? Number(values.seeds ?? 10_000) : 1
const totals: Record<string, number> = { seeds, violations: 0 }

for (let seed = first; seed < first + seeds; seed += 1) {
  const { violation, counts } = await simulate(seed, seeds === 1 ? console.log : undefined)
  for (const [name, count] of [...counts, ['violations', violation ? 1 : 0] as const])
    totals[name] = (totals[name] ?? 0) + count
  if (violation !== undefined) console.log(`seed ${seed}: ${violation}`)
}

console.log(
  Object.entries(totals)
    .map(([name, count]) => `${count} ${name}`)
    .join(', '),
)
process.exitCode = totals['violations'] === 0 ? 0 : 1
expectProgress('seeds', seeds)
if (seeds >= 100) expectProgress('takeovers', totals['takeovers'] ?? 0, seeds / 100)
