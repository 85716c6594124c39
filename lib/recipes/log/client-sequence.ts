/**
 * What a client knows about the next sequence number of a log's path. An import can have reset
 * that number, and at Apache ZooKeeper the numbers can run out (log-znodes.ts).
 */
import { codeOf } from '../../core/base/kind.js'
import {
  SEQUENCE_MODULUS,
  ZOOKEEPER_SEQUENCE_HIGH,
  nextNumberOf,
} from '../../core/protocol/sequence.js'
import { INTERRUPTED, ignoring } from '../../app/api/ignored-errors.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { deleteOwn } from '../common/contender-znodes.js'
import type { Stat } from '../common/persistent-watch.js'
import { lockPath } from './log-znodes.js'
import type { LogRef } from './log-znodes.js'

export class ClientSequence {
  /**
   * The position that the next batch gets, if an import has reset it to that of the last batch or
   * lower; otherwise `Infinity`.
   */
  nextPosition: number = Infinity
  /**
   * The position of the last batch, while the server has yet to confirm that the next sequence
   * number is greater.
   */
  unconfirmed: { readonly position: number; readonly znode: string } | undefined
  /**
   * The znode whose numbers the server has confirmed. A client of a busy log reloads more often
   * than it could ask again.
   */
  #confirmed: string | undefined
  /** The argument of the last `checkPosition`. */
  #checkedPosition = -Infinity
  /**
   * The czxid of the znode, once it is known to be near the end of Apache ZooKeeper's sequence
   * numbers.
   */
  #exhaustedCzxid: number | undefined
  readonly #session: Coordinator
  readonly #lock: string

  constructor(log: LogRef) {
    this.#session = log.session
    this.#lock = lockPath(log)
  }

  isExhausted(stat: Stat | undefined): boolean {
    if (stat === undefined || !this.#session.origin.isZooKeeper()) return false
    this.#checkExhaustion(stat)
    return stat.czxid === this.#exhaustedCzxid
  }

  /**
   * Call this if the server has given a batch no usable sequence number. The cached stat may be too
   * old to show that.
   */
  markExhausted(stat: Stat | undefined): void {
    this.#exhaustedCzxid = stat?.czxid
  }

  #checkExhaustion(stat: Stat): void {
    if (nextNumberOf(stat) >= ZOOKEEPER_SEQUENCE_HIGH) this.#exhaustedCzxid = stat.czxid
  }

  /**
   * Checks that the next sequence number is above `position`, that of the last batch. The cached
   * `cversion` can be too low, so only the server can confirm that an import has lost the sequence
   * number.
   */
  checkPosition(position: number, stat: Stat | undefined): void {
    const isLow = stat !== undefined && nextNumberOf(stat) <= position && !this.isExhausted(stat)
    this.nextPosition = Infinity
    // A log that does not advance may have been emptied for an import, or have got too low a batch.
    if (position <= this.#checkedPosition) this.#confirmed = undefined
    this.#checkedPosition = position
    const znode = this.#idOf(stat)
    this.unconfirmed = isLow && znode !== this.#confirmed ? { position, znode } : undefined
  }

  /** A new session may be that of another ensemble, whose zxids start again. */
  #idOf(stat: Stat | undefined): string {
    return `${this.#session.id} ${stat?.czxid}`
  }

  /**
   * Takes the number from a stat that the server has just sent.
   *
   * @param unconfirmed The value of that field when the stat was requested.
   */
  async confirm(stat: Stat, unconfirmed: ClientSequence['unconfirmed']): Promise<void> {
    this.#checkExhaustion(stat)
    if (unconfirmed === undefined) return
    let next = this.isExhausted(stat) ? Infinity : nextNumberOf(stat)
    const mayHaveWrapped =
      unconfirmed.position >= SEQUENCE_MODULUS / 2 && next <= unconfirmed.position
    if (mayHaveWrapped && !this.#session.origin.isZooKeeper()) next = await this.#probeNumber()
    // An import that loses the number deletes no child, and it may still be adding batches.
    const isFinal = stat.cversion !== stat.numChildren && next > unconfirmed.position
    if (isFinal && next < Infinity && unconfirmed.znode === this.#idOf(stat))
      this.#confirmed = unconfirmed.znode
    if (this.unconfirmed?.znode === this.#confirmed) this.unconfirmed = undefined
    if (unconfirmed !== this.unconfirmed || Number.isNaN(next)) return
    if (next <= unconfirmed.position) this.nextPosition = next
    this.unconfirmed = undefined
  }

  /**
   * Finds the next sequence number by creating a sequential child. A gateway's stat has only the
   * low bits of that number, but the name of a new child has all bits.
   *
   * @returns `NaN` if the probe must be repeated; `Infinity` if this session may not write, and so
   *   needs no number.
   */
  async #probeNumber(): Promise<number> {
    const { patient, scope } = this.#session.current
    const stem = `${this.#lock}-probe-`
    try {
      const path = await scope.held.overtake(() =>
        patient.create(stem, '', { ephemeral: true, sequential: true }),
      )
      // If the delete fails, the ephemeral is deleted with its session.
      scope.held
        .overtake(() => deleteOwn(patient, path))
        .catch(ignoring('delete the probe of a sequence number', INTERRUPTED))
      return Number(path.slice(stem.length)) + 1
    } catch (error) {
      if (codeOf(error) === 'NO_AUTH' || codeOf(error) === 'QUOTA_EXCEEDED') return Infinity
      if (
        codeOf(error) === 'NO_NODE' ||
        (this.#session.resumes && codeOf(error) === 'SESSION_EXPIRED')
      )
        return NaN
      throw error
    }
  }
}
