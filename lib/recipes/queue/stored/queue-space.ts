/**
 * Frees the space of an open queue when the state, a quota or the heap is short of it: evicts
 * completed jobs (result-eviction.ts), deletes unused segments, and compacts the log early.
 */
import { INTERRUPTED, SESSION_ENDED, ignore } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { stateBytesOf } from '../../common/budgets.js'
import { sleep } from '../../common/wait-for.js'
import { POLL_MS } from '../../log/compactor.js'
import type { Compactor } from '../../log/compactor.js'
import { UNREADABLE } from '../../log/log-copy.js'
import type { Trim } from '../table/commands.js'
import { isExcess } from '../table/job-rules.js'
import type { JobCopy } from './job-copy.js'
import { evictionOf } from './result-eviction.js'
import type { Segments } from './segments.js'
import { tableBytesOf } from './table-limit.js'

/**
 * The batches may take this much more than a checkpoint. Most rows of a busy queue live only for
 * seconds, so each checkpoint that is put off saves writing them.
 */
const LOG_EXTRA_BYTES = 4 * 1024 * 1024
/**
 * The batches may take this part of the state's free space. But a compaction needs at least this
 * part of a checkpoint's size, and this many bytes, to be worth its cost.
 */
const LOG_FREE_PART = 1 / 16
const LOG_TABLE_PART = 1 / 4
const LOG_BYTES_MIN = 32 * 1024
/** A refused write is worth a compaction from this part of a checkpoint's size on. */
const REFUSED_TABLE_PART = 1 / 16
/** The free space of a quota is unknown, so after a refusal it counts as 0 for this long. */
const TIGHT_MS = 5000
/** A refused write waits this long for the compaction of another process. */
const WAIT_MS_MAX = 1000

/** The queues of one session whose results can make way for a write. */
export class QueueSpaces {
  readonly open: Set<QueueSpace> = new Set()
  /** Opens the queues that no process uses, if they have too many results. Must not reject. */
  openIdle: (() => Promise<void>) | undefined
}

interface Parts {
  readonly copy: JobCopy
  readonly compactor: Compactor
  readonly segments: Segments
  /** Writes the command at once, because the waiting calls may wait for its space. */
  readonly trim: (command: Trim) => Promise<unknown>
}

export class QueueSpace {
  readonly #session: Coordinator
  readonly #parts: Parts
  #evicting: Promise<boolean> | undefined
  #tightUntil = -Infinity

  constructor(session: Coordinator, parts: Parts) {
    this.#session = session
    this.#parts = parts
  }

  /** @returns The function to call when the queue closes. */
  open(): () => void {
    const { open } = this.#session.context.of(QueueSpaces)
    open.add(this)
    return () => void open.delete(this)
  }

  /** The size of the batches at which the log is compacted. */
  get logBytesMax(): number {
    const session = this.#session
    const { logBytes, table } = this.#parts.copy
    const leastBytes = Math.max(LOG_BYTES_MIN, LOG_TABLE_PART * tableBytesOf(table))
    if (logBytes < leastBytes || session.clock.mono() < this.#tightUntil) return leastBytes
    const freeBytes = session.origin.stateLimitBytes() - stateBytesOf(session)
    return Math.max(leastBytes, Math.min(LOG_FREE_PART * freeBytes, table.bytes + LOG_EXTRA_BYTES))
  }

  onRefusal(): void {
    this.#tightUntil = this.#session.clock.mono() + TIGHT_MS
  }

  /** Evicts the results beyond this queue's part. Resolves with true if any went. Never rejects. */
  evict(): Promise<boolean> {
    return (this.#evicting ??= this.#evictExcess().finally(() => (this.#evicting = undefined)))
  }

  /**
   * Frees some space for a refused write of this queue. Resolves with true if the write is worth
   * another try. Never rejects.
   *
   * @param isFirst False if it has already been called for that write.
   */
  async makeRoom(isFirst: boolean): Promise<boolean> {
    if (isFirst && (await this.#dropGarbage())) return true
    const spaces = this.#session.context.of(QueueSpaces)
    await spaces.openIdle?.()
    const evicted = await Promise.all(Array.from(spaces.open, (space) => space.evict()))
    return evicted.includes(true) || this.#evictSome(true)
  }

  async #evictExcess(): Promise<boolean> {
    let isEvicted = false
    while (await this.#evictSome(false)) {
      isEvicted = true
      // A client learns the size of the state only later.
      if (!this.#session.hasWholeTree) break
    }
    return isEvicted
  }

  async #evictSome(isForced: boolean): Promise<boolean> {
    const { copy, trim } = this.#parts
    const { table } = copy
    const [oldest] = table.completed
    if (oldest === undefined || !copy.isCurrent || !this.#session.alive) return false
    const command = evictionOf(this.#session, table, isForced)
    if (!isExcess(table, oldest, command, copy.now())) return false
    try {
      await trim(command)
    } catch (error) {
      ignore(error, 'evict completed jobs', UNREADABLE, INTERRUPTED)
      return false
    }
    if (copy.table === table && table.has(oldest)) return false
    await this.#dropGarbage(true)
    return true
  }

  /** @param hasShrunk True if the checkpoint has jobs that are gone. */
  async #dropGarbage(hasShrunk = false): Promise<boolean> {
    const { copy, compactor, segments } = this.#parts
    const { clock } = this.#session
    const { hasUnused } = segments
    if (hasUnused) await segments.deleteUnused()
    const isLong = copy.logBytes > REFUSED_TABLE_PART * tableBytesOf(copy.table)
    if (!compactor.isBusy) {
      if (!(hasShrunk || isLong) || clock.mono() < compactor.retryAt) return hasUnused
      await compactor.compact('because space is short')
    }
    await compactor.running
    try {
      for (let ms = 0; copy.isCompacting && ms < WAIT_MS_MAX; ms += POLL_MS)
        await sleep(this.#session, POLL_MS)
    } catch (error) {
      ignore(error, 'wait for a compaction', SESSION_ENDED)
    }
    return true
  }
}
