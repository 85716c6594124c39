/**
 * Runs the properties of the recipes with many seeds:
 *
 *   npm run long -- recipes                              every recipe, seeds 1 … 20
 *   npm run long -- recipes --recipe lock --seeds 500    seeds 1 … 500 of one recipe (`--from`: first seed)
 *   npm run long -- recipes --recipe lock --seed 42      one seed
 *
 * `--resume` uses sessions with the option `resume`. `--fault-ms` is the virtual time with faults
 * in each seed. `--clients` mixes replicas and clients in every seed, and `--replicas` in none.
 * `--until-red` ends with the first violation. The exit code is 1 if there was one.
 */
import { parseArgs } from 'node:util'
import { expectProgress } from '../../../progress.js'
import { runProperty } from './frame.js'
import type { Property } from './frame.js'
import { PROPERTIES } from './all.js'

const { values } = parseArgs({
  options: {
    recipe: { type: 'string' },
    seeds: { type: 'string', default: '20' },
    from: { type: 'string', default: '1' },
    seed: { type: 'string' },
    'fault-ms': { type: 'string' },
    resume: { type: 'boolean', default: false },
    clients: { type: 'boolean', default: false },
    replicas: { type: 'boolean', default: false },
    'until-red': { type: 'boolean', default: false },
  },
})

/** Errors that no promise or caller has reported. */
const outside: string[] = []
process.on('uncaughtException', (error) => outside.push(error.stack ?? error.message))
process.on('unhandledRejection', (error) => {
  outside.push(error instanceof Error ? (error.stack ?? error.message) : 'no error')
})
// These listeners also get the errors of this program, which no seed reports.
process.on('exit', () => {
  for (const error of outside) console.error(error)
  if (outside.length > 0) process.exitCode = 1
})

const wanted = PROPERTIES.filter(
  ({ name }) => values.recipe === undefined || values.recipe === name,
)
if (wanted.length === 0) throw new Error(`no such recipe: ${values.recipe}`)
for (const property of wanted) await runAll(property)

async function runAll(property: Property): Promise<void> {
  const first = Number(values.seed ?? values.from)
  const count = values.seed === undefined ? Number(values.seeds) : 1
  const start = performance.now()
  const counts: Record<string, number> = {}
  let achieved = 0
  let red = 0
  let seed = first
  for (; seed < first + count; seed += 1) {
    const report = await runProperty(property, seed, {
      ...(values.resume ? { resume: true } : {}),
      ...(values.clients || values.replicas ? { clients: values.clients } : {}),
      ...(values['fault-ms'] === undefined ? {} : { faultMs: Number(values['fault-ms']) }),
    })
    const violation = report.violation ?? outsideError()
    achieved += report.achieved
    for (const [kind, times] of Object.entries(report.counts)) {
      counts[kind] = (counts[kind] ?? 0) + times
    }
    if (violation === undefined) continue
    red += 1
    process.exitCode = 1
    console.log(`${property.name}: seed ${seed}: ${violation}`)
    if (values['until-red']) break
  }
  const seconds = ((performance.now() - start) / 1000).toFixed(1)
  const seeds = Math.min(seed, first + count - 1) - first + 1
  const told = Object.entries(counts).map(([kind, times]) => `${kind} ${times}`)
  console.log(
    `${property.name}: ${seeds} seeds, ${red} red, ${achieved} times achieved, ${seconds} s; ${told.join(', ')}`,
  )
  expectProgress(`successes of ${property.name}`, achieved, seeds)
}

function outsideError(): string | undefined {
  const [error] = outside.splice(0)
  if (error === undefined) return undefined
  return `outside: ${error}`
}
