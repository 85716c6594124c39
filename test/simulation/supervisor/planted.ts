/**
 * `npm run long -- planted-supervisor` plants one bug at a time in a copy of the build, and runs
 * seeds until the bug's own invariant is violated.
 */
import { pathToFileURL } from 'node:url'
import { BuildCopy } from '../plant.js'
import { expectProgress } from '../../progress.js'
import { PLANTED } from './planted-list.js'
import type { simulate } from './simulation.js'

const SEEDS_MAX = 3000

const build = new BuildCopy()
for (const planted of PLANTED) {
  const found = await build.withBug(planted, async (folder) => {
    const url = pathToFileURL(`${folder}/dist/test/simulation/supervisor/simulation.js`)
    const copy = (await import(url.href)) as { simulate: typeof simulate }
    for (let seed = 1; seed <= SEEDS_MAX; seed += 1) {
      const { violation } = await copy.simulate(seed)
      if (violation?.startsWith(planted.invariant)) return `seed ${seed}, ${violation}`
    }
    process.exitCode = 1
    return 'SURVIVED'
  })
  console.log(`${planted.bug}: ${found}`)
}
expectProgress('planted bugs', build.bugs)
