/** A queue item that is locked for this process. It stays in the queue until `done`. */
import { nameOf } from '../../core/protocol/path.js'
import { onAbort } from '../../app/api/abort.js'
import { checkSameZnode, op } from '../../app/api/op.js'
import type { Op } from '../../app/api/op.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { DefaultSession } from '../../app/session/any-session.js'
import { peekStat } from '../common/reads.js'
import { deadLetterOps } from './dead-letter.js'
import { leave } from '../common/entry.js'
import { Ownership } from '../common/ownership.js'
import { awaitDelay, DELAY_MS_MAX } from './queue-delays.js'
import { itemCreation, multiInFolders, pathIn, tagDeletions } from './queue-folders.js'
import type { Claim } from './queue-index.js'
import type { Mark } from './queue-mark.js'
import { DEAD_LETTERS, parseItemName } from '../common/znode-names.js'
import { withReserve } from '../common/reserve.js'
import { describe } from '../../app/api/arguments.js'
import { warn } from '../../app/api/warning.js'

/** A locked item with its lock, its mark and its earlier failures. */
export interface LockedPlace {
  readonly claim: Claim
  readonly lock: string
  /** The czxid of the lock. */
  readonly token: number
  readonly mark: Mark
  /** The czxid of the item. */
  readonly czxid: number
  /** The number of times that a consumer has failed with the item. */
  readonly failures: number
  /** The time in ms between the latest failure and the moment when this process locked the item. */
  readonly idleMs: number
  /** The item's data. The consumer gets a copy, which it may change. */
  readonly stored: Buffer
}

export class QueueItem<S extends Coordinator = DefaultSession> {
  readonly data: Buffer
  /** Used only by `Queue`. */
  readonly place: LockedPlace
  readonly #ownership: Ownership
  #stopping: AbortController | undefined
  /** Why the session was not alive when the ownership ended; `undefined` if it was. */
  #lapse: 'block' | 'outage' | undefined
  /** True if the consumer could learn of a loss: by `held`, by a write through `session`, or by a refused `token`. */
  #mayKnow = false
  #hasSignal = false

  /** Called only by `Queue`. */
  constructor(place: LockedPlace, onEnd: () => void) {
    this.data = Buffer.from(place.stored)
    this.place = place
    const { claim, lock, token, mark } = place
    this.#ownership = new Ownership(claim.session, { path: lock, czxid: token }, () => {
      if (!claim.session.alive) this.#lapse = claim.session.scope.wasBlocked ? 'block' : 'outage'
      mark.remove()
      claim.giveBack()
      onEnd()
    })
    this.#ownership.check()
  }

  /** The path of the item's znode. */
  get path(): string {
    return this.place.claim.item.path
  }

  /** The session that has locked the item. It does not resume, so a write through it cannot outlive that session. */
  get session(): S {
    this.#mayKnow = true
    return this.place.claim.session as S
  }

  /** Fencing token. If another process locks the item later, its token is greater. */
  get token(): number {
    this.#mayKnow = true
    return this.place.token
  }

  /**
   * The number of this attempt. It is 1 at first, and grows with each failure in a `consume` with the option
   * `attempts`.
   */
  get attempt(): number {
    return this.place.failures + 1
  }

  /** True while no other process can have the item. Once false, it stays false, even if the session survives. */
  get held(): boolean {
    const { held } = this.#ownership
    this.#mayKnow ||= !held
    return held
  }

  /** Aborted when the item is lost. */
  get lost(): AbortSignal {
    this.#hasSignal = true
    return this.#ownership.lost
  }

  /** Aborted when the work on the item should stop: the item is lost, or the `timeout` of `consume` is over. */
  get signal(): AbortSignal {
    return this.#controller().signal
  }

  /** Returns the newest data of the znode that this process knows. Used only by `Queue`. */
  storedData(): Buffer {
    const { stored, claim, czxid } = this.place
    const isKnown = peekStat(claim.session, this.path)?.czxid === czxid
    return isKnown ? claim.session.local.getDataSync(this.path).data : stored
  }

  /** Calls `callback` when the item is lost. Used only by `Queue`. */
  onLost(callback: (reason: unknown) => void): void {
    const { lost } = this.#ownership
    onAbort(lost, () => callback(lost.reason))
  }

  /**
   * Tells whether the item was lost with its session's lease. `unnoticed`: a blocked thread was the cause, and the consumer
   * had no reason to stop its work. `noticeable`: any other such loss, as in an outage. Call it as soon as the consumer has ended. Used only by `Queue`.
   */
  lapse(): 'unnoticed' | 'noticeable' | undefined {
    const { lost } = this.#ownership
    const mayKnow = this.#mayKnow || (this.#hasSignal && lost.aborted)
    if (this.#ownership.held || !lost.aborted || this.#lapse === undefined) return undefined
    return this.#lapse === 'block' && !mayKnow ? 'unnoticed' : 'noticeable'
  }

  /** Aborts `signal`. Used only by `Queue`. */
  interrupt(reason: unknown): void {
    this.#controller().abort(reason)
  }

  /**
   * Ends this handle, but leaves the lock. Used only by `Queue`.
   *
   * @returns false if the handle had ended before.
   */
  surrender(): boolean {
    return this.#ownership.surrender()
  }

  /**
   * Deletes the item and its lock in one transaction.
   *
   * @throws ZooKeeperError if `held` is false. If the lock was lost, another process has the item or will get it.
   */
  async done(): Promise<void> {
    const { queue, item } = this.place.claim
    await this.#settle(tagDeletions(queue, item))
  }

  /**
   * Unlocks the item, so that any process can take it. Has no effect if the item is not held any more.
   *
   * With `atEnd` or `delay`, one transaction replaces it by a new item, which has no failures and no deaths. It keeps its
   * id, and its place among the items of its key.
   */
  async requeue(options?: RequeueOptions): Promise<void> {
    const delayMs = requeueDelayMs(options)
    this.#mayKnow = true
    if (options?.atEnd !== true && delayMs === 0) return this.#ownership.release()
    if (!this.held) return
    const { session, queue, item } = this.place.claim
    const path = await this.#settle([itemCreation(queue, item, this.data, this.token, delayMs)])
    const delayed = delayMs === 0 || path === undefined ? undefined : parseItemName(nameOf(path))
    if (delayed !== undefined) awaitDelay(session, queue, delayed)
  }

  /**
   * Moves the item to the dead letters of the queue.
   *
   * @param error The reason. Its message, `code`, `cause` and `errors` are stored as text.
   * @throws ZooKeeperError if `held` is false.
   */
  async bury(error: unknown): Promise<void> {
    const { queue, item } = this.place.claim
    if (!this.held) throw this.#ownership.whyNotHeld()
    const path = pathIn(queue, DEAD_LETTERS, `${item.name}-${this.token}`)
    const burial = deadLetterOps(path, this.storedData(), error, this.attempt)
    await this.#settle([...tagDeletions(queue, item), ...burial])
  }

  /** Unlocks the item, unless `done` was called. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.requeue()
  }

  #controller(): AbortController {
    if (this.#stopping !== undefined) return this.#stopping
    const { lost } = this
    const stopping = new AbortController()
    if (lost.aborted) stopping.abort(lost.reason)
    else onAbort(lost, () => stopping.abort(lost.reason))
    this.#stopping = stopping
    return stopping
  }

  /**
   * Deletes the item, its lock and its mark, and applies `others`, in one transaction.
   *
   * @returns The path of the last creation.
   */
  async #settle(others: readonly Op[]): Promise<string | undefined> {
    const { claim, lock, mark } = this.place
    const { session, item } = claim
    if (!this.held) throw this.#ownership.whyNotHeld()
    // The multi may have to be sent again, so a drain must wait for more than its first answer.
    const endJob = session.jobs.begin({ name: `the item ${item.path}` })
    try {
      const results = await mark.removeWith((unmarking) => {
        const ops = [
          checkSameZnode(lock, this.token),
          op.delete(item.path),
          op.delete(lock),
          ...unmarking,
        ]
        const answer = withReserve(claim.queue, (reserving) =>
          multiInFolders(session, [...ops, ...reserving, ...others], item.isTemporary),
        )
        this.#ownership.surrender()
        return answer
      })
      const last = results.at(-1)
      return last?.kind === 'create' ? last.path : undefined
    } catch (error) {
      leave(session, lock, this.token).catch(() => undefined)
      throw error
    } finally {
      endJob()
    }
  }
}

export interface RequeueOptions {
  /** Put the item behind all others of its priority. Default: the item keeps its place. */
  readonly atEnd?: boolean | undefined
  /** The time in ms before the item can be taken again. It then goes behind all others of its priority. Default: 0. */
  readonly delay?: number | undefined
}

/** The options that have had their warning. A consumer repeats its mistake with each item. */
const warned = new Set<string>()

/** Returns the delay in whole ms; 0 if it is missing or invalid. Wrong options only warn, because 0.1.0 accepted any. */
function requeueDelayMs(options: RequeueOptions | undefined): number {
  if (typeof options !== 'object' || options === null) return 0
  for (const [name, value] of Object.entries(options)) {
    if (name !== 'atEnd' && name !== 'delay' && value !== undefined)
      ignore(name, "its options are 'atEnd' and 'delay'")
  }
  const { delay = 0 } = options
  if (typeof delay === 'number' && delay >= 0 && delay <= DELAY_MS_MAX) return Math.ceil(delay)
  ignore('delay', `it must be a number of ms from 0 to ${DELAY_MS_MAX}, not ${describe(delay)}`)
  return 0
}

function ignore(name: string, reason: string): void {
  if (warned.has(name)) return
  warned.add(name)
  warn(`requeue() ignores the option '${name}': ${reason}`)
}
