/**
 * `npm run mutation`: measures which random one-line bugs, the *mutants*, the tests catch. It needs
 * git, and does not run on Windows.
 *
 * Stryker has no runner for AVA, and does not follow child processes. So only its instrumenter is
 * used, in version 9, which is the last for Node 20.
 *
 * 1. A copy in `dist/mutation/` has the mutants, each behind a switch (instrument.js).
 * 2. Each test file runs once, to record which tests reach which mutants (coverage.js). The record
 *    stays until that file, the library or `--in` changes. After other changes, such as of a
 *    fixture, delete `dist/mutation/`.
 * 3. Each mutant of the sample meets the tests that reach it, until one fails (trial.js). A test
 *    that takes much longer than usual counts as failed, so a busy machine can hide a survivor.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { installTools, root } from '../shared.js'
import { measureTests, reaches } from './coverage.js'
import { tryMutant } from './trial.js'

const USAGE = `npm run mutation -- [options] [beginnings of the paths of tests; default: test/]

  --seed N      chooses the sample (1)
  --count N     the size of the sample (100)
  --in PATH,…   only mutants of these files or folders (lib/)
  --only N,N    only the mutants with these numbers
  --seconds N   processor time after which a mutant counts as a survivor (20)
  --unreached   lists the mutants that no test reaches, and tries none`
const CONCURRENCY = 5

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: 'string', default: '1' },
    count: { type: 'string', default: '100' },
    in: { type: 'string', default: 'lib/' },
    only: { type: 'string' },
    seconds: { type: 'string', default: '20' },
    unreached: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
if (values.help || !(values.count > 0 && values.seconds > 0)) stop(USAGE)
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(1))

installTools(join(root, '.build/mutation'))
const dir = join(root, 'dist/mutation')
const { draw, prepareCopy } = await import('./instrument.js')
const { mutants, testFiles } = await prepareCopy(dir, values.in.split(','))
const chosen = mutants.filter(({ id }) => values.only?.split(',').includes(String(id)) ?? true)
if (chosen.length === 0) stop('no mutant matches --in and --only')
const files = (positionals.length > 0 ? positionals : ['test/']).flatMap((path) => {
  const found = testFiles.filter((file) => file.startsWith(path))
  return found.length > 0 ? found : stop(`the path of no test file begins with ${path}`)
})
const tests = (await mapConcurrently(new Set(files), (file) => measureTests(dir, file))).flat()
console.log(`${chosen.length} mutants, ${tests.length} tests`)
if (values.unreached) listUnreached()
else await trySample()

function listUnreached() {
  for (const mutant of chosen)
    if (!tests.some((test) => reaches(test, mutant))) console.log(describe(mutant))
}

async function trySample() {
  const sample = draw(chosen, values.seed, Number(values.count))
  const trial = { dir, mutants, tests, budgetMs: 1000 * values.seconds }
  const failures = await mapConcurrently(sample, async (mutant) => {
    const { failure, tried, reaching } = await tryMutant(mutant, trial)
    const why = failure ?? `passed ${tried} of the ${reaching} tests that reach it`
    console.log(`${failure === undefined ? 'survived' : 'caught'} ${describe(mutant)}\n    ${why}`)
    return failure
  })
  console.log(`seed ${values.seed}: ${failures.filter(Boolean).length} of ${sample.length} caught`)
}

function describe({ id, file, start, end, replacement }) {
  const lines = readFileSync(join(dir, file), 'utf8')
    .split('\n')
    .slice(start.line, end.line + 1)
  lines.push(lines.pop().slice(0, end.column))
  const brief = (code) => code.replaceAll(/\s+/g, ' ').slice(0, 100)
  const original = lines.join(' ').slice(start.column)
  return `${id} ${file}:${start.line + 1}  ${brief(original)}  →  ${brief(replacement)}`
}

async function mapConcurrently(items, run) {
  const left = [...items].entries()
  const results = []
  const work = async () => {
    for (const [index, item] of left) results[index] = await run(item)
  }
  await Promise.all(Array.from({ length: CONCURRENCY }, work))
  return results
}

function stop(message) {
  console.error(message)
  process.exit(2)
}
