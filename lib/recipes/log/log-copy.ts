/**
 * A process's in-memory copy of the table of one log. The copy loads the newest checkpoint and then
 * applies each batch of commands (log-znodes.ts). After any unexpected event, such as a snapshot or
 * a manual deletion, it reloads all znodes. So it always equals the copy of a process that has just
 * started.
 *
 * Loading many rows takes seconds. So a load runs in slices, one per tick of the event loop, unless
 * a caller needs the table at once.
 *
 * A client collects its watch events, and applies them only when its cache of the znodes is
 * consistent (log-mirror.ts).
 *
 * After a broken invariant the copy stops permanently, so that it shows no wrong row and writes no
 * wrong checkpoint.
 */
// oxlint-disable max-lines -- loads and events change the same private state
import type { Coordinator } from '../../app/session/coordinator.js'
import { InvariantError, assert } from '../../core/base/assert.js'
import { codeOf } from '../../core/base/kind.js'
import { TransientMap } from '../../core/base/transient.js'
import { joinPath, nameOf, parentOf } from '../../core/protocol/path.js'
import { microtask } from '../../app/api/microtask.js'
import { refusalError } from '../../app/api/refusal.js'
import { warn } from '../../app/api/warning.js'
import type { Clock } from '../../app/session/lifecycle/port.js'
import { chunkPath, collectChunks } from './chunks.js'
import type { LargeRef } from './chunks.js'
import { checkWriter, acknowledgeReplies } from './replies.js'
import type { ReplyCache } from './replies.js'
import { PARSED_BYTES, SLICE_ROWS, readCheckpoint } from './checkpoint.js'
import {
  isBySequence,
  isUnnumbered,
  numberOf,
  sortByZxid,
  listLogZnodes,
  positionAfter,
  ZXID_POSITIONS,
  lockPath,
  parseUploadName,
  parseZnodeName,
  readLogZnode,
  ROWS,
} from './log-znodes.js'
import type { LogTable } from './log-table.js'
import type {
  BatchReply,
  CheckpointHead,
  CommandBatch,
  LogZnodes,
  ParsedName,
  Part,
  ReadableLog,
  RowFields,
  UploadName,
} from './log-znodes.js'
import { heapBudget } from '../common/budgets.js'
import { notReady } from '../common/reads.js'
import type { Stat, WatchEvent } from '../common/persistent-watch.js'
import { SESSION_ENDED, ignore } from '../../app/api/ignored-errors.js'
import type { Expected } from '../../app/api/ignored-errors.js'
import type { Log } from '../../app/api/log.js'
import { debugLogOf, failureText } from './debug-log.js'

/** The interval of the periodic checks of an open log. */
export const CHECK_MS = 1000
/** The bytes that a znode takes in the state besides its data. */
export const ZNODE_BYTES = 640
/**
 * A client keeps the reply to another writer's batch for this many of that writer's session
 * timeouts.
 */
const REPLY_TIMEOUTS = 4

/**
 * A compaction or an unexpected event restarts a load. After this many restarts, or a failure, the
 * load runs without slices.
 */
const INTERRUPTIONS_MAX = 2

/** The reasons for which a log cannot be read. The program's next call reports them. */
export const UNREADABLE: Expected = [
  ...SESSION_ENDED,
  'CONNECTION_LOSS',
  'NO_AUTH',
  'BAD_DATA',
  'QUOTA_EXCEEDED',
]

/** A watch event for a batch, a checkpoint or the compaction lock. */
type ZnodeEvent = readonly [type: WatchEvent['type'], name: ParsedName]

/** A load of all znodes that is in progress. */
interface Load {
  /** Each step yields the number of rows that it has handled. */
  readonly steps: Iterator<number, void>
  /** The names of all batches. New ones are appended. */
  readonly batches: string[]
}

export abstract class LogCopy<Table extends LogTable = LogTable, Result = unknown> {
  table: Table = this.createTable()
  /** The results that the writers of batches may still need, by position (replies.ts). */
  replies: ReplyCache<Result> = new Map()
  /** The positions of the last batch and of the newest checkpoint; −1 if there is none. */
  position = -1
  base = -1
  /** The bytes of the batches since the newest checkpoint, with their chunks in the log. */
  logBytes = 0
  /** The records and leases of uploads, by their names. */
  readonly uploads: Map<string, UploadName> = new Map()
  isCompacting = false
  /** True if a client's latest events had a checkpoint of batches that it had not applied. */
  hasMissedBatches = false
  /** An estimate of how far the leader's wall clock is ahead of this process's. */
  aheadMs = 0
  /** The wall clock minus the monotonic clock, at the last call of `isTimeInDoubt`. */
  offsetMs: number
  /** False on a client until it has read the znodes, and after a failure. */
  isLoaded: boolean
  /** The error of all calls after a broken invariant. */
  failure: Error | undefined
  protected readonly log: ReadableLog
  readonly #debugLog: Log
  readonly #clock: Clock
  /**
   * The generation of the tree that the copy was loaded from; `undefined` if the copy must be
   * reloaded.
   */
  #generation: number | undefined
  #readZxid = 0
  /** The bytes that `readChunks` has read for the batch that is being applied. */
  #chunkBytes = 0
  #currentLoad: Load | undefined
  /** Resolves when the slices of `load` have ended. */
  #loading: Promise<void> | undefined
  #interruptions = 0
  /** The failure that was last logged since a successful load. */
  #loggedFailure: string | undefined
  /**
   * The last load that has overflowed the heap. A retry is worthwhile only with a new checkpoint,
   * or after other tables have shrunk.
   */
  #overflow:
    | { readonly czxid: number | undefined; readonly othersBytes: number; readonly error: unknown }
    | undefined
  /** False until a client has loaded the table once. */
  protected hasShown: boolean
  /** The session's credentials and the version of the path's ACL at the last load. */
  #access: readonly unknown[] = []
  #isRefreshDue = false
  /** The events that a client has not applied yet. */
  #events: ZnodeEvent[] = []
  /** The session in which a client has received its latest event. */
  #eventSession: Coordinator['id']
  /**
   * The positions of the applied batches that are ordered by czxid instead of by name, until those
   * batches are deleted.
   */
  readonly #zxidPositions = new Map<string, number>()
  /** The replies to this session's in-flight batches, by batch id. See `expect`. */
  readonly #expected = new TransientMap<CommandBatch['seen'], BatchReply<Result>[]>()

  constructor(log: ReadableLog) {
    this.log = log
    this.#debugLog = debugLogOf(log)
    this.#clock = log.session.clock
    this.offsetMs = this.#clock.wall() - this.#clock.mono()
    this.#eventSession = log.session.current.id
    this.isLoaded = !log.source.isRemote
    this.hasShown = this.isLoaded
  }

  protected abstract createTable(): Table

  /** Adds rows of a checkpoint to `table`. Throws if they have another format. */
  protected abstract loadRows(rows: readonly RowFields[]): void

  /** Applies a batch to `table`, and returns the result of each command. */
  protected abstract applyBatch(batch: CommandBatch, stat: Stat, position: number): Result[]

  /**
   * Counts the memory of a table that has changed; `undefined` if the log cannot be read.
   *
   * @throws ZooKeeperError `QUOTA_EXCEEDED` if the heap cannot hold the table.
   */
  protected abstract count(table: Table | undefined): void

  /** True while somebody must see each batch when it is applied, and the effect of each reload. */
  protected abstract get isObserved(): boolean

  /**
   * Called when `table` is new and empty, before a load fills it.
   *
   * @param before The former table, if the copy is observed.
   * @returns The function to call if the load succeeds.
   */
  protected abstract beginLoad(before: Table): (() => void) | undefined

  /**
   * Returns the chunks of large data in the log, while a batch or a checkpoint that refers to them
   * is read; `undefined` if one is missing, as during a `deleteRecursive`.
   */
  protected readChunks(ref: LargeRef): Buffer[] | undefined {
    const { local } = this.log.session
    this.#chunkBytes += ref.bytes
    return collectChunks(ref, (index) => {
      const path = chunkPath(this.log, 'inLog', ref.id, index)
      return local.existsSync(path) === null ? undefined : local.getDataSync(path).data
    })
  }

  /**
   * Returns the table as of the local state.
   *
   * @throws The error of `session.getDataSync`, `BAD_DATA`, or `failure`.
   */
  read(): Table {
    if (!this.isCurrent) this.#readUpTo(Infinity)
    return this.table
  }

  /** True between the slices of a load. */
  get isLoading(): boolean {
    return this.#loading !== undefined
  }

  /**
   * True between the slices of a replica's load, if a new batch would come after all that it loads.
   * An import can prevent that (`isSequenceLow`).
   */
  get mayAppendToLoad(): boolean {
    const { source } = this.log
    if (!this.isLoading || this.#currentLoad === undefined || source.isRemote) return false
    const last = this.#currentLoad.batches.at(-1)
    return source.nextPosition > Math.max(this.base, last === undefined ? -1 : numberOf(last))
  }

  /** True if the table can be read as it is. */
  get isCurrent(): boolean {
    const { scope } = this.log.session
    if (!this.isLoaded || this.#currentLoad !== undefined || this.#events.length > 0) return false
    return this.#generation === scope.state.generation && scope.isReadable
  }

  /**
   * Stops the copy if `cause` is a broken invariant. The code is `REPLICA_FAILED`, so an unawaited
   * rejection counts as handled.
   */
  protected failIfDefect(cause: unknown): void {
    if (!(cause instanceof InvariantError) || this.failure !== undefined) return
    const message = `this process's copy of the ${ROWS[this.log.kind]} of ${this.log.path} has stopped after an internal error: ${cause.message}`
    this.failure = refusalError({ code: 'REPLICA_FAILED', message, cause })
    this.isLoaded = false
    this.#overflow = undefined
    this.close()
    warn(message)
  }

  /**
   * Like `tryRead`, but lets the event loop run between slices. An observed copy loads all rows at
   * once, and so does one that begins while a batch is in flight.
   *
   * @returns `undefined` if the load has finished synchronously. The promise never rejects.
   */
  load(): Promise<void> | undefined {
    if (this.isCurrent) return undefined
    if (this.#loading !== undefined && this.#currentLoad !== undefined && this.#maySlice)
      return this.#loading
    return this.#readSlice() === 'over' ? undefined : (this.#loading ??= this.#loadRest())
  }

  /** Like `load`, but does nothing if it would have to read all rows at once. */
  loadInSlices(): Promise<void> | undefined {
    return this.#maySlice ? this.load() : undefined
  }

  async #loadRest(): Promise<void> {
    this.#debugLog.debug(
      '%s: loads its %s in slices, and calls wait for that',
      this.log.path,
      ROWS[this.log.kind],
    )
    do {
      await new Promise<void>((resolve) => this.#clock.afterTurn(resolve))
      await this.log.source.whenExact()
    } while (this.#readSlice() === 'more')
    this.#loading = undefined
  }

  /**
   * False on a client that has loaded its rows before: it must keep serving them while its cache of
   * the znodes is inconsistent.
   */
  get #maySlice(): boolean {
    if (this.isObserved || (this.#expected.size > 0 && !this.isLoading)) return false
    if (this.log.source.isRemote && this.hasShown) return false
    return this.#interruptions < INTERRUPTIONS_MAX
  }

  /** Loads one slice. A load that has failed also counts as `over`. */
  #readSlice(): 'more' | 'over' {
    try {
      return this.#readUpTo(this.#maySlice ? SLICE_ROWS : Infinity) ? 'over' : 'more'
    } catch (error) {
      this.#onUnreadable(error)
      return 'over'
    }
  }

  #onUnreadable(error: unknown): void {
    ignore(error, 'read a log', UNREADABLE)
    // A client has this code until its first read.
    if (!this.#debugLog.isEnabled || codeOf(error) === 'CONNECTION_LOSS') return
    const failure = failureText(error)
    if (failure !== this.#loggedFailure)
      this.#debugLog.debug(
        '%s: cannot read its %s: %s',
        this.log.path,
        ROWS[this.log.kind],
        failure,
      )
    this.#loggedFailure = failure
  }

  /** Brings the table up to date. Returns false if it has paused after about `rowsMax` rows. */
  #readUpTo(rowsMax: number): boolean {
    const { session, source, path } = this.log
    const { scope } = session
    scope.checkReadable()
    if (this.failure !== undefined) throw this.failure
    if (!source.isExact) {
      if (this.isLoaded) return true
      throw notReady(path)
    }
    if (this.#events.length > 0) this.#applyEvents()
    if (this.failure !== undefined) throw this.failure
    if (this.#generation !== scope.state.generation) {
      const znodes = listLogZnodes(this.log)
      if (this.#currentLoad !== undefined) this.#interruptions += 1
      this.#generation = scope.state.generation
      this.#currentLoad = { steps: this.#readAll(znodes), batches: znodes.batches }
    }
    return this.#currentLoad === undefined || this.#continue(this.#currentLoad, rowsMax)
  }

  #continue({ steps }: Load, rowsMax: number): boolean {
    try {
      for (let rows = 0; rows < rowsMax;) {
        const step = steps.next()
        if (step.done === true) return true
        rows += step.value
      }
      return false
    } catch (error) {
      this.#generation = undefined
      this.#currentLoad = undefined
      // The caller who reports the error must not wait for further slices.
      this.#interruptions = INTERRUPTIONS_MAX
      this.failIfDefect(error)
      throw this.failure ?? error
    }
  }

  /** Frees the table's memory, because objects of the application may still refer to this copy. */
  close(): void {
    this.table = this.createTable()
    this.#generation = undefined
    this.#currentLoad = undefined
  }

  /**
   * Like `read`, but returns `undefined` on failure. The next `read` tries again, and reports the
   * error.
   */
  tryRead(): Table | undefined {
    try {
      return this.read()
    } catch (error) {
      this.#onUnreadable(error)
      return undefined
    }
  }

  /**
   * Waits until the table reflects all znodes that this process has now, or the session has ended.
   *
   * @returns `undefined` if there is nothing to wait for.
   */
  catchUp(): Promise<void> | undefined {
    return this.log.source.whenExact()?.then(() => this.load()) ?? this.load()
  }

  /**
   * Like `loadInSlices`, but only for a load that waits for no other process. Its time does not
   * count towards the timeout of a call.
   */
  loadLocally(): Promise<void> | undefined {
    return this.log.source.isRemote ? undefined : this.loadInSlices()
  }

  /**
   * Captures the reply to a batch of this process as soon as the batch is applied. Otherwise a
   * deletion of the path could remove the reply before the writer has read it.
   *
   * @returns A function that stops the capture, and returns the reply to the batch with the given
   *   czxid.
   */
  expect(batchId: string): (zxid: number | undefined) => BatchReply<Result> | undefined {
    const applied: BatchReply<Result>[] = []
    this.#expected.set(batchId, applied)
    return (zxid) => {
      const isOwn = (reply: BatchReply): boolean => reply.zxid === zxid
      this.#expected.delete(batchId)
      // If this process has skipped the batch, a checkpoint has the reply.
      return applied.find(isOwn) ?? [...this.replies.values()].find(isOwn)
    }
  }

  /**
   * Forces a reload if the session's permissions may have changed, because a watch does not report
   * znodes that it may not read.
   */
  checkAccess(): void {
    if (this.#accessNow().some((part, at) => part !== this.#access[at]))
      this.#generation = undefined
  }

  #accessNow(): readonly unknown[] {
    const { session, source } = this.log
    const { stat } = source
    return [session.scope.auth, stat?.czxid, stat?.aversion]
  }

  /** True if the rows do not fit into this process's heap. */
  get isOverflowing(): boolean {
    return this.tryRead() === undefined && this.#overflow !== undefined
  }

  /**
   * True if an import has not preserved the path's sequence number. New batches would be ignored
   * until a compaction.
   */
  get isSequenceLow(): boolean {
    return this.tryRead() !== undefined && this.log.source.nextPosition <= this.position
  }

  /**
   * Estimates the current time on the scale of `LogTable.time`: the time that a batch would get if
   * the leader wrote it now.
   */
  now(): number {
    const { time, shiftMs } = this.table
    return Math.max(this.#clock.wall() + this.aheadMs + shiftMs, time)
  }

  /**
   * Updates `aheadMs` from a write that this process sent at `sentAt` by its wall clock, and the
   * leader stamped with `time`.
   */
  onOwnWrite(time: number, sentAt: number): void {
    const leastMs = time - this.#clock.wall()
    this.aheadMs = Math.max(Math.min(this.aheadMs, time - sentAt), leastMs)
  }

  /**
   * True if this process's clock seems to be ahead of the leader's, or has stepped back. Only a
   * write of its own can tell for sure. Call it every `CHECK_MS`.
   *
   * @param lastPosition The position at the previous check; −1 at the first.
   */
  isTimeInDoubt(lastPosition: number): boolean {
    const offsetMs = this.#clock.wall() - this.#clock.mono()
    const hasStepped = offsetMs < this.offsetMs - CHECK_MS
    this.offsetMs = offsetMs
    const hasNewBatch = lastPosition >= 0 && this.position > lastPosition
    const isAhead = hasNewBatch && this.now() - this.table.time > 2 * CHECK_MS
    return this.table.rows.size > 0 && (hasStepped || isAhead)
  }

  onEvent({ type, path, zxid }: WatchEvent): void {
    const { session, path: root, kind } = this.log
    const isClient = this.log.source.isRemote
    if (this.failure !== undefined) return
    if (isClient && session.id !== this.#eventSession) {
      // The new session may be that of a restored ensemble. Its positions then mean other batches.
      this.#eventSession = session.id
      this.#generation = undefined
    }
    if (path === root) {
      this.checkAccess()
      return isClient ? this.refreshSoon() : void this.load()
    }
    const name = parentOf(path) === root ? parseZnodeName(nameOf(path)) : undefined
    if (name?.kind !== kind) return this.#onUploadEvent(type, path)
    if (isClient) {
      this.#events.push([type, name])
      return this.refreshSoon()
    }
    if (type === 'NodeCreated') this.checkAccess()
    if (this.#generation === session.scope.state.generation) {
      if (zxid <= this.#readZxid || this.#applyEvent(type, name)) return
      this.#debugLog.debug(
        '%s: must reload its %s after %s of %s',
        root,
        ROWS[kind],
        type,
        name.name,
      )
      this.#generation = undefined
    }
    if (type === 'NodeCreated' && name.role === 'batch') return void this.load()
    this.refreshSoon()
  }

  #onUploadEvent(type: WatchEvent['type'], path: string): void {
    const name = parentOf(path) === this.log.path ? parseUploadName(nameOf(path)) : undefined
    if (name?.kind !== this.log.kind || name.role === 'chunk') return
    if (type === 'NodeDeleted') this.uploads.delete(name.name)
    else this.uploads.set(name.name, name)
  }

  /**
   * Schedules one load in a microtask. Thousands of deletions in a row must not cause as many
   * loads.
   */
  refreshSoon(): void {
    if (this.#isRefreshDue) return
    this.#isRefreshDue = true
    const refresh = (): void => {
      this.#isRefreshDue = false
      void this.load()
    }
    this.scheduleRefresh(refresh)
  }

  protected scheduleRefresh(refresh: () => void): void {
    microtask(refresh)
  }

  /**
   * Applies a client's collected events. A client can miss whole batches; this detects the gap
   * before a later batch is applied.
   */
  #applyEvents(): void {
    const { session, source } = this.log
    const events = this.#events.filter(([, { role }]) => role !== 'lock')
    this.#events = []
    this.checkAccess()
    if (this.#generation === undefined) return
    // The lock of a compaction may have come and gone.
    this.isCompacting = true
    const isExpected = sortEvents(this.log, events, this.position).every(([type, name]) => {
      const isAhead =
        type === 'NodeCreated' && name.role === 'head' && name.position > this.position
      this.hasMissedBatches = isAhead
      return !isAhead && this.#applyEvent(type, name)
    })
    if (!isExpected) {
      this.#debugLog.debug(
        '%s: must reload its %s after a missed batch or an unexpected change',
        this.log.path,
        ROWS[this.log.kind],
      )
      this.#generation = undefined
    }
    this.isCompacting = session.local.existsSync(lockPath(this.log)) !== null
    if (this.#currentLoad === undefined && source.nextPosition !== Infinity)
      source.checkPosition(this.position)
  }

  /**
   * Applies one watch event. Returns false if the event is unexpected, so that the copy must be
   * reloaded.
   */
  #applyEvent(type: WatchEvent['type'], { name, role, position }: ParsedName): boolean {
    if (role === 'lock') {
      this.isCompacting = type !== 'NodeDeleted'
      return true
    }
    if (type === 'NodeDeleted') {
      if (role !== 'batch') return position !== this.base
      const known = this.#zxidPositions.get(name) ?? position
      this.#zxidPositions.delete(name)
      return known <= this.base
    }
    if (type !== 'NodeCreated') return false
    if (this.#currentLoad !== undefined && role !== 'part') {
      if (role === 'head' || !comesAfter(name, this.#currentLoad.batches.at(-1))) return false
      this.#currentLoad.batches.push(name)
      return true
    }
    if (role === 'batch') {
      const next = positionAfter(this.log, name, this.position)
      return next > this.position && this.applyNewBatch(name, next)
    }
    if (role === 'head') [this.base, this.logBytes] = [position, 0]
    return this.isCompacting
  }

  /** Applies a batch that was just written. Returns false if the copy must be reloaded. */
  protected applyNewBatch(name: string, position: number): boolean {
    try {
      assert(
        this.#currentLoad === undefined,
        'a new batch must not overtake a reading of earlier ones',
      )
      this.#apply(name, position)
      checkWriter(this.log, this.replies, position)
    } catch (error) {
      ignore(error, 'apply a batch of a log', UNREADABLE)
      this.failIfDefect(error)
      return false
    }
    const { time, shiftMs } = this.table
    this.aheadMs = Math.max(this.aheadMs, time - shiftMs - this.#clock.wall())
    return true
  }

  /** Applies a batch to the table, and returns the number of its commands. */
  #apply(name: string, position: number): number {
    const path = joinPath(this.log.path, name)
    const count = readLogZnode(this.log.session, path, (batch: CommandBatch, stat, bytes) => {
      const { session, seen, done = -1, timeoutMs = 0 } = batch
      this.#chunkBytes = 0
      const results = this.applyBatch(batch, stat, position)
      const until = this.table.time + REPLY_TIMEOUTS * timeoutMs
      acknowledgeReplies(this.replies, session, done)
      const reply = { position, zxid: stat.czxid, until, session, results }
      if (results.length > 0) this.replies.set(position, reply)
      this.#expected.get(seen)?.push(reply)
      if (position >= ZXID_POSITIONS) this.#zxidPositions.set(name, position)
      this.position = position
      this.logBytes += bytes + ZNODE_BYTES + this.#chunkBytes
      return results.length
    })
    this.count(this.table)
    return count
  }

  protected loadHead({ time, shiftMs }: CheckpointHead): void {
    this.table.time = time
    this.table.shiftMs = shiftMs
  }

  #loadItems(items: Part['items']): void {
    const rows: RowFields[] = []
    for (const item of items) {
      if ('results' in item) this.replies.set(item.position, item as BatchReply<Result>)
      else rows.push(item)
    }
    this.loadRows(rows)
    this.count(this.table)
  }

  *#readAll(znodes: LogZnodes): Generator<number, void> {
    const { batches, others } = znodes
    const hasStrictOrder = isBySequence(this.log, znodes)
    const { session, path, source } = this.log
    this.#events = []
    this.uploads.clear()
    for (const upload of znodes.uploads) this.uploads.set(upload.name, upload)
    this.isLoaded = !source.isRemote
    const head = others.findLast(({ role }) => role === 'head')
    const first = head?.name ?? batches[0]
    const czxid =
      first === undefined ? undefined : session.local.existsSync(joinPath(path, first))?.czxid
    const overflow = this.#overflow
    if (overflow && overflow.czxid === czxid && heapBudget.usedBytes >= 0.9 * overflow.othersBytes)
      throw overflow.error
    // Only observers need the old table, and both tables may not fit into the heap.
    const before = this.isObserved ? this.table : this.createTable()
    this.table = this.createTable()
    this.replies = new Map()
    this.#zxidPositions.clear()
    this.base = head?.position ?? -1
    this.position = this.base
    this.logBytes = 0
    this.isCompacting = others.some(({ role }) => role === 'lock')
    this.#access = this.#accessNow()
    this.#readZxid = session.scope.state.lastZxid
    this.count(this.table)
    const onLoaded = this.beginLoad(before)
    try {
      if (this.base >= 0)
        yield* readCheckpoint(this.log, this.base, {
          onHead: (found) => this.loadHead(found),
          onItems: (items) => this.#loadItems(items),
        })
      for (const name of batches) {
        const [position, logBytes] = [positionAfter(this.log, name, this.position), this.logBytes]
        const isInOrder = position <= this.base || position > this.position
        assert(
          isInOrder || !hasStrictOrder || position >= ZXID_POSITIONS,
          'batches must be applied once, in the order of their positions',
        )
        const commands = position > this.base ? this.#apply(name, position) : 1
        yield commands + (this.logBytes - logBytes) / PARSED_BYTES
      }
    } catch (error) {
      this.table = before
      this.count(undefined)
      const othersBytes = heapBudget.usedBytes
      this.#overflow =
        codeOf(error) === 'QUOTA_EXCEEDED' ? { czxid, othersBytes, error } : undefined
      throw error
    }
    this.#overflow = undefined
    this.#currentLoad = undefined
    this.#interruptions = 0
    this.isLoaded = true
    this.#loggedFailure = undefined
    this.#debugLog.debug(
      '%s: loaded (%s: %d, bytes: %d, checkpoint: %s, batches: %d)',
      path,
      ROWS[this.log.kind],
      this.table.rows.size,
      this.table.bytes,
      head?.name ?? 'none',
      batches.length,
    )
    source.checkPosition(this.position)
    onLoaded?.()
    this.hasShown = true
  }
}

/**
 * Sorts a client's collected events. New checkpoints come first, then deletions, and new batches
 * last.
 *
 * @param position The position of the last batch that was applied before these events.
 */
function sortEvents(log: ReadableLog, events: ZnodeEvent[], position: number): ZnodeEvent[] {
  const isByZxid = position >= ZXID_POSITIONS || events.some(([, { name }]) => isUnnumbered(name))
  const sorted = isByZxid
    ? sortByZxid(log, events, ([, { name }]) => name)
    : events.sort((left, right) => left[1].position - right[1].position)
  return sorted.sort((left, right) => rankOf(left) - rankOf(right))
}

/** True if the name of a new batch shows that it comes after the batch `last`. */
function comesAfter(batch: string, last: string | undefined): boolean {
  return isUnnumbered(batch) || numberOf(batch) > (last === undefined ? -1 : numberOf(last))
}

function rankOf([type, { role }]: ZnodeEvent): number {
  if (type !== 'NodeCreated') return 1
  return role === 'batch' ? 2 : 0
}
