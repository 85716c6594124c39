/**
 * `npm run long -- planted-platform [NAME]` plants one bug at a time in a copy of the build, and
 * runs seeds until one fails.
 */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { BuildCopy } from '../plant.js'
import { expectProgress } from '../../progress.js'
import { PLANTED } from './planted-list.js'
import type { simulate } from './simulation.js'

const SEEDS_MAX = 200

/** Returns the first violation with its seed. */
async function hunt(folder: string): Promise<string | undefined> {
  const { href } = pathToFileURL(join(folder, 'dist/test/simulation/platform/simulation.js'))
  const copy = (await import(href)) as { simulate: typeof simulate }
  for (let seed = 1; seed <= SEEDS_MAX; seed += 1) {
    const { violation } = await copy.simulate(seed)
    if (violation !== undefined) return `seed ${seed}, ${violation.split('\n')[0]}`
  }
  return undefined
}

const build = new BuildCopy()
for (const mutant of PLANTED) {
  if ((process.argv[2] ?? mutant.name) !== mutant.name) continue
  const violation = await build.withBug(mutant, hunt)
  console.log(`${mutant.bug} (${mutant.name}): ${violation ?? 'SURVIVED'}`)
  if (violation === undefined) process.exitCode = 1
}
expectProgress('planted bugs', build.bugs)
