/**
 * `npm run long -- planted-platform [NAME]` plants one bug at a time in a copy of the build, and
 * runs seeds until one fails.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Mutant } from '../sim/mutants/mutant-list.js'
import { plantAll } from '../sim/mutants/plant.js'
import { PLANTED } from './planted-list.js'
import type { simulate } from './simulation.js'

const SEEDS_MAX = 200

/** Returns the first violation with its seed. */
async function hunt(mutant: Mutant): Promise<string | undefined> {
  const folder = mkdtempSync(join(tmpdir(), 'vivarium-planted-'))
  try {
    plantAll(mutant, folder)
    const { href } = pathToFileURL(join(folder, 'dist/test/simulation/platform/simulation.js'))
    const copy = (await import(href)) as { simulate: typeof simulate }
    for (let seed = 1; seed <= SEEDS_MAX; seed += 1) {
      const { violation } = await copy.simulate(seed)
      if (violation !== undefined) return `seed ${seed}, ${violation.split('\n')[0]}`
    }
    return undefined
  } finally {
    rmSync(folder, { recursive: true })
  }
}

for (const mutant of PLANTED) {
  if ((process.argv[2] ?? mutant.name) !== mutant.name) continue
  const violation = await hunt(mutant)
  console.log(`${mutant.bug} (${mutant.name}): ${violation ?? 'SURVIVED'}`)
  if (violation === undefined) process.exitCode = 1
}
