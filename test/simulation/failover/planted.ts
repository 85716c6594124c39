/**
 * `npm run long -- planted-failover [NAME]` undoes one repair at a time in a copy of the build, and
 * runs seeds until one fails that passes without the bug.
 */
import { huntBugs } from '../plant.js'
import { PLANTED } from './planted-list.js'
import * as Simulation from './simulation.js'

process.removeAllListeners('warning')
await huntBugs(
  PLANTED,
  'failover/simulation.js',
  40,
  async (copy: typeof Simulation, seed, bug) => {
    const given = copy.caseOf(seed, bug.in)
    const { violation } = await copy.simulate(given)
    if (violation === undefined) return undefined
    const control = await Simulation.simulate(given)
    if (control.violation === undefined) return violation
    throw new Error(`${JSON.stringify(given)} fails without a bug: ${control.violation}`)
  },
)
