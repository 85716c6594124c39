/**
 * Warns when the replica's thread or the process of a voter has stalled, once for each incident.
 */
import type { StalledVoter } from '../../core/replica/view-message.js'
import { warn } from '../api/warning.js'

export class StallWarnings {
  readonly #name: string
  /** The voters that were stalled in the last status. */
  #known: readonly StalledVoter[] = []

  constructor(dir: string) {
    this.#name = `the replica in ${dir}`
  }

  /** Call this method with the stalled voters of each status. It warns of those that are new. */
  onStalled(stalled: readonly StalledVoter[]): void {
    const isNew = ({ id, pid }: StalledVoter): boolean => {
      return !this.#known.some((known) => known.id === id && known.pid === pid)
    }
    const reasons = stalled.filter(isNew).map(({ reason }) => reason)
    this.#known = stalled
    if (reasons.length === 0) return
    warn(
      `${this.#name} has no leader: ${reasons.join('; ')}. A process keeps its votes until it ends`,
    )
  }

  onSilence(): void {
    warn(
      `the thread of ${this.#name} does not answer: its disk may hang. Writes of this process wait`,
    )
  }
}
