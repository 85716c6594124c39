/**
 * Starts one session's compactions of a log: before a write if compaction-policy.ts says so, after
 * an import, and when the owner of the log asks for one. It also remembers their failures.
 */
import { explain } from '../../core/base/explanation.js'
import { codeOf } from '../../core/base/kind.js'
import { INTERRUPTED, SESSION_ENDED, ignore, ignoring } from '../../app/api/ignored-errors.js'
import type { Log } from '../../app/api/log.js'
import { warn } from '../../app/api/warning.js'
import { isExpectedError } from '../common/call-lifecycle.js'
import { peekStat } from '../common/reads.js'
import { sleep } from '../common/wait-for.js'
import { LOG_MS_MIN, planWrite } from './compaction-policy.js'
import type { Contents } from './compaction-policy.js'
import { breakHold, compact } from './compaction.js'
import { debugLogOf, failureText, logQuota } from './debug-log.js'
import type { LogCopy } from './log-copy.js'
import { HOLD } from './log-mirror.js'
import { ROWS, listLogZnodes, lockPath } from './log-znodes.js'
import type { ReadableLog } from './log-znodes.js'
import { isNeeded } from './replies.js'
import { abandonedIn } from './uploads.js'

/** A write that waits for another process's compaction polls at this interval. */
export const POLL_MS = 50

export interface CompactorHooks {
  /** The position that the next batch acknowledges. */
  readonly acked: () => number | undefined
  /** See `LogState`. */
  readonly logBytesMax?: () => number
  /** Called at the start of a compaction. Returns the function to call at its end. */
  readonly begin?: () => () => void
}

export class Compactor {
  /** Set while this object compacts. It never rejects. */
  running: Promise<void> | undefined
  /** The earliest time to retry a failed compaction, by the monotonic clock. */
  retryAt = 0
  readonly #log: ReadableLog
  readonly #copy: LogCopy
  readonly #hooks: CompactorHooks
  readonly #debugLog: Log
  #isWarned = false
  /** Why a compaction was last postponed, so that the debug log has each reason once. */
  #loggedObstacle: string | undefined

  constructor(log: ReadableLog, copy: LogCopy, hooks: CompactorHooks) {
    this.#log = log
    this.#copy = copy
    this.#hooks = hooks
    this.#debugLog = debugLogOf(log)
  }

  /** True if any session is compacting. */
  get isBusy(): boolean {
    return this.running !== undefined || this.#copy.isCompacting
  }

  /** Returns what the next batch must wait for, if anything. It never rejects. */
  beforeWrite(): Promise<void> | undefined {
    const loading = this.#copy.load()
    if (loading !== undefined) return loading.then(() => this.beforeWrite())
    if (this.#copy.isSequenceLow) return this.#adoptImport()
    const { session, source } = this.#log
    const plan = planWrite({
      logBytes: this.#copy.logBytes,
      tableBytes: this.#copy.table.bytes,
      logBytesMax: this.#hooks.logBytesMax?.(),
      isCompactingHere: this.running !== undefined,
      isLocked: this.#copy.isCompacting,
      isOutrun: source.isOutrun || this.#copy.hasMissedBatches,
      hasJustFailed: session.clock.mono() < this.retryAt,
    })
    if (plan === 'write') return undefined
    if (plan === 'leaveToOthers') {
      this.logObstacle('other processes compact faster than this client reads')
      return undefined
    }
    this.logLockHolder()
    if (plan === 'postpone') return undefined
    if (plan === 'breakHold') return breakHold(this.#log, this.#copy)
    const compaction = this.running ?? this.compact('because its batches are large')
    if (plan === 'compact') return undefined
    this.#debugLog.debug('%s: writes wait for an overdue compaction', this.#log.path)
    return compaction
  }

  /**
   * After an import has reset the sequence number, compacts until new batches would be applied
   * again.
   */
  async #adoptImport(): Promise<void> {
    const { session, path } = this.#log
    this.#debugLog.debug(
      '%s: writes wait for a compaction, because an import has reset the sequence number',
      path,
    )
    while (this.#copy.isSequenceLow && session.clock.mono() >= this.retryAt) {
      if (!this.#copy.isCompacting) await (this.running ?? this.compact('after an import'))
      if (this.#copy.isSequenceLow)
        await sleep(session, POLL_MS).catch(ignoring('wait for a compaction', SESSION_ENDED))
    }
  }

  /** Never rejects. */
  async compact(occasion: string): Promise<void> {
    const { session, path } = this.#log
    this.#debugLog.debug(
      '%s: compacts %s (bytes of batches: %d, of %s: %d)',
      path,
      occasion,
      this.#copy.logBytes,
      ROWS[this.#log.kind],
      this.#copy.table.bytes,
    )
    this.#loggedObstacle = undefined
    const endJob = session.jobs.begin({ name: `the compaction of ${path}` })
    const endCompaction = this.#hooks.begin?.()
    this.running = compact(this.#log, this.#copy, this.#hooks.acked()).catch((error: unknown) =>
      this.#onCompactionError(error),
    )
    await this.running
    this.running = undefined
    endCompaction?.()
    endJob()
  }

  #onCompactionError(error: unknown): void {
    const { session, path } = this.#log
    const code = codeOf(error) ?? ''
    if (code === 'NODE_EXISTS') return this.logObstacle('another session has taken the lock first')
    if (
      ['NO_NODE', 'CONNECTION_LOSS'].includes(code) ||
      isExpectedError(session, undefined, error)
    ) {
      ignore(error, 'compact a log', 'NO_NODE', INTERRUPTED)
      return this.#debugLog.debug('%s: compaction interrupted by %s', path, code)
    }
    this.retryAt = session.clock.mono() + LOG_MS_MIN
    if (this.#debugLog.isEnabled)
      this.#debugLog.debug(
        '%s: compaction failed, next attempt in %d ms or later: %s',
        path,
        LOG_MS_MIN,
        failureText(error),
      )
    if (code === 'QUOTA_EXCEEDED') logQuota(this.#log)
    // A session may be allowed to read only.
    if (this.#isWarned || ['NO_AUTH', 'OUTCOME_UNKNOWN'].includes(code)) return
    this.#isWarned = true
    warn(`the znodes of ${path} cannot be compacted: ${explain(error)}`)
  }

  #znodes(): Contents['znodes'] {
    // A long log takes long to list.
    if (this.#copy.logBytes > 0 || this.#copy.uploads.size > 0) return 'log'
    const { batches, others } = listLogZnodes(this.#log)
    if (batches.length > 0 || others.some((one) => one.position !== this.#copy.base)) return 'log'
    return others.length > 0 ? 'checkpoint' : 'none'
  }

  contents(expiredKeys: number): Contents {
    const { table, replies } = this.#copy
    return {
      znodes: this.#znodes(),
      tableBytes: table.bytes,
      keys: table.rows.size,
      expiredKeys,
      needsReplies:
        replies.size > 0 && this.#hooks.acked() === undefined && !this.hasOverdueReply(),
      hasAbandonedUpload: abandonedIn(this.#copy.uploads.values()).length > 0,
    }
  }

  /**
   * True if a cached reply is no longer needed. Replies expire by the table's time, which only a
   * further batch advances.
   */
  hasOverdueReply(): boolean {
    const copy = this.#copy
    return [...copy.replies.values()].some((one) => !isNeeded(this.#log, one, copy.now()))
  }

  logObstacle(obstacle: string): void {
    if (obstacle !== this.#loggedObstacle)
      this.#debugLog.debug('%s: compaction postponed: %s', this.#log.path, obstacle)
    this.#loggedObstacle = obstacle
  }

  /** Logs who has the compaction lock, unless it is free or this object is compacting. */
  logLockHolder(): void {
    if (!this.#debugLog.isEnabled || !this.#copy.isCompacting || this.running !== undefined) return
    const lock = lockPath(this.#log)
    const stat = peekStat(this.#log.session, lock)
    if (!stat) return
    const role = stat.dataLength === HOLD.length ? ', a client that is still reading' : ''
    this.logObstacle(
      stat.ephemeralOwner === 0
        ? `the lock ${lock} is a persistent znode, which no session will release`
        : `the lock ${lock} is held by session ${stat.ephemeralOwner}${role}`,
    )
  }
}
