/**
 * An open queue: the copy and the writes of one queue, shared by all objects of a session for that
 * path. It compacts the log in the background, and closes when it has not been used for a while.
 */
import { codeOf } from '../../../core/base/kind.js'
import { joinPath } from '../../../core/protocol/path.js'
import { throwIfAborted } from '../../../app/api/abort.js'
import { withoutContext } from '../../../app/api/caller-context.js'
import { INTERRUPTED, ignore } from '../../../app/api/ignored-errors.js'
import { microtask } from '../../../app/api/microtask.js'
import { refusalError } from '../../../app/api/refusal.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { TimerHandle } from '../../../app/session/lifecycle/port.js'
import { Urgency } from '../../../app/session/state/mirror.js'
import { quiet } from '../../common/call-lifecycle.js'
import { perPath } from '../../common/per-path.js'
import { persistentWatch } from '../../common/persistent-watch.js'
import { abortable } from '../../common/requests.js'
import { BatchedCall, withTimeout } from '../../common/timeouts.js'
import type { CallLimits } from '../../common/timeouts.js'
import { ClientSource } from '../../log/client-source.js'
import { IDLE_BYTES_PER_MS, isDueInBackground } from '../../log/compaction-policy.js'
import { Compactor } from '../../log/compactor.js'
import { Read } from '../../log/log-calls.js'
import { CHECK_MS, UNREADABLE } from '../../log/log-copy.js'
import { storedIdOf } from '../../log/log-znodes.js'
import type { ReadableLog } from '../../log/log-znodes.js'
import { ReplicaSource } from '../../log/replica-source.js'
import { dropReplies } from '../../log/replies.js'
import { ConversionGate } from '../migration/conversion-gate.js'
import type { JobTable } from '../table/job-table.js'
import type { Job, Taken } from '../table/job.js'
import { JobCopy } from './job-copy.js'
import { JobWrites } from './job-writes.js'
import { failureNote } from './notes.js'
import { packSegments } from './packing.js'
import { QueueSpace } from './queue-space.js'
import { Segments } from './segments.js'

/** A session keeps its copy this long after its last use, and a large one longer. */
const UNUSED_MS = 30_000

/** A queue whose workers have nothing to do runs only one of this many periodic checks. */
const IDLE_TICKS = 5

/** Begins the names of the owners' ephemerals in the log (../working/owners.ts). */
export const OWNER_PREFIX = 'owner-'

/** Keeps the queue open. */
export interface QueueListener {
  /** Called in a microtask after batches were applied, after a load, and periodically. */
  onUpdate(): void
  /** Called while a batch is applied, so it must not read the table. */
  readonly onChange?: ((job: Job) => void) | undefined
  /** Like `onChange`, for the success or the failure of an attempt. */
  onOutcome?(job: Job, isSuccess: boolean): void
  /** True while the listener waits for what other processes write. */
  readonly isWaiting: boolean
}

/** The stored bytes of a job. The caller must not change them. */
export interface Contents {
  readonly value: Buffer
  readonly note: Buffer | undefined
}

const EMPTY = Buffer.alloc(0)

export class OpenQueue {
  readonly session: Coordinator
  readonly path: string
  readonly log: ReadableLog
  readonly copy: JobCopy
  readonly writes: JobWrites
  readonly segments: Segments
  /** A caller that comes back after longer intervals raises this. */
  unusedMs: number = UNUSED_MS
  /** Grows when the ephemeral of an owner is deleted. */
  ownersGone = 0
  /** The number of the program's calls that have written. */
  calls = 0
  /** The last of them that adds a job. */
  lastPut: { readonly isOpen: boolean } | undefined
  readonly #compactor: Compactor
  readonly #gate: ConversionGate
  readonly #space: QueueSpace
  readonly #listeners = new Set<QueueListener>()
  readonly #urgency = new Urgency()
  readonly #stops: (() => void)[] = []
  #timer: TimerHandle
  #isUpdateDue = false
  #isTidying = false
  #idleTicks = 0
  #usedAt: number | undefined
  #lastCheck = { position: -1, base: -1, baseAt: 0 }

  private constructor(session: Coordinator, path: string) {
    const ref = { session, path: joinPath(path, 'log'), kind: 'queue' } as const
    const source = session.hasWholeTree ? new ReplicaSource(ref) : new ClientSource(ref)
    this.session = session
    this.path = path
    this.log = { ...ref, source }
    this.copy = new JobCopy(this.log)
    this.segments = new Segments(ref)
    this.#compactor = new Compactor(this.log, this.copy, {
      acked: () => this.writes.acked,
      logBytesMax: () => this.#space.logBytesMax,
      begin: () => () => void this.#tidy(),
    })
    this.#space = new QueueSpace(session, {
      copy: this.copy,
      compactor: this.#compactor,
      segments: this.segments,
      trim: (command) => this.writes.sendAhead(command),
    })
    this.writes = new JobWrites(this.log, this.copy, this.#space, {
      beforeWrite: () => this.#compactor.beforeWrite(),
      afterWrite: () => undefined,
    })
    this.#gate = new ConversionGate(this, this.#updateSoon)
    // Each call will report the end of the session.
    if (session.endReason !== undefined) source.release()
    else this.#open()
  }

  static of(session: Coordinator, path: string): OpenQueue {
    const open =
      perPath(session, OpenQueue, 'namespace').get(path) ??
      withoutContext(() => new OpenQueue(session, path))
    open.#usedAt = undefined
    return open
  }

  /**
   * The table as of the local state; `undefined` while it is being loaded or converted. Listeners
   * get an update after that load.
   *
   * @throws If the log cannot be read.
   */
  get table(): JobTable | undefined {
    const { copy } = this
    if (this.#gate.isShut) return undefined
    if (copy.isCurrent) return copy.table
    const loading = copy.load()
    if (loading !== undefined) return void loading.then(this.#updateSoon)
    try {
      return copy.read()
    } catch (error) {
      if (codeOf(error) !== 'CONNECTION_LOSS') throw error
      return undefined
    }
  }

  /**
   * Calls `read` after the session's earlier calls, once the table has everything that was
   * committed before this one.
   */
  read<T>(read: (table: JobTable) => T, limits: CallLimits = {}, isRepeat = false): Promise<T> {
    const { copy, writes } = this
    const extended = this.#gate.extend(limits)
    const answer = new BatchedCall<unknown>(this, extended, writes.onDrop, copy.loadLocally())
    // Jobs in the old format may have been committed before this call too.
    const settle = (): unknown =>
      !isRepeat && this.#gate.check() ? this.read(read, limits, true) : read(copy.read())
    if (limits.signal?.aborted === true) answer.rejectQuietly(limits.signal.reason)
    else writes.enqueue(new Read(settle, answer))
    return answer.promise as Promise<T>
  }

  /** Like `read`, and the limits also apply to the promise that `read` returns. */
  fetch<T>(read: (table: JobTable) => T | Promise<T>, limits: CallLimits | undefined): Promise<T> {
    const readInTime = (signal: AbortSignal | undefined): Promise<T> => {
      const reading = this.read((table) => (throwIfAborted(signal), read(table)), { signal })
      return quiet(this.session, signal, abortable(reading as Promise<T>, signal))
    }
    return withTimeout(this, this.#gate.extend(limits), readInTime)
  }

  /**
   * Resolves with the contents of each job as they were at the call or, if they have been moved
   * meanwhile, as they are then. A job that is gone gets `undefined`.
   *
   * @throws ZooKeeperError `BAD_DATA` if a segment was deleted by hand. With notes, the job's note
   *   says that instead, so that an operator can list and remove it.
   */
  async fetchContents(
    jobs: readonly Taken[],
    withNotes: boolean,
  ): Promise<(Contents | undefined)[]> {
    const values = jobs.map(({ value }) => value)
    const versions = jobs.map(({ version }) => version)
    const notes = withNotes ? jobs.map(({ note }) => note) : []
    const found = await this.segments.read([...values, ...notes])
    const lacking: number[] = []
    const contents = jobs.map((_, at): Contents | undefined => {
      const [value, note] = [found[at], found[jobs.length + at]]
      if (!value === !values[at] && !note === !notes[at]) return { value: value ?? EMPTY, note }
      return void lacking.push(at)
    })
    if (lacking.length === 0) return contents
    const current = await this.read((table) => jobs.map(({ number }) => table.jobs.get(number)))
    const refetch = async (at: number): Promise<void> => {
      const job = current[at]
      if (job === undefined || job.version !== versions[at]) return
      if (job.value === values[at] && (!withNotes || job.note === notes[at])) {
        const message = `a job of ${this.path} has lost its value: one of the queue's znodes was deleted or changed`
        if (!withNotes) throw refusalError({ code: 'BAD_DATA', message })
        contents[at] = { value: found[at] ?? EMPTY, note: Buffer.from(failureNote(message)) }
      } else [contents[at]] = await this.fetchContents([job], withNotes)
    }
    await Promise.all(lacking.map(refetch))
    return contents
  }

  /** For the message of a timeout. */
  readonly awaited = (): string | undefined =>
    this.copy.isLoading
      ? 'this process to load the queue (a long one needs a longer timeout)'
      : undefined

  /** @returns The function that removes the listener. */
  listen(listener: QueueListener): () => void {
    this.#listeners.add(listener)
    this.#usedAt = undefined
    return () => {
      this.#listeners.delete(listener)
      this.updateUrgency()
    }
  }

  /** Call this when a listener's `isWaiting` has changed. */
  updateUrgency(): void {
    let isUrgent = false
    for (const { isWaiting } of this.#listeners) isUrgent ||= isWaiting
    this.#urgency.isUrgent = isUrgent
  }

  #open(): void {
    const { session, copy, log } = this
    copy.onChange = (job) => {
      for (const listener of this.#listeners) listener.onChange?.(job)
    }
    copy.onOutcome = (job, isSuccess) => {
      for (const listener of this.#listeners) listener.onOutcome?.(job, isSuccess)
    }
    copy.onUnused = (segment) => {
      if (this.segments.onUnused(segment)) microtask(() => void this.segments.deleteUnused())
    }
    const ownerPrefix = joinPath(log.path, OWNER_PREFIX)
    const stop = persistentWatch(session, log.path, 'atomicSubtree', {
      onEvent: (event) => {
        copy.onEvent(event)
        if (event.type === 'NodeDeleted' && event.path.startsWith(ownerPrefix)) this.ownersGone += 1
        this.#updateSoon()
      },
      onState: () => {
        if (log.source.isRemote) copy.refreshSoon()
        this.#updateSoon()
      },
      onEnd: () => this.#close(),
      urgency: this.#urgency,
    })
    this.#stops.push(stop, perPath(session, OpenQueue, 'namespace').set(this.path, this))
    this.#gate.check()
    this.#stops.push(this.#space.open())
    this.#lastCheck.baseAt = session.clock.mono()
    this.#timer = session.clock.setTimer(CHECK_MS, this.#onTimer)
  }

  readonly #updateSoon = (): void => {
    if (this.#isUpdateDue || this.#listeners.size === 0) return
    this.#isUpdateDue = true
    microtask(() => {
      this.#isUpdateDue = false
      for (const listener of this.#listeners) listener.onUpdate()
    })
  }

  get #isUsed(): boolean {
    const isBusy = this.writes.isBusy || this.#compactor.running !== undefined || this.#isTidying
    if (this.#gate.isConverting) return true
    return isBusy || this.#listeners.size > 0 || this.copy.failure !== undefined
  }

  /** True if the log is compacted and unchanged, and its listeners wait for a job. */
  get #isIdle(): boolean {
    const { table, position, logBytes, isCurrent } = this.copy
    if (!isCurrent || position !== this.#lastCheck.position || logBytes > 0) return false
    const isDone = table.rows.size === table.completed.size + table.dead.size
    return isDone && this.#listeners.size > 0 && this.writes.gate === undefined
  }

  readonly #onTimer = (): void => {
    const { session, copy } = this
    this.#timer = session.clock.setTimer(CHECK_MS, this.#onTimer)
    // Its promise keeps the caller's async context in memory.
    if (this.lastPut?.isOpen === false) this.lastPut = undefined
    if (this.#isUsed) this.log.source.seekExact()
    if (this.segments.hasUnused) void this.segments.deleteUnused()
    if (copy.table.completed.size > 0 && !session.draining) void this.#space.evict()
    this.#idleTicks = this.#isIdle ? this.#idleTicks + 1 : 0
    if (this.#idleTicks > 0) this.segments.clearCache()
    if (this.#idleTicks % IDLE_TICKS !== 0) return
    copy.checkAccess()
    this.#gate.check()
    this.#updateSoon()
    try {
      if (copy.load() === undefined && session.alive && !session.draining) this.#check(copy.read())
    } catch (error) {
      ignore(error, 'check a queue', UNREADABLE)
      if (!this.#isUsed) this.#close()
    }
  }

  #check(table: JobTable): void {
    const { copy, writes } = this
    const { position, base } = copy
    const now = this.session.clock.mono()
    // Only a batch ends a timed pause or removes an awaited result, which would keep a checkpoint.
    const isOver = Math.min(table.pausedUntil || Infinity, table.awaitedUntil) <= copy.now()
    if (copy.isTimeInDoubt(this.#lastCheck.position) || isOver) writes.publishLeaderTime()
    const isQuiet = position === this.#lastCheck.position && !writes.isBusy
    const baseAt = base === this.#lastCheck.base ? this.#lastCheck.baseAt : now
    this.#lastCheck = { position, base, baseAt }
    dropReplies(this.log, copy.replies, table.time)
    if (this.segments.hasOrphans) void this.#tidy()
    // An empty batch acknowledges this writer's results, which would keep a checkpoint.
    if (isQuiet && table.rows.size === 0) {
      // That includes the results of a batch whose calls have timed out.
      const id = storedIdOf(this.session)
      for (const reply of copy.replies.values()) if (reply.session === id) writes.last = reply
      const holdsOthersUp = copy.replies.size > 1 && writes.acked !== undefined
      if (holdsOthersUp || this.#compactor.hasOverdueReply()) return writes.flush()
    }
    const isNeeded = this.#listeners.size > 0 || (table.awaited.size > 0 && !isOver)
    this.#usedAt = isNeeded ? now : (this.#usedAt ?? now)
    const isUnused = now - this.#usedAt >= this.unusedMs + table.bytes / IDLE_BYTES_PER_MS
    if (isUnused && !this.#isUsed)
      return writes.acked === undefined ? this.#close() : writes.flush()
    if (this.#compactor.isBusy || now < this.#compactor.retryAt) return
    if (isDueInBackground(this.#compactor.contents(0), isQuiet, now - baseAt))
      void this.#compactor.compact('in the background')
  }

  /** Runs after each compaction of this session, because it costs about as much. Never rejects. */
  async #tidy(): Promise<void> {
    if (this.#isTidying || this.session.clock.mono() < this.#compactor.retryAt) return
    this.#isTidying = true
    try {
      await this.segments.deleteOrphans(() => this.read((table) => table.segments))
      // A client that only puts must not download the values.
      const table = this.session.hasWholeTree || this.#listeners.size > 0 ? this.table : undefined
      if (table !== undefined) await packSegments(this.log, table, this.segments, this.writes)
    } catch (error) {
      ignore(error, 'free the space of finished jobs', UNREADABLE, INTERRUPTED)
    }
    this.#isTidying = false
  }

  #close(): void {
    this.copy.close()
    this.log.source.release()
    this.session.clock.clearTimer(this.#timer)
    for (const stop of this.#stops.splice(0)) stop()
    this.#updateSoon()
  }
}
