/**
 * Durations of elections and snapshots, kept until the end of the step for the Views that asked for
 * them. The replica reads no clock, so durations are computed from the times that come with its
 * inputs. Disk writes are timed by the host (see effect.ts).
 */
import type { Effect } from './effect.js'
import type { Instant } from './input.js'
import type { ElectionTrace, SnapshotTrace, Timed, Trace } from './view-message.js'
import type { Views } from './views.js'

type TraceFields = Omit<ElectionTrace, keyof Timed> | Omit<SnapshotTrace, keyof Timed>

export class Traces {
  readonly #views: Views
  /** When this replica was loaded or lost its leader; `undefined` while it has a leader. */
  #leaderlessSince: Instant | undefined
  #pending: Trace[] = []

  constructor(now: Instant, views: Views) {
    this.#views = views
    this.#leaderlessSince = now
  }

  /** Records an election or snapshot that lasted from `begun` until `now`. */
  ended(begun: Instant, now: Instant, fields: TraceFields): void {
    if (this.#views.listening(fields.kind).length === 0) return
    this.#pending.push({ ...fields, start: begun.wall, durationMs: now.mono - begun.mono })
  }

  /** Called when there is no leader any more. */
  suspended(now: Instant): void {
    this.#leaderlessSince ??= now
  }

  /** Called when a leader serves this replica, or this replica leads. */
  served(now: Instant, fields: Omit<ElectionTrace, keyof Timed | 'kind'>): void {
    const since = this.#leaderlessSince
    this.#leaderlessSince = undefined
    if (since !== undefined) this.ended(since, now, { kind: 'election', ...fields })
  }

  /** The traces that each View asked for. */
  take(): Effect[] {
    if (this.#pending.length === 0) return []
    const pending = this.#pending
    this.#pending = []
    return this.#views.ids.flatMap((view): Effect[] => {
      const traces = pending.filter(({ kind }) => this.#views.listening(kind).includes(view))
      return traces.length === 0 ? [] : [{ kind: 'view', view, input: { kind: 'trace', traces } }]
    })
  }
}
