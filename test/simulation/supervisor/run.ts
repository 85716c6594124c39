/**
 * `npm run long -- supervisor [--seeds 10000] [--from 1] [--mode default|strict]` runs seeds, by
 * default in both modes, and prints a summary. `--seed 7` prints the story of one, to which
 * `DEBUG=vivarium:workers` adds each decision.
 *
 * `--record` prints a hash of each story. A refactoring of the supervisor must not change that
 * output.
 */
import { createHash } from 'node:crypto'
import { parseArgs } from 'node:util'
import { expectProgress } from '../../progress.js'
import { MODES, simulate } from './simulation.js'

const text = { type: 'string' } as const
const { values } = parseArgs({
  options: { seeds: text, from: text, seed: text, mode: text, record: { type: 'boolean' } },
})
const first = Number(values.seed ?? values.from ?? 1)
const seeds = values.seed === undefined ? Number(values.seeds ?? 10_000) : 1
const modes = MODES.filter((mode) => mode === (values.mode ?? mode))

for (const mode of modes) {
  const totals: Record<string, number> = { seeds, violations: 0 }
  for (let seed = first; seed < first + seeds; seed += 1) {
    const hash = values.record ? createHash('sha256') : undefined
    const print = hash ? (line: string) => void hash.update(`${line}\n`) : console.log
    const { violation, counts } = await simulate(
      seed,
      mode,
      hash || seeds === 1 ? print : undefined,
    )
    for (const [name, count] of [...counts, ['violations', violation ? 1 : 0] as const])
      totals[name] = (totals[name] ?? 0) + count
    if (hash) console.log(`${mode} ${seed} ${hash.digest('hex').slice(0, 16)}`)
    if (violation !== undefined) console.log(`seed ${seed} in the ${mode} mode: ${violation}`)
  }
  const counts = Object.entries(totals).map(([name, count]) => `${count} ${name}`)
  console.log(`${mode}: ${counts.join(', ')}`)
  if (totals['violations'] !== 0) process.exitCode = 1
  if (seeds >= 100) expectProgress('takeovers', totals['takeovers'] ?? 0, seeds / 100)
}
expectProgress('seeds', seeds * modes.length)
