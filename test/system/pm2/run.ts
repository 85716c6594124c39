/**
 * Compares `vivarium start` with pm2, and prints a Markdown table. Progress goes to standard error.
 *
 *   npm run long -- pm2 [--scenarios release,stop] [--sides vivarium,pm2] [--workers 1,4]
 */
import '../../guard.js'
import { parseArgs } from 'node:util'
import type { Scope } from '../../support.js'
import { measure } from './measure.js'
import type { Result } from './measure.js'
import { SCENARIOS } from './scenarios.js'
import type { Scenario } from './scenarios.js'
import { installPm2, PM2_VERSION, SUPERVISORS } from './supervisors.js'
import type { Side } from './supervisors.js'
import { problemsOf } from './verdict.js'

const COLUMNS: Record<string, (result: Result) => number | string> = {
  Refused: ({ refused }) => refused,
  Failed: ({ failures }) => failures.length,
  'Jobs cut off': ({ cutOff }) => cutOff,
  'Jobs repeated': ({ repeated }) => repeated,
  'Version at the end': ({ serving }) => serving,
}

const { values } = parseArgs({
  options: {
    scenarios: { type: 'string' },
    sides: { type: 'string' },
    workers: { type: 'string', default: '1,4' },
  },
})
const scenarios = selected('scenarios', SCENARIOS).map((name) => SCENARIOS[name])
const sides = selected('sides', SUPERVISORS)
if (!/^[1-9](,[1-9])*$/.test(values.workers)) refuse('workers', 'numbers from 1 to 9')

if (sides.includes('pm2')) await installPm2()
let isInterrupted = false
const interruption = new Promise<never>((_resolve, reject) => {
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, reject)
}).finally(() => (isInterrupted = true))

const problems: string[] = []
const titles = ['Scenario', 'Workers', ...Object.keys(COLUMNS)]
const rows = [titles, titles.map(() => '---')]
for (const scenario of scenarios)
  for (const workers of values.workers.split(','))
    rows.push(await compare(scenario, Number(workers)))

console.log(
  `\nEach cell: ${sides.join(' / ')}. Node ${process.versions.node}, pm2 ${PM2_VERSION}.\n`,
)
for (const row of rows) console.log(`| ${row.join(' | ')} |`)
console.log()
for (const problem of problems) console.log(`PROBLEM ${problem}`)
console.log(problems.length === 0 ? 'passed' : `failed with ${problems.length} problems`)
process.exitCode = problems.length === 0 ? 0 : 1

/** Measures one side after the other, records the problems, and returns the row. */
async function compare(scenario: Scenario, workers: number): Promise<string[]> {
  const label = `${scenario.title} (${workers})`
  const results: Partial<Record<Side, Result>> = {}
  for (const side of sides) {
    const teardowns: (() => unknown)[] = []
    const scope: Scope = { teardown: (step) => void teardowns.unshift(step) }
    try {
      results[side] = await Promise.race([measure(scope, scenario, side, workers), interruption])
      console.error(`${label}, ${side}: ${requestsOf(results[side])}`)
    } catch (error) {
      problems.push(`${label}, ${side}: ${String(error)}`)
    }
    for (const step of teardowns) await Promise.resolve().then(step).catch(console.error)
    if (isInterrupted) process.exit(1)
  }
  const found = results.vivarium ? problemsOf(scenario, results.vivarium, results.pm2) : []
  problems.push(...found.map((problem) => `${label}: ${problem}`))
  const cells = Object.values(COLUMNS).map((cell) =>
    sides.map((side) => (results[side] ? cell(results[side]) : '?')).join(' / '),
  )
  return [scenario.title, `${workers}`, ...cells]
}

function requestsOf({ sent, refused, failures }: Result): string {
  const causes = [...new Set(failures)].map(
    (cause) => `${failures.filter((each) => each === cause).length} ${cause}`,
  )
  return [`${sent} requests`, `${refused} refused`, ...causes].join(', ')
}

function selected<Name extends string>(
  flag: keyof typeof values,
  all: Record<Name, unknown>,
): Name[] {
  const known = Object.keys(all)
  const names = values[flag]?.split(',') ?? known
  if (names.some((name) => !known.includes(name))) refuse(flag, known.join(','))
  return names as Name[]
}

function refuse(flag: keyof typeof values, expected: string): never {
  console.error(`--${flag} must be a list of ${expected}, not '${values[flag]}'`)
  process.exit(2)
}
