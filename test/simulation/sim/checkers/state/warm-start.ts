/**
 * A warm start gives a replica what a load from its disk would: the same registry, the same
 * committed position, and the end of the same log.
 */
import { isDeepStrictEqual } from 'node:util'
import { demand } from '../../observation.js'
import type { Checker, Observation } from '../../observation.js'

export class WarmStart implements Checker {
  readonly name = 'warm start'
  readonly sees = ['warmStart'] as const

  observe(observation: Observation): void {
    if (observation.kind !== 'warmStart') return
    const { replica, memory, disk } = observation
    for (const part of ['voters', 'voterIds', 'committed'] as const) {
      demand(isDeepStrictEqual(memory[part], disk[part]), this.name, () => {
        return `replica ${replica} starts with ${part} ${JSON.stringify(memory[part])}, and its disk gives ${JSON.stringify(disk[part])}`
      })
    }
    const end = disk.log.slice(Math.max(0, disk.log.length - memory.log.length))
    demand(isDeepStrictEqual(memory.log, end), this.name, () => {
      return `the log with which replica ${replica} starts is not the end of the log on its disk`
    })
  }
}
