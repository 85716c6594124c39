/**
 * Two sessions never both consider themselves the owner of one ephemeral path. When a session
 * creates it, a former owner whose session has ended knows that.
 */
import { formatZxid } from '../../../../../lib/core/protocol/zxid.js'
import { demand } from '../../observation.js'
import type { Checker, Observation } from '../../observation.js'

export class Ownership implements Checker {
  readonly name = 'ownership'
  readonly sees = ['handed'] as const

  observe(observation: Observation): void {
    if (observation.kind !== 'handed') return
    const { path, owner, earlier, isEarlierAlive } = observation
    demand(!isEarlierAlive, this.name, () => {
      return `${path} belongs to session ${formatZxid(owner)}, and session ${formatZxid(earlier)} believes that it still lives`
    })
  }
}
