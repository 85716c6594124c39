/** Answers the lookups of instances. Its answers can be stale, partial or failures. */
import type { Random } from '../../../lib/core/base/random.js'
import type { Scheduler } from '../../../lib/testing/scheduler.js'

export interface LookUpFaults {
  /** An answer is up to this old. */
  readonly staleMs?: number
  /** The chance that an answer lacks an address. */
  readonly omits?: number
  /** The chance that a lookup fails. */
  readonly fails?: number
}

interface Listing {
  readonly service: string
  readonly address: string
  readonly from: number
  until: number
}

export class NameServer {
  faults: LookUpFaults = {}
  readonly #scheduler: Scheduler
  readonly #random: Random
  readonly #listings: Listing[] = []

  constructor(scheduler: Scheduler, random: Random) {
    this.#scheduler = scheduler
    this.#random = random
  }

  add(service: string, address: string): void {
    this.#listings.push({ service, address, from: this.#scheduler.now, until: Infinity })
  }

  remove(address: string): void {
    const listing = this.#listings.findLast((each) => each.address === address)
    if (listing !== undefined) listing.until = this.#scheduler.now
  }

  lookUp(service: string): { addresses: string[]; failure?: string } {
    const { staleMs = 0, omits = 0, fails = 0 } = this.faults
    if (this.#random.chance(fails)) return { addresses: [], failure: 'the lookup has failed' }
    const at = this.#scheduler.now - staleMs * this.#random.next()
    const addresses = this.#listings
      .filter((each) => each.service === service && each.from <= at && at < each.until)
      .filter(() => !this.#random.chance(omits))
      .map(({ address }) => address)
    return { addresses }
  }
}
