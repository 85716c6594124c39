/** A majority of the voters follows an established leader; other followers do not count. */
import { demand } from '../../observation.js'
import type { Checker, Observation } from '../../observation.js'

export class Quorum implements Checker {
  readonly name = 'quorum'
  readonly sees = ['led'] as const

  observe(observation: Observation): void {
    if (observation.kind !== 'led') return
    const { epoch, voters, majority } = observation
    demand(voters >= majority, this.name, () => {
      return `the leader of epoch ${epoch} goes on with ${voters} voters; ${majority} are a majority`
    })
  }
}
