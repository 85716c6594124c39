/** When a leader pings its learners, and which of them have been silent for too long. */
import { ELECTION_TIMEOUT_MS_DEFAULT } from '../base/time-budget.js'
import type { Learner, Learners } from './learners.js'
import type { ZabMember } from './member.js'
import { quietTickMs } from './options.js'

export class PingSchedule<T> {
  /** The time of the next ping. */
  pingAt: number
  readonly #zab: ZabMember<T>
  readonly #learners: Learners<T>
  #pingedAt: number

  constructor(zab: ZabMember<T>, learners: Learners<T>) {
    this.#zab = zab
    this.#learners = learners
    this.#pingedAt = zab.now
    this.pingAt = zab.now + zab.options.timing.tickMs
  }

  /** Records a ping. The next one is due after the interval, or when a learner becomes silent. */
  onPing(): void {
    const { now, options } = this.#zab
    this.#pingedAt = now
    const heardAt = Math.min(...this.#learners.all().map((each) => this.#silentSince(each)))
    const silentAt = Math.max(heardAt + options.timing.silenceMs, now + options.timing.tickMs)
    this.pingAt = Math.min(now + this.#intervalMs(), silentAt)
  }

  /** A new learner may need a shorter interval. */
  onLearner(): void {
    this.pingAt = Math.min(this.pingAt, this.#pingedAt + this.#intervalMs())
  }

  /** Schedules the next ping by `time`. Pings stay at least one tick apart. */
  pingBy(time: number): void {
    const earliest = this.#pingedAt + this.#zab.options.timing.tickMs
    this.pingAt = Math.min(this.pingAt, Math.max(time, earliest))
  }

  isSilent(learner: Learner): boolean {
    return this.#zab.now - this.#silentSince(learner) >= this.#zab.options.timing.silenceMs
  }

  #silentSince({ link, epochSentAt }: Learner): number {
    return Math.max(this.#zab.silentSince(link), epochSentAt)
  }

  /** The member with the shortest election timeout decides how often all are pinged. */
  #intervalMs(): number {
    const { timing } = this.#zab.options
    let { silenceMs } = timing
    for (const { link } of this.#learners.all())
      silenceMs = Math.min(silenceMs, link.member.electionTimeoutMs ?? ELECTION_TIMEOUT_MS_DEFAULT)
    return quietTickMs({ tickMs: timing.tickMs, silenceMs })
  }
}
