/**
 * The lock by which a starting process asks the others of its directory to write less (throttle.ts). It ends with its
 * owner. It is only a hint: if it cannot be taken or tested, nobody is slowed. Of several processes that start together,
 * only the first holds it.
 */
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import createDebug from 'debug'
import { SlotLock, isLocked } from '../storage/slot-lock.js'

const log = createDebug('vivarium:host')

/** With more cores than this, the writers leave enough of them to a starting process. */
const CORES_MAX = 4

/** The part of the lock that a host uses. */
export type Starting = Pick<StartingLock, 'release' | 'isHeldByAnother'>

export class StartingLock {
  readonly #directory: { readonly dir: string }
  readonly #heedsOthers: boolean
  #lock: SlotLock | undefined

  /**
   * @param directory Its path may change, because a shared directory can be moved.
   * @param heedsOthers If false, `isHeldByAnother` is always false.
   */
  constructor(directory: { readonly dir: string }, heedsOthers = true) {
    this.#directory = directory
    this.#heedsOthers = heedsOthers
  }

  get #path(): string {
    return join(this.#directory.dir, 'starting.lock')
  }

  /** Announces that this process starts, until `release`. */
  take(cores: number = availableParallelism()): void {
    if (cores > CORES_MAX) return
    const lock = new SlotLock(this.#path)
    try {
      if (lock.tryAcquire()) this.#lock = lock
    } catch (error) {
      log('the start of this process cannot be announced: %o', error)
    }
  }

  /** Idempotent. */
  release(): void {
    this.#lock?.release()
    this.#lock = undefined
  }

  isHeldByAnother(): boolean {
    try {
      return this.#heedsOthers && this.#lock === undefined && isLocked(this.#path)
    } catch (error) {
      log('the lock of starting processes cannot be tested: %o', error)
      return false
    }
  }
}
