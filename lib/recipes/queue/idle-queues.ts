/**
 * Opens queues that no process uses. An open queue frees its space, and closes by itself.
 *
 * - While the state is filling up, completed jobs must make way (stored/queue-space.ts). This is
 *   urgent, because a refused write may wait for it.
 * - A process that exits right after a queue's last job leaves the log and the values behind, and a
 *   queue for one user may never be used again. A slow pass finds these *leftovers*.
 */
import { joinPath, parentOf } from '../../core/protocol/path.js'
import { withoutContext } from '../../app/api/caller-context.js'
import { INTERRUPTED, SESSION_ENDED, ignore, ignoring } from '../../app/api/ignored-errors.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { heapBudget, stateBytesOf } from '../common/budgets.js'
import { perPath } from '../common/per-path.js'
import { fetchChildren, fetchStat, fetchZnode } from '../common/reads.js'
import { sleep } from '../common/wait-for.js'
import { CHECK_MS, UNREADABLE } from '../log/log-copy.js'
import { asLogData, parseLogData, parseUploadName, parseZnodeName } from '../log/log-znodes.js'
import type { CheckpointHead } from '../log/log-znodes.js'
import { OpenQueue } from './stored/open-queue.js'
import { QueueSpaces } from './stored/queue-space.js'
import { resultBytesMaxOf } from './stored/result-eviction.js'

/** Below this share of its limit, the state needs no space. */
const STATE_SHARE = 0.5
/** The pause between two rounds grows by this much for each queue. */
const PAUSE_MS_PER_QUEUE = { replica: 2, client: 100 }
/** A table takes at most about this many times the bytes of its log. */
const LOG_HEAP_FACTOR = 10
/** The pause before each pass for leftovers, and after each queue. */
const PASS_MS = 30_000
const QUEUE_MS = 30
/** A larger log has jobs, because its writer has compacted it while they ended. */
const LOG_BYTES_MAX = 8 * 1024 * 1024
const LOG_ZNODES_MAX = 5000

/** The `pzxid` of a log, and the number of passes that have found it. */
type Sighting = readonly [pzxid: number, passes: number]

interface Known {
  /** That of the queue's log, which changes with each write. */
  readonly pzxid: number
  /** `undefined` if the table has not been read since that write. */
  completedBytes?: number
}

class IdleQueues {
  readonly #session: Coordinator
  readonly #parent: string
  #known = new Map<string, Known>()
  #round: Promise<void> | undefined
  #pauseMs = 0
  #nextAt = -Infinity

  constructor(session: Coordinator, parent: string) {
    this.#session = session
    this.#parent = parent
  }

  async run(): Promise<never> {
    this.#session.context.of(QueueSpaces).openIdle = this.#check
    for (;;) await sleep(this.#session, CHECK_MS).then(this.#check)
  }

  readonly #check = async (): Promise<void> => {
    const session = this.#session
    const isTight = stateBytesOf(session) > STATE_SHARE * session.origin.stateLimitBytes()
    if (!isTight || !session.alive || session.draining) return
    if (session.clock.mono() < this.#nextAt) return
    await (this.#round ??= this.#openAll().finally(() => (this.#round = undefined)))
  }

  async #openAll(): Promise<void> {
    const session = this.#session
    const known = new Map<string, Known>()
    try {
      const names = await fetchChildren(session, this.#parent)
      this.#pauseMs = names.length * PAUSE_MS_PER_QUEUE[session.hasWholeTree ? 'replica' : 'client']
      for (const name of names) {
        const found = await this.#visit(joinPath(this.#parent, name), this.#known.get(name))
        if (found !== undefined) known.set(name, found)
      }
      this.#known = known
    } catch (error) {
      ignore(error, 'list the queues', 'NO_AUTH', INTERRUPTED)
    }
    this.#nextAt = session.clock.mono() + this.#pauseMs
  }

  async #visit(path: string, before: Known | undefined): Promise<Known | undefined> {
    const session = this.#session
    const log = joinPath(path, 'log')
    const bytesMax = resultBytesMaxOf(session)
    // Only a replica knows these sizes.
    const [logBytes = 0, segmentBytes = Infinity] = session.hasWholeTree
      ? [log, path].map((each) => session.scope.peek(each)?.childBytes ?? 0)
      : []
    if (logBytes + segmentBytes <= bytesMax) return undefined
    try {
      const stat = await fetchStat(session, log)
      if (stat === null || stat.numChildren === 0) return undefined
      // A process that writes to the queue has it open.
      if (stat.pzxid !== before?.pzxid) return { pzxid: stat.pzxid }
      const isTooLarge =
        heapBudget.usedBytes + LOG_HEAP_FACTOR * logBytes > heapBudget.bytesFor(session)
      if (isTooLarge || (before.completedBytes ?? Infinity) <= bytesMax) return before
      const { copy } = OpenQueue.of(session, path)
      // A read could wait behind a write that waits for this round.
      await copy.catchUp()
      before.completedBytes = copy.read().completedBytes
    } catch (error) {
      ignore(error, 'look for the results of an idle queue', UNREADABLE, INTERRUPTED)
    }
    return before
  }
}

/** A log is an implicit parent, so a replica finds all queues without a scan of its tree. */
function localQueuesOf({ scope }: Coordinator): string[] {
  const queues: string[] = []
  for (const path of scope.state.retained) if (path.endsWith('/log')) queues.push(parentOf(path))
  return queues
}

async function sweep(session: Coordinator, list: () => Promise<readonly string[]>): Promise<never> {
  const ignored = ignoring('look for unused queues', 'NO_AUTH', 'BAD_DATA', INTERRUPTED)
  for (let before = new Map<string, Sighting>(); ;) {
    await sleep(session, PASS_MS)
    const found = new Map<string, Sighting>()
    for (const path of (await list().catch(ignored)) ?? []) {
      const sighting = await sight(session, path, before.get(path)).catch(ignored)
      if (sighting !== undefined) found.set(path, sighting)
      await sleep(session, QUEUE_MS)
    }
    before = found
  }
}

/** Opens the queue once, if its log is unchanged since the last pass. It then compacts itself. */
async function sight(
  session: Coordinator,
  path: string,
  last: Sighting | undefined,
): Promise<Sighting | undefined> {
  if (session.draining || perPath(session, OpenQueue, 'namespace').get(path)) return undefined
  const log = joinPath(path, 'log')
  const stat = await fetchStat(session, log)
  if (stat === null || stat.numChildren > LOG_ZNODES_MAX) return undefined
  const passes = last?.[0] === stat.pzxid ? last[1] + 1 : 1
  if (passes !== 2) return [stat.pzxid, passes]
  const names = await fetchChildren(session, log)
  const isEmpty = await hasOnlyReplies(session, log, names)
  if (isEmpty || (await mayBeEmpty(session, log, names))) OpenQueue.of(session, path)
  // A reply may be needed for longer than the queue stays open, so its passes begin again.
  return isEmpty ? undefined : [stat.pzxid, passes]
}

/** True for a checkpoint without rows. It stays for a writer that may still need its results. */
async function hasOnlyReplies(
  session: Coordinator,
  log: string,
  names: readonly string[],
): Promise<boolean> {
  const head = names.map(parseZnodeName).find((one) => one?.kind === 'queue' && one.role === 'head')
  if (head === undefined || names.some(isQueueBatch)) return false
  const path = joinPath(log, head.name)
  const found = await fetchZnode(session, path)
  if (!found) return false
  return asLogData(path, () => (parseLogData(String(found.data)) as CheckpointHead).keys === 0)
}

/** A store or a rate limiter may be named `log` too. */
function isQueueBatch(name: string): boolean {
  const parsed = parseZnodeName(name)
  return parsed?.kind === 'queue' && parsed.role === 'batch'
}

async function mayBeEmpty(
  session: Coordinator,
  log: string,
  names: readonly string[],
): Promise<boolean> {
  const hasUpload = names.some((name) => parseUploadName(name)?.kind === 'queue')
  if (!hasUpload && !names.some(isQueueBatch)) return false
  const stats = await Promise.all(names.map((name) => fetchStat(session, joinPath(log, name))))
  return stats.reduce((sum, stat) => sum + (stat?.dataLength ?? 0), 0) <= LOG_BYTES_MAX
}

function startSweep(run: () => Promise<never>): void {
  withoutContext(run).catch(ignoring('look at idle queues', SESSION_ENDED))
}

class LeftoverSweep {
  isRunning = false
}

/** On a replica, removes the leftovers of all queues until the session ends. Idempotent. */
export function sweepLeftovers(session: Coordinator): void {
  const state = session.context.of(LeftoverSweep)
  if (state.isRunning || !session.hasWholeTree) return
  state.isRunning = true
  const { whole } = session
  startSweep(() => sweep(whole, async () => localQueuesOf(whole)))
}

/** Until the session ends, watches over the queues at the children of `parent`. */
export function sweepIdleQueues(session: Coordinator, parent: string): void {
  startSweep(() => new IdleQueues(session, parent).run())
  if (session.hasWholeTree) return sweepLeftovers(session)
  const list = async (): Promise<string[]> =>
    (await fetchChildren(session, parent)).map((name) => joinPath(parent, name))
  startSweep(() => sweep(session, list))
}
