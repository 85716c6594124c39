/** The links that are up, by number and by member. Only the newest link of a member counts. */
import { assert } from '../base/assert.js'
import type { Member } from '../protocol/member.js'

export type LinkNumber = number

export interface LinkState {
  readonly link: LinkNumber
  readonly member: Member
  /** Time of the last message from that member. Any message counts as a heartbeat. */
  heardAt: number
}

export class Links {
  /** Counts how often a link has come or gone. */
  changes = 0
  readonly #byNumber = new Map<LinkNumber, LinkState>()

  up(link: LinkNumber, member: Member, now: number): LinkState {
    assert(!this.#byNumber.has(link), 'a link number must not be used twice')
    const state = { link, member, heardAt: now }
    this.#byNumber.set(link, state)
    this.changes += 1
    return state
  }

  down(link: LinkNumber): LinkState | undefined {
    const state = this.#byNumber.get(link)
    this.#byNumber.delete(link)
    this.changes += 1
    return state
  }

  get(link: LinkNumber): LinkState | undefined {
    return this.#byNumber.get(link)
  }

  /** The newest link of that member. */
  of(replica: number): LinkState | undefined {
    let newest: LinkState | undefined
    for (const state of this.#byNumber.values()) {
      if (state.member.replicaId !== replica) continue
      if (newest === undefined || state.link > newest.link) newest = state
    }
    return newest
  }

  /** False if a newer link of the same member has replaced this one. Such a link counts as down. */
  isNewest(state: LinkState): boolean {
    return this.of(state.member.replicaId) === state
  }

  get count(): number {
    return this.#byNumber.size
  }

  /** Sorted by link number, so that the effects of a run always have the same order. */
  all(): LinkState[] {
    return [...this.#byNumber.values()].sort((a, b) => a.link - b.link)
  }
}
