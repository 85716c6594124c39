/**
 * No owner considers its session alive after the ensemble has ended it. And a step of the wall
 * clock takes no more than its own length from a lease.
 */
import { formatZxid } from '../../../../../lib/core/protocol/zxid.js'
import { demand } from '../../observation.js'
import type { Checker, Observation } from '../../observation.js'

/** The wall clock counts whole milliseconds. */
const ROUNDING_MS = 2

export class Lease implements Checker {
  readonly name = 'lease'
  readonly sees = ['lease', 'wallStep'] as const

  observe(observation: Observation): void {
    if (observation.kind === 'wallStep') {
      const { session, ms, leftMs, alive } = observation
      demand(
        alive || leftMs <= Math.max(ms, 0) + ROUNDING_MS,
        this.name,
        () => `a step of ${ms} ms has ended the lease of ${formatZxid(session)} ${leftMs} ms early`,
      )
    }
    if (observation.kind !== 'lease') return
    const { session, alive } = observation
    demand(
      !alive,
      this.name,
      () => `session ${formatZxid(session)} is alive for its owner and ended for everybody else`,
    )
  }
}
