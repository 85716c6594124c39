/**
 * Records the positions that each View has skipped by a snapshot. From them follows the position at
 * which an asynchronous read was evaluated. This is a helper of checkers, and checks nothing
 * itself.
 */
import type { Identity } from '../../../../lib/core/protocol/acl.js'
import type { Zxid } from '../../../../lib/core/protocol/zxid.js'
import type { Decided } from '../decided.js'
import type { Observation, Reading } from '../observation.js'

/** A View went from one position to another at once. */
export interface Jump {
  readonly from: Zxid
  readonly to: Zxid
}

export class Positions {
  readonly #decided: Decided
  readonly #jumps = new Map<number, Jump[]>()
  readonly #sessions = new Map<number, Extract<Observation, { readonly kind: 'opened' }>>()
  readonly #syncedAt = new Map<number, Zxid>()
  readonly #readings = new Map<number, Reading>()

  constructor(decided: Decided) {
    this.#decided = decided
  }

  observe(observation: Observation): void {
    switch (observation.kind) {
      case 'opened':
        this.#sessions.set(observation.number, observation)
        return
      case 'jumping': {
        const { view, from, to } = observation
        const jumps = this.#jumps.get(view)
        if (jumps === undefined) this.#jumps.set(view, [{ from, to }])
        else jumps.push({ from, to })
        return
      }
      case 'reading':
        this.#readings.set(observation.read, observation)
        return
      case 'synced':
        this.#syncedAt.set(observation.request, observation.position)
        return
      default:
    }
  }

  /** The identities of that session. */
  authOf(number: number): readonly Identity[] {
    return this.#sessions.get(number)?.auth ?? []
  }

  /** Asynchronous reads that are under way. */
  get readings(): Iterable<Reading> {
    return this.#readings.values()
  }

  /** Removes a read that was answered or refused. */
  take(read: number): Reading | undefined {
    const reading = this.#readings.get(read)
    this.#readings.delete(read)
    return reading
  }

  /** Jumps of the View in (after, upTo]. */
  jumps(view: number, after: Zxid, upTo: Zxid): Jump[] {
    const jumps = this.#jumps.get(view)
    const last = jumps?.at(-1)
    if (jumps === undefined || last === undefined || last.to <= after) return []
    return jumps.filter(({ from, to }) => from >= after && to <= upTo && to > from)
  }

  /**
   * The position at which the View evaluates the read: at once if all earlier requests were
   * settled, otherwise when the last of them is. Returns `undefined` until that request is decided.
   */
  evaluatedAt(reading: Reading): Zxid | undefined {
    const { afterCxid, afterSync, position, session, view } = reading
    if (afterSync !== undefined) return this.#syncedAt.get(afterSync)
    if (afterCxid === 0) return position
    const opened = this.#sessions.get(session)
    const answer = this.#decided.answer(opened?.session ?? 0, afterCxid, opened?.attached)
    if (answer === undefined) return undefined
    return answer.zxid <= position ? position : this.#firstAt(view, answer.zxid)
  }

  /** The first position at or after `zxid` at which the View stood. */
  #firstAt(view: number, zxid: Zxid): Zxid {
    const over = this.#jumps.get(view)?.findLast(({ from, to }) => from < zxid && zxid <= to)
    return over?.to ?? zxid
  }
}
