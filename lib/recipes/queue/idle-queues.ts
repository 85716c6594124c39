/**
 * Lets the completed jobs of queues make way although no process has those queues open. While the
 * state is filling up, it opens each queue that nobody writes to, and that may have too many. The
 * open queue then evicts them (stored/queue-space.ts), and closes by itself.
 */
import { joinPath } from '../../core/protocol/path.js'
import { withoutContext } from '../../app/api/caller-context.js'
import { INTERRUPTED, SESSION_ENDED, ignore } from '../../app/api/ignored-errors.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { heapBudget, stateBytesOf } from '../common/budgets.js'
import { fetchChildren, fetchStat } from '../common/reads.js'
import { sleep } from '../common/wait-for.js'
import { CHECK_MS, UNREADABLE } from '../log/log-copy.js'
import { OpenQueue } from './stored/open-queue.js'
import { QueueSpaces } from './stored/queue-space.js'
import { resultBytesMaxOf } from './stored/result-eviction.js'

/** Below this share of its limit, the state needs no space. */
const STATE_SHARE = 0.5
/** The pause between two rounds grows by this much for each queue. */
const PAUSE_MS_PER_QUEUE = { replica: 2, client: 100 }
/** A table takes at most about this many times the bytes of its log. */
const LOG_HEAP_FACTOR = 10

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

  async run(): Promise<void> {
    this.#session.context.of(QueueSpaces).openIdle = this.#check
    try {
      for (;;) {
        await sleep(this.#session, CHECK_MS)
        await this.#check()
      }
    } catch (error) {
      ignore(error, 'wait for the next look at idle queues', SESSION_ENDED)
    }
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

/** Until the session ends, watches over the queues at the children of `parent`. */
export function sweepIdleQueues(session: Coordinator, parent: string): void {
  void withoutContext(() => new IdleQueues(session, parent).run())
}
