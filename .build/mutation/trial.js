/** Tries one mutant against the tests that reach it, the most promising ones first. */
import { FIRST_IMPORT, areaOf } from '../shared.js'
import { runTests } from './ava.js'
import { reaches } from './coverage.js'

const PROCESS_MS = 1000
/** Most mutants fail in the first of these shares of the budget. */
const ROUNDS = [0.1, 0.3, 0.6]

/** Resolves with the failure that the mutant has caused, if any, and the numbers of tests. */
export async function tryMutant(mutant, { dir, mutants, tests, budgetMs }) {
  const left = rank(mutant, mutants, tests)
  const reaching = left.length
  for (const share of ROUNDS) {
    for (const batch of takeBatches(left, share * budgetMs)) {
      const files = [...new Set(batch.map(({ file }) => file))]
      const run = {
        files: files.length > 1 ? [FIRST_IMPORT, ...files] : files,
        titles: batch.map(({ title }) => title),
        timeoutMs: batch.reduce((sum, { ms }) => sum + 3 * ms, 30_000),
      }
      const failure = await runTests(dir, {
        ...run,
        env: { VIVARIUM_TEST_MUTANT: String(mutant.id) },
      })
      // Tests can also fail because they run without the others of their files.
      if (failure !== undefined && (await runTests(dir, run)) === undefined) return { failure }
    }
  }
  return { tried: reaching - left.length, reaching }
}

/** A test is promising if it is cheap, and reaches nearby code that few other tests reach. */
function rank(mutant, mutants, tests) {
  const candidates = tests.filter((test) => reaches(test, mutant))
  const scores = new Map(candidates.map((test) => [test, 0]))
  for (const { id, start } of mutants.filter(({ file }) => file === mutant.file)) {
    const reaching = candidates.filter(({ reached }) => reached.has(id))
    const weight = 1 / reaching.length / (10 + Math.abs(start.line - mutant.start.line))
    for (const test of reaching) scores.set(test, scores.get(test) + weight)
  }
  const valueOf = (test) =>
    (scores.get(test) + 1e-9) / (test.costMs + (areaOf(test.file) === undefined ? PROCESS_MS : 50))
  return candidates.sort((one, other) => valueOf(other) - valueOf(one))
}

/** Removes tests from the list until the budget is spent, and groups them by their processes. */
function takeBatches(left, budgetMs) {
  const batches = new Map()
  for (let spentMs = 0; spentMs < budgetMs && left.length > 0;) {
    const test = left.shift()
    const key = areaOf(test.file) ?? test.file
    spentMs += test.costMs + (batches.has(key) ? 0 : PROCESS_MS)
    batches.set(key, [...(batches.get(key) ?? []), test])
  }
  return batches.values()
}
