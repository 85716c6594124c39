/**
 * Leadership: each epoch has at most one established leader. A restarted replica counts as another
 * leader, unless it has kept its own epoch. `Integrity` checks that it was free to do so.
 */
import { demand } from '../../observation.js'
import type { Checker, Observation } from '../../observation.js'

export class Leadership implements Checker {
  readonly name = 'leadership'
  readonly sees = ['established', 'epochKept'] as const
  readonly #leaders = new Map<number, { readonly replica: number; readonly name: string }>()

  observe(observation: Observation): void {
    if (observation.kind !== 'established' && observation.kind !== 'epochKept') return
    const { kind, replica, epoch, incarnationKey } = observation
    const leader = { replica, name: `${replica} (${incarnationKey})` }
    const known = this.#leaders.get(epoch) ?? leader
    const isSame = kind === 'epochKept' ? known.replica === replica : known.name === leader.name
    demand(isSame, this.name, () => `${leader.name} and ${known.name} both lead epoch ${epoch}`)
    this.#leaders.set(epoch, leader)
  }
}
