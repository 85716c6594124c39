/**
 * What a `take` offers. It has *spare* jobs besides the wanted number, so a process loses no round
 * trip when another one is faster.
 */
import type { Take } from '../table/commands.js'
import type { Job } from '../table/job.js'

const SPARE_MAX = 400
/** The factor by which the number of spare jobs shrinks after a `take` that has needed none. */
const SPARE_DECAY = 0.9

export interface Offer {
  readonly wanted: number
  readonly jobs: readonly Job[]
}

/** Learns how many spare jobs the takes of one session need. */
export class Spares {
  #count = 0

  countFor(wanted: number): number {
    return Math.min(Math.round(this.#count), 8 * wanted + 32)
  }

  adapt({ wanted, jobs }: Offer, taken: readonly number[]): void {
    const last = taken[wanted - 1]
    const needed =
      last === undefined ? 2 * jobs.length : jobs.findIndex(({ number }) => number === last) + 1
    this.#count = Math.min(Math.max(SPARE_DECAY * this.#count, 1.5 * (needed - wanted)), SPARE_MAX)
  }
}

export function takeOf(owner: string, { wanted, jobs }: Offer): Take {
  const offered: number[] = []
  for (const { number } of jobs) {
    if (offered.at(-1) === number - 1) offered[offered.length - 1] = number
    else offered.push(number, number)
  }
  return ['take', owner, wanted, offered]
}
