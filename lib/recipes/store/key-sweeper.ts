/**
 * Removes expired keys from idle key sets. A key set is all keys of one store or rate limiter; it
 * is idle if the session does not have it open (shared-keys.ts). An idle set costs no watch, no
 * timer and no copy of its keys, only a small record here.
 *
 * The sweeper polls each idle set's stat, with backoff. It briefly opens and compacts the set when
 * a key has expired, or when another process has written to the set and then stopped.
 */
import type { Coordinator } from '../../app/session/coordinator.js'
import { KeyedHeap } from '../../core/base/keyed-heap.js'
import { joinPath } from '../../core/protocol/path.js'
import { StateBudget, heapBudget } from '../common/budgets.js'
import { fetchChildren, fetchStat } from '../common/reads.js'
import { sleep } from '../common/wait-for.js'
import { IDLE_BYTES_PER_MS } from '../log/compaction-policy.js'
import { parseUploadName, parseZnodeName } from '../log/log-znodes.js'
import type { LogRef } from '../log/log-znodes.js'
import { INTERRUPTED, SESSION_ENDED, ignore } from '../../app/api/ignored-errors.js'
import { withoutContext } from '../../app/api/caller-context.js'
import { storeLog as log } from '../log/debug-log.js'

const TICK_MS = 2000
const SETS_AT_ONCE = 32
/**
 * The interval at which a set is polled for writes of other processes. It doubles after each poll
 * that finds none.
 */
const POLL_MS_MIN = 15_000
export const PAUSE_MS_MAX = 600_000
/**
 * The parent znode of the sets is listed again after this time, plus some time for each of its
 * children.
 */
const LIST_MS = 30_000
const LIST_MS_PER_NAME = 30
/**
 * A set is opened only if this many times its stored size is free in V8's heap. A set of short keys
 * takes about half of that once loaded.
 */
const HEAP_FACTOR = 10

/** What a process remembers about an idle set. */
export interface IdleSet<Saved> extends LogRef {
  /** The path's `pzxid` at the last poll. It changes with each write to the set. */
  pzxid?: number | undefined
  /**
   * When to open the set, by the monotonic clock.
   *
   * - A time: a set that closes passes the time of its next work, such as a key's expiry
   *   (shared-keys.ts).
   * - `undefined`: its current keys are unknown, as after another process's write. The next poll
   *   that finds no new write sets a time.
   * - `Infinity`: there is nothing to do until the next write.
   */
  openAt?: number | undefined
  /**
   * The set's size, which stays charged to the budget that all sets share in the replicated state
   * (common/budgets.ts).
   */
  readonly bytes: number
  /**
   * State that the set saves when it closes, and gets back when it is opened. It is opaque to the
   * sweeper.
   */
  readonly memo?: Saved | undefined
}

interface Entry<Saved> extends IdleSet<Saved> {
  pollMs: number
}

/** The sets that the session has open. */
interface OpenSets {
  has(keySet: LogRef): boolean
  /**
   * Opens the set, which removes it from the sweeper, and compacts it. The set adds itself again
   * when it closes.
   */
  sweep(keySet: LogRef): Promise<void>
}

export class KeySweeper<Saved> {
  readonly #session: Coordinator
  readonly #sets: OpenSets
  readonly #entries = new Map<string, Entry<Saved>>()
  /** A priority queue of the ids in `#entries`, by the time of their next poll. */
  readonly #due = new KeyedHeap<string>()
  /** The memory that is reserved for the sets which the sweeper has opened. */
  #openBytes = 0
  #isRunning = false

  constructor(session: Coordinator, sets: OpenSets) {
    this.#session = session
    this.#sets = sets
  }

  add({ session, path, kind, pzxid, openAt, bytes, memo }: IdleSet<Saved>): void {
    const entry = { session, path, kind, pzxid, openAt, bytes, memo, pollMs: POLL_MS_MIN }
    this.#entries.set(entryIdOf(entry), entry)
    StateBudget.of(session).count(path, 0, bytes)
    this.#schedule(entry)
    if (!this.#isRunning) void withoutContext(() => this.#run())
  }

  /** Stops tracking a set, and returns the state that it has saved. */
  remove(keySet: LogRef): Saved | undefined {
    const key = entryIdOf(keySet)
    const entry = this.#entries.get(key)
    if (entry === undefined) return undefined
    this.#entries.delete(key)
    this.#due.delete(key)
    StateBudget.of(keySet.session).count(keySet.path, entry.bytes, 0)
    return entry.memo
  }

  /**
   * Until the session ends, also sweeps the sets at the children of `path`, even if the session has
   * never used them. Never rejects.
   */
  async sweepChildren({ session, path: parent, kind }: LogRef): Promise<void> {
    for (let pauseMs = TICK_MS; await this.#pause(pauseMs);) {
      const names = await fetchChildren(session, parent).catch((error: unknown) => {
        ignore(error, 'list the stores', 'NO_AUTH', INTERRUPTED)
        return []
      })
      for (const [index, name] of names.entries()) {
        const idleSet = { session, path: joinPath(parent, name), kind, bytes: 0 }
        if (!this.#entries.has(entryIdOf(idleSet)) && !this.#sets.has(idleSet)) this.add(idleSet)
        if (index % 1000 === 999) await this.#yieldToEventLoop()
      }
      pauseMs = LIST_MS + LIST_MS_PER_NAME * names.length
    }
  }

  /** Never rejects. */
  async #run(): Promise<void> {
    this.#isRunning = true
    while (this.#entries.size > 0 && (await this.#pause(TICK_MS))) {
      for (let due = this.#takeDue(); due.length > 0; due = this.#takeDue()) {
        await Promise.all(due.map((entry) => this.#poll(entry)))
        await this.#yieldToEventLoop()
      }
    }
    this.#isRunning = false
  }

  #takeDue(): Entry<Saved>[] {
    const { alive, draining, clock } = this.#session
    const due: Entry<Saved>[] = []
    if (!alive || draining) return due
    while (due.length < SETS_AT_ONCE) {
      const key = this.#due.popBelow(clock.mono())
      if (key === undefined) break
      due.push(this.#entries.get(key)!)
    }
    return due
  }

  /** Polls one set, and opens it if that is due. Never rejects. */
  async #poll(entry: Entry<Saved>): Promise<void> {
    // The application may open the set during each wait.
    const isStillTracked = (): boolean => this.#entries.get(entryIdOf(entry)) === entry
    const { session, path } = entry
    entry.pollMs = Math.min(2 * entry.pollMs, PAUSE_MS_MAX)
    try {
      const stat = await fetchStat(session, path)
      if (stat === null || stat.numChildren === 0) {
        if (isStillTracked()) this.remove(entry)
      } else if (stat.pzxid !== entry.pzxid) {
        Object.assign(entry, { pzxid: stat.pzxid, openAt: undefined, pollMs: POLL_MS_MIN })
      } else if ((entry.openAt ?? 0) <= session.clock.mono())
        await this.#openOrPostpone(entry, isStillTracked)
    } catch (error) {
      ignore(error, 'poll an idle store', 'NO_AUTH', INTERRUPTED)
      entry.openAt = undefined
    }
    if (isStillTracked()) this.#schedule(entry)
  }

  /**
   * Opens and compacts the set, or sets `openAt` instead: if the set is empty, has no time yet, or
   * does not fit into the heap.
   */
  async #openOrPostpone(entry: Entry<Saved>, isStillTracked: () => boolean): Promise<void> {
    const { session } = entry
    const bytes = await storedBytesOf(entry)
    const heapBytes = HEAP_FACTOR * bytes
    const now = session.clock.mono()
    if (bytes === 0) entry.openAt = Infinity
    else if (entry.openAt === undefined) entry.openAt = now + bytes / IDLE_BYTES_PER_MS
    else if (heapBudget.usedBytes + this.#openBytes + heapBytes > heapBudget.bytesFor(session)) {
      log.debug(
        '%s: compaction postponed by %d ms: the heap has no room to load %d stored bytes',
        entry.path,
        entry.pollMs,
        bytes,
      )
      entry.openAt = now + entry.pollMs
    } else if (isStillTracked()) {
      this.#openBytes += heapBytes
      await this.#sets.sweep(entry).finally(() => (this.#openBytes -= heapBytes))
    }
  }

  #schedule(entry: Entry<Saved>): void {
    const pollAt = this.#session.clock.mono() + entry.pollMs
    this.#due.set(entryIdOf(entry), Math.min(pollAt, entry.openAt ?? Infinity))
  }

  /** Resolves with false if the session has ended. */
  #pause(ms: number): Promise<boolean> {
    return sleep(this.#session, ms).then(
      () => true,
      (error: unknown) => {
        ignore(error, 'wait for the next poll of idle stores', SESSION_ENDED)
        return false
      },
    )
  }

  #yieldToEventLoop(): Promise<void> {
    return new Promise((resolve) => this.#session.clock.afterTurn(resolve))
  }
}

function entryIdOf({ session, path, kind }: LogRef): string {
  return kind + session.scope.toTreePath(path)
}

/**
 * Returns the total size of the set's znodes; 0 if it has none, as when the path belongs to another
 * recipe.
 */
async function storedBytesOf({ session, path, kind }: LogRef): Promise<number> {
  const names = await fetchChildren(session, path)
  const own = names.filter((name) => (parseZnodeName(name) ?? parseUploadName(name))?.kind === kind)
  const stats = await Promise.all(own.map((name) => fetchStat(session, joinPath(path, name))))
  return stats.reduce((sum, stat) => sum + (stat?.dataLength ?? 0), 0)
}
