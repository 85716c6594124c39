/** Measures which tests reach which mutants. The result for an unchanged test file is kept. */
import { createHash } from 'node:crypto'
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runTests } from './ava.js'

const RECORD = `import test from 'ava'
import { recordTests } from './lib/switch.js'
recordTests(test)`
const TIMEOUT_MS = 900_000
/** A guess at the processor time of a test's child processes, as a share of its duration. */
const BUSY_SHARE = 0.2

/** Returns the file's tests that pass without a mutant, each with its cost and what it reaches. */
export async function measureTests(dir, file) {
  const hash = createHash('sha1').update(readFileSync(join(dir, file)))
  const path = join(dir, 'measured', hash.digest('hex'))
  if (!existsSync(path)) {
    const env = { VIVARIUM_TEST_MUTANTS_REACHED: `${path}.part` }
    writeFileSync(`${path}.part`, '')
    const failure = await runTests(dir, { files: [file], code: RECORD, env, timeoutMs: TIMEOUT_MS })
    if (failure !== undefined) console.log(`${file} fails without a mutant: ${failure}`)
    renameSync(`${path}.part`, path)
  }
  const tests = []
  const atImport = new Set()
  let begun
  for (const line of readFileSync(path, 'utf8').split('\n').slice(0, -1)) {
    const entry = JSON.parse(line)
    if (Array.isArray(entry)) for (const id of entry) (begun?.reached ?? atImport).add(id)
    else if (entry.title !== undefined) begun = { ...entry, reached: new Set() }
    else {
      const ms = entry.ms - begun.ms
      const costMs = Math.max(entry.cpuMs - begun.cpuMs, BUSY_SHARE * ms)
      tests.push({ file, title: begun.title, reached: begun.reached, atImport, ms, costMs })
    }
  }
  return tests
}

export function reaches(test, { id }) {
  return test.reached.has(id) || test.atImport.has(id)
}
