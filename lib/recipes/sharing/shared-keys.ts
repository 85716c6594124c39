/**
 * The keys of one path, for all stores or rate limiters of a session. They are a state machine on top of the tree:
 * key-writes.ts appends batches of commands, key-copy.ts applies all batches to a key-table.ts, and key-compaction.ts
 * replaces them by a checkpoint. This file decides when, and ends the watch when no key and no znode is left.
 * A client also ends it when it has no reader, and need not remove expired keys.
 */
import { explain } from '../../core/base/explanation.js'
import { codeOf } from '../../core/base/kind.js'
import { badArguments, describe } from '../../app/api/arguments.js'
import type { TimerHandle } from '../../app/session/port.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { warn } from '../../app/api/warning.js'
import { isExpected } from '../common/endings.js'
import { compact, deleteOverflow, dropAnswers, endHold } from './key-compaction.js'
import { KeyCopy } from './key-copy.js'
import { KeyFolder } from './key-folder.js'
import { KEY_UNITS_MAX } from '../../core/base/limits.js'
import { KeyWrites } from './key-writes.js'
import { listKeysZnodes, lockPath, storedIdOf } from './key-znodes.js'
import type { KeysKind, KeysPlace } from './key-znodes.js'
import { observe } from '../common/persistent-watch.js'
import type { WatchCallbacks } from '../common/persistent-watch.js'
import { PerPath } from '../common/per-path.js'
import { sleep } from '../common/wait-for.js'

const CHECK_MS = 1000
/** A write looks this often whether another process has compacted imported znodes. */
const IMPORT_MS = 50
/** Batches are compacted when they are larger than this and than a checkpoint. */
const LOG_BYTES_MIN = 1024 * 1024
/** They are also compacted after this time, and later if checkpoints would write more than `IDLE_BYTES_PER_MS`. */
const LOG_MS_MIN = 5000
const IDLE_BYTES_PER_MS = 20
/** A client keeps its copy this long after its last call, because the next call would have to read it again. */
const UNUSED_MS = 30_000

const open = new PerPath<SharedKeys>()

export function checkKey(key: unknown): asserts key is string {
  if (typeof key !== 'string') throw badArguments(`a key must be a string, not ${describe(key)}`)
  if (key.length <= KEY_UNITS_MAX) return
  throw badArguments(
    `the key ${describe(key)}… has ${key.length} characters; the limit is ${KEY_UNITS_MAX}`,
  )
}

/**
 * Counts the objects that may read the keys synchronously. A client keeps its copy for them. Programs need not close such
 * an object. So `SharedKeys` holds the count weakly: it disappears when all readers have been garbage-collected.
 */
export interface ReaderCount {
  readers: number
}

export class SharedKeys {
  readonly copy: KeyCopy
  readonly writes: KeyWrites
  /** If false, the object no longer follows the tree. `of` then makes a new one. */
  isOpen = true
  readonly #place: KeysPlace
  readonly #stops: (() => void)[] = []
  #readerCount: WeakRef<ReaderCount> | undefined
  #timer: TimerHandle
  #compaction: Promise<void> | undefined
  /** The time before which a failed compaction is not repeated, by the monotonic clock. */
  #retryAt = 0
  #isWarned = false
  /** The wall clock minus the monotonic clock, at the last check. */
  #offsetMs: number
  /** The positions of the last batch and checkpoint at the last check, and since when that checkpoint is known. */
  #seen: { readonly position: number; readonly base: number; readonly baseAt: number }
  /** The first check after the last call, and the position of the last batch then. */
  #used: { readonly at: number; readonly position: number } | undefined

  private constructor(place: KeysPlace) {
    const { session, path, kind, folder } = place
    this.#place = place
    this.copy = new KeyCopy(place)
    this.writes = new KeyWrites(place, this.copy, () => this.#beforeWrite())
    this.#seen = { position: -1, base: -1, baseAt: session.clock.mono() }
    this.#offsetMs = session.clock.wall() - session.clock.mono()
    // Each call reports the end of the session.
    if (session.endReason !== undefined) {
      folder?.release()
      return
    }
    const callbacks: WatchCallbacks = {
      onEvent: (event) => this.copy.onEvent(event),
      onState: () => folder && this.copy.refreshSoon(),
      onEnd: () => this.#close(),
    }
    const stop = observe(session, path, 'atomicSubtree', callbacks)
    this.#stops.push(stop, open.set(session, path, this, kind))
    this.#timer = session.clock.setTimer(CHECK_MS, this.#onTimer)
  }

  static of(session: Coordinator, path: string, kind: KeysKind): SharedKeys {
    const known = open.get(session, path, kind)
    if (known !== undefined) return known
    const place = { session, path, kind }
    if (session.hasWholeTree) return new SharedKeys(place)
    return new SharedKeys({ ...place, folder: new KeyFolder(session, path, lockPath(place)) })
  }

  /** A reader keeps the result, and lowers its number when it is closed. A replica counts no readers. */
  addReader(): ReaderCount | undefined {
    if (this.#place.folder === undefined) return undefined
    const count = this.#readerCount?.deref() ?? { readers: 0 }
    if (count.readers === 0) this.#readerCount = new WeakRef(count)
    count.readers += 1
    return count
  }

  /** Deletes all keys, because a process that cannot read them cannot find the oldest. Never rejects. */
  async #evictAll(): Promise<void> {
    if (this.#compaction !== undefined) return
    const { path } = this.#place
    const begin = (): true => {
      if (!this.#isWarned)
        warn(`the keys of ${path} do not fit into this process's heap, and are all evicted`)
      return (this.#isWarned = true)
    }
    this.#compaction = deleteOverflow(this.#place, this.copy, begin).catch(() => undefined)
    await this.#compaction
    this.#compaction = undefined
  }

  get #isWanted(): boolean {
    const readers = this.#readerCount?.deref()?.readers ?? 0
    return this.writes.isBusy || this.copy.listeners.size > 0 || readers > 0
  }

  readonly #onTimer = (): void => {
    const { session } = this.#place
    this.#timer = session.clock.setTimer(CHECK_MS, this.#onTimer)
    // Otherwise the reads and events of a distant client could stand still.
    if (this.#isWanted) this.#place.folder?.seekMoment()
    try {
      this.copy.checkAccess()
      if (this.copy.load() !== undefined) return
      this.copy.read()
      if (session.alive && !session.draining) this.#check()
    } catch {
      if (this.copy.room.evicts && this.copy.isOverflowing) void this.#evictAll()
      // The calls of the application report why the znodes cannot be read.
      if (!this.#isWanted && this.#compaction === undefined) this.#close()
    }
  }

  #check(): void {
    const { copy, writes } = this
    const { table, answers, position, base } = copy
    const { session } = this.#place
    const now = session.clock.mono()
    if (this.#isTimeInDoubt()) writes.flush()
    const isQuiet = position === this.#seen.position && !writes.isBusy
    this.#seen = { position, base, baseAt: base === this.#seen.base ? this.#seen.baseAt : now }
    dropAnswers(this.#place, copy)
    if (this.#place.folder !== undefined && this.#checkCopy(now, isQuiet)) return
    // An empty table has a checkpoint until every writer has said that it has got its results.
    if (table.rows.size === 0 && answers.size > 1 && writes.done !== undefined)
      return writes.flush()
    if (this.#compaction !== undefined || copy.isCompacting || now < this.#retryAt) return
    // A long log takes long to list.
    const znodes = copy.logBytes > 0 ? undefined : listKeysZnodes(this.#place)
    if (znodes?.batches.length === 0 && znodes.others.length === 0) {
      if (isQuiet && !this.#isWanted) this.#close()
      return
    }
    const expired = table.expiredAt(copy.now()).length
    const isEmpty = expired === table.rows.size && isQuiet
    const hasLog =
      znodes?.batches.length !== 0 || znodes.others.some((one) => one.position !== base)
    const isOld = now - this.#seen.baseAt >= Math.max(LOG_MS_MIN, table.bytes / IDLE_BYTES_PER_MS)
    const isDue = isEmpty
      ? hasLog || expired > 0 || answers.size === 0 || writes.done !== undefined
      : hasLog && isOld
    if (isDue && copy.room.mayCompact) void this.#compact()
    else if (expired > 0 && isQuiet) writes.flush()
  }

  /** The checks of a client. Returns true if it has taken a step. */
  #checkCopy(now: number, isQuiet: boolean): boolean {
    const { copy, writes } = this
    const own = storedIdOf(this.#place.session)
    const others = [...copy.answers.values()].filter(({ session }) => session !== own)
    const used = (this.#used ??= { at: now, position: copy.position })
    const isUnused = now - used.at >= UNUSED_MS && !this.#isWanted && this.#compaction === undefined
    // The last writer stays until the keys have expired, so that it can remove their znodes.
    const mayLeave =
      isUnused && (others.some(({ position }) => position > used.position) || this.#hasLasting())
    // Only a batch moves the table's time past the end of the others' results.
    const isOverdue = others.some(({ until = 0 }) => until < copy.now())
    const isStuck = isQuiet && isOverdue && copy.table.rows.size === 0
    if (mayLeave && writes.done === undefined) this.#close()
    else if (mayLeave || isStuck) writes.flush()
    return mayLeave || isStuck
  }

  #hasLasting(): boolean {
    for (const { expiresAt } of this.copy.table.rows.values())
      if (expiresAt === Infinity) return true
    return false
  }

  /** Only a write of its own tells a process that its clock is ahead of the leader's, or that the clocks went back. */
  #isTimeInDoubt(): boolean {
    const { copy } = this
    const { clock } = this.#place.session
    const offsetMs = clock.wall() - clock.mono()
    const hasStepped = offsetMs < this.#offsetMs - CHECK_MS
    this.#offsetMs = offsetMs
    const hasNewBatch = this.#seen.position >= 0 && copy.position > this.#seen.position
    const isAhead = hasNewBatch && copy.now() - copy.table.time > 2 * CHECK_MS
    return copy.table.rows.size > 0 && (hasStepped || isAhead)
  }

  #beforeWrite(): Promise<void> | undefined {
    this.#used = undefined
    const loading = this.copy.load()
    if (loading !== undefined) return loading.then(() => this.#beforeWrite())
    if (this.copy.isMisplaced) return this.#adoptImport()
    const { logBytes, table, isCompacting } = this.copy
    const bytesMax = Math.max(LOG_BYTES_MIN, table.bytes)
    if (logBytes < bytesMax || this.#place.folder?.isOutrun === true) return undefined
    if (isCompacting && this.#compaction === undefined && logBytes > 2 * bytesMax)
      return endHold(this.#place, this.copy)
    const isFree = !isCompacting && this.#place.session.clock.mono() >= this.#retryAt
    const compaction = this.#compaction ?? (isFree ? this.#compact() : undefined)
    // Otherwise processes that end right after their write would never finish a compaction.
    return logBytes > 2 * bytesMax ? compaction : undefined
  }

  async #adoptImport(): Promise<void> {
    const { session } = this.#place
    while (this.copy.isMisplaced && session.clock.mono() >= this.#retryAt) {
      if (!this.copy.isCompacting) await (this.#compaction ?? this.#compact())
      if (this.copy.isMisplaced) await sleep(session, IMPORT_MS).catch(() => undefined)
    }
  }

  /** Never rejects. */
  async #compact(): Promise<void> {
    const { session, path } = this.#place
    const endJob = session.jobs.begin({ name: `the compaction of ${path}` })
    const endCompaction = this.copy.room.beginCompaction()
    this.#compaction = compact(this.#place, this.copy, this.writes.done).catch((error: unknown) => {
      const isRace = ['NODE_EXISTS', 'NO_NODE', 'CONNECTION_LOSS'].includes(codeOf(error) ?? '')
      if (isRace || isExpected(session, undefined, error)) return
      this.#retryAt = session.clock.mono() + LOG_MS_MIN
      // A session may be allowed to read only.
      if (this.#isWarned || ['NO_AUTH', 'OUTCOME_UNKNOWN'].includes(codeOf(error) ?? '')) return
      this.#isWarned = true
      warn(`the znodes of ${path} cannot be compacted: ${explain(error)}`)
    })
    await this.#compaction
    this.#compaction = undefined
    endCompaction()
    endJob()
  }

  #close(): void {
    this.isOpen = false
    this.copy.room.close()
    this.#place.folder?.release()
    this.#place.session.clock.clearTimer(this.#timer)
    for (const stop of this.#stops.splice(0)) stop()
  }
}
