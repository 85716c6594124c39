/** Observers get only decided txns, so no entry of their logs is ever revoked. */
import { formatZxid } from '../../../../../lib/core/protocol/zxid.js'
import type { Decided } from '../../decided.js'
import { demand } from '../../observation.js'
import type { Checker, Observation } from '../../observation.js'

export class Observers implements Checker {
  readonly name = 'observers'
  readonly sees = ['informed'] as const
  readonly #decided: Decided

  constructor(decided: Decided) {
    this.#decided = decided
  }

  observe(observation: Observation): void {
    if (observation.kind !== 'informed') return
    const { replica, entries } = observation
    for (const { zxid } of entries) {
      const isDecided = this.#decided.at(zxid) !== undefined
      demand(isDecided, this.name, () => {
        return `observer ${replica} is told of ${formatZxid(zxid)}, which is not decided`
      })
    }
  }
}
