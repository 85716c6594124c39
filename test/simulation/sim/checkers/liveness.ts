/**
 * Liveness: within a time limit after the last fault, a leader is established, every replica has
 * its vote and the same state, and every request is settled. Sessions with an owner are connected,
 * and all others have ended.
 */
import { demand } from '../observation.js'
import type { Checker, Observation } from '../observation.js'

/** The maximum number of reported problems. Further ones are mostly consequences. */
const TOLD_MAX = 6

export class Liveness implements Checker {
  readonly name = 'liveness'
  readonly sees = ['rest'] as const

  observe(observation: Observation): void {
    if (observation.kind !== 'rest') return
    const { afterMs, standings } = observation
    const pending = standings.filter((each) => each.pending !== undefined)
    demand(pending.length === 0, this.name, () => {
      const told = pending.slice(0, TOLD_MAX).map((each) => `${each.who} ${each.pending ?? ''}`)
      const more = pending.length > TOLD_MAX ? ` and ${pending.length - TOLD_MAX} more` : ''
      return `${afterMs} ms after the last fault ${told.join('; ')}${more}`
    })
  }
}
