/**
 * A sync is settled at a position with every txn that any replica had applied at its call. That
 * position is after the session's earlier requests. It is before its later ones, unless a snapshot
 * has skipped them. No sync waits for ever.
 */
import { formatZxid } from '../../../../../lib/core/protocol/zxid.js'
import type { Zxid } from '../../../../../lib/core/protocol/zxid.js'
import type { Decided } from '../../decided.js'
import { demand } from '../../observation.js'
import type { Checker, Observation } from '../../observation.js'
import { Positions } from '../positions.js'

type Of<Kind> = Extract<Observation, { readonly kind: Kind }>

export class Syncs implements Checker {
  readonly name = 'syncs'
  readonly sees = [
    'opened',
    'jumping',
    'decided',
    'syncing',
    'synced',
    'ended',
    'abandoned',
    'quiet',
  ] as const
  readonly counts: Map<string, number> = new Map([['syncsChecked', 0]])
  readonly #decided: Decided
  readonly #positions: Positions
  readonly #sessions = new Map<number, Of<'opened'>>()
  readonly #open = new Map<number, Of<'syncing'> & { readonly floor: Zxid }>()
  #newest: Zxid = 0

  constructor(decided: Decided) {
    this.#decided = decided
    this.#positions = new Positions(decided)
  }

  observe(observation: Observation): void {
    this.#positions.observe(observation)
    switch (observation.kind) {
      case 'opened':
        this.#sessions.set(observation.number, observation)
        return
      case 'decided':
        this.#newest = observation.entry.zxid
        return
      case 'syncing':
        this.#open.set(observation.request, { ...observation, floor: this.#newest })
        return
      case 'synced':
        return this.#onSynced(observation)
      case 'ended':
      case 'abandoned':
        this.#sessions.delete(observation.session)
        return
      case 'quiet': {
        const left = [...this.#open.values()].find(({ session }) => this.#sessions.has(session))
        return demand(
          left === undefined,
          this.name,
          () => `sync ${left?.request} was never settled`,
        )
      }
      default:
    }
  }

  #onSynced({ request, position }: Of<'synced'>): void {
    const sync = this.#open.get(request)
    const what = `sync ${request} was settled at ${formatZxid(position)}`
    demand(sync !== undefined, this.name, () => `${what} for the second time`)
    if (sync === undefined) return
    this.#open.delete(request)
    this.counts.set('syncsChecked', (this.counts.get('syncsChecked') ?? 0) + 1)
    const { floor, afterCxid, view } = sync
    demand(position >= floor, this.name, () => {
      return `${what}, but ${formatZxid(floor)} was committed before its call`
    })
    const opened = this.#sessions.get(sync.session)
    if (opened === undefined) return
    const zxidOf = (cxid: number): Zxid =>
      this.#decided.answer(opened.session, cxid, opened.attached)?.zxid ?? Infinity
    const isAfter = afterCxid === 0 || zxidOf(afterCxid) <= position
    demand(isAfter, this.name, () => `${what}, before an earlier request of its session`)
    const next = zxidOf(afterCxid + 1)
    const isSkipped = this.#positions.jumps(view, 0, position).at(-1)?.to === position
    demand(next > position || isSkipped, this.name, () => {
      return `${what}, after a later request of its session`
    })
  }
}
