/**
 * `npm run long -- planted-platform [NAME]` plants one bug at a time in a copy of the build, and
 * runs seeds until one fails.
 */
import { huntBugs } from '../plant.js'
import { PLANTED } from './planted-list.js'
import type * as Simulation from './simulation.js'

await huntBugs(PLANTED, 'platform/simulation.js', 200, async (copy: typeof Simulation, seed) => {
  return (await copy.simulate(seed)).violation
})
