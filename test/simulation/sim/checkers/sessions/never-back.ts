/** A state never goes back while its replica lives, under any leader. */
import { formatZxid } from '../../../../../lib/core/protocol/zxid.js'
import { demand } from '../../observation.js'
import type { Checker, Observation } from '../../observation.js'

export class NeverBack implements Checker {
  readonly name = 'never back'
  readonly sees = ['wentBack'] as const

  observe(observation: Observation): void {
    if (observation.kind !== 'wentBack') return
    const { replica, from, to } = observation
    demand(
      to >= from,
      this.name,
      () => `replica ${replica} went from ${formatZxid(from)} to ${formatZxid(to)}`,
    )
  }
}
