/** No owner considers its session alive after the ensemble has ended it. */
import { formatZxid } from '../../../../../lib/core/protocol/zxid.js'
import { demand } from '../../observation.js'
import type { Checker, Observation } from '../../observation.js'

export class Lease implements Checker {
  readonly name = 'lease'
  readonly sees = ['lease'] as const

  observe(observation: Observation): void {
    if (observation.kind !== 'lease') return
    const { session, alive } = observation
    demand(
      !alive,
      this.name,
      () => `session ${formatZxid(session)} is alive for its owner and ended for everybody else`,
    )
  }
}
