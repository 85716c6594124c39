/**
 * Decided means durable: from the first time that a txn is applied, every majority of the voters
 * contains a disk with it. This checker reads the disks themselves.
 */
import { formatZxid } from '../../../../../lib/core/protocol/zxid.js'
import { demand } from '../../observation.js'
import type { Checker, Observation } from '../../observation.js'

export class Durable implements Checker {
  readonly name = 'durable'
  readonly sees = ['decided', 'logTruncated'] as const

  observe(observation: Observation): void {
    if (observation.kind !== 'decided' && observation.kind !== 'logTruncated') return
    const zxid = observation.kind === 'decided' ? observation.entry.zxid : observation.zxid
    const { lacking, majority } = observation
    demand(lacking < majority, this.name, () => {
      return `${formatZxid(zxid)} is decided, and ${lacking} voting databases lack it (${majority} could elect a leader)`
    })
  }
}
