/**
 * `npm run long -- planted-failover [NAME]` undoes one repair at a time in a copy of the build, and
 * runs seeds until one fails.
 */
import { huntBugs } from '../plant.js'
import { PLANTED } from './planted-list.js'
import type * as Simulation from './simulation.js'

process.removeAllListeners('warning')
await huntBugs(
  PLANTED,
  'failover/simulation.js',
  60,
  async (copy: typeof Simulation, seed, bug) => {
    return (await copy.simulate(copy.caseOf(seed, bug.in))).violation
  },
)
