/**
 * `npm run long -- supervisor [--seeds 10000] [--from 1]` runs seeds, and prints a summary.
 * `--seed 7` prints the story of one, to which `DEBUG=vivarium:workers` adds each decision.
 */
import { parseArgs } from 'node:util'
import { expectProgress } from '../../progress.js'
import { simulate } from './simulation.js'

const text = { type: 'string' } as const
const { values } = parseArgs({ options: { seeds: text, from: text, seed: text } })
const first = Number(values.seed ?? values.from ?? 1)
const seeds = values.seed === undefined ? Number(values.seeds ?? 10_000) : 1
const print = values.seed === undefined ? undefined : console.log
const totals = new Map<string, number>()
let violations = 0

for (let seed = first; seed < first + seeds; seed += 1) {
  const { violation, counts } = await simulate(seed, { print })
  for (const [name, count] of counts) totals.set(name, (totals.get(name) ?? 0) + count)
  if (violation === undefined) continue
  violations += 1
  console.log(`seed ${seed}: ${violation}`)
}
for (const name of [...totals.keys()].sort()) console.log(`${totals.get(name)} ${name}`)
console.log(`${seeds} seeds, ${violations} violations`)
if (violations > 0) process.exitCode = 1
if (seeds >= 100) expectProgress('reloads', totals.get('reloads') ?? 0, seeds / 10)
expectProgress('seeds', seeds)
