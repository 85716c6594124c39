/**
 * Graceful shutdown of one process of an *instance* (a directory whose processes use the option
 * `discover`). The vote belongs to the directory, so it is handed over to another instance only
 * when the last process leaves. Until then another process adopts the main slot, the only one that
 * may vote.
 *
 * A process holds the lock `N.stays` from the time when it first has a leader until it starts to
 * shut down. The file `left` says that the hand-over is done, so that the other processes do not
 * wait for another one.
 */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { Log } from '../logging/log.js'
import type { Slots } from '../directory/slots.js'
import { ABSENT, isOneOf } from '../logging/ignored-errors.js'
import type { Host } from '../host/host.js'
import { createFile } from '../storage/file-access.js'
import { SlotLock, isLocked } from '../storage/slot-lock.js'
import { rmSync } from '../platform/files.js'
import type { Adoption } from './adoption.js'
import { exists } from '../platform/presence.js'

const log = new Log('adoption')

const CHECK_MS = 20
const RETRY_MS = 500
/** If the checks keep failing for this time, the process may exit without a hand-over. */
const FAILING_MS_MAX = 5000

export class Departure {
  /** False while this process must keep running for a hand-over. */
  isFree = true
  /** The lock `N.stays`. */
  readonly stays: SlotLock
  readonly #slots: Slots
  readonly #mainId: number
  readonly #ownId: number
  readonly #host: Host
  readonly #adoption: Adoption | undefined
  #isServed = false
  #isLeaving = false
  #isOver = false

  constructor(slots: Slots, ownId: number, host: Host, adoption: Adoption | undefined) {
    this.#slots = slots
    this.#mainId = slots.voterIds[0] ?? ownId
    this.#ownId = ownId
    this.#host = host
    this.#adoption = adoption
    this.stays = new SlotLock(join(slots.dir, `${ownId}.stays`))
    if (host.status?.established === true) this.onServed()
  }

  /**
   * Call it when this process's replica is in sync with a leader. Only such a process can hand over
   * the vote later.
   */
  onServed(): void {
    if (this.#isServed || this.#isLeaving) return
    this.#isServed = true
    this.#stay()
  }

  /** Until this has succeeded, the others take this process for one that leaves. */
  #stay(): void {
    if (this.#isLeaving) return
    try {
      this.stays.release()
      this.stays.acquire()
      rmSync(this.#leftPath, { force: true })
    } catch (error) {
      log.failure(error, 'cannot record that this process stays')
      setTimeout(() => this.#stay(), RETRY_MS).unref()
    }
  }

  /**
   * Resolves when this process may exit. The checks continue, because the other processes may leave
   * before this one has exited.
   */
  leave(): Promise<void> {
    this.#isLeaving = true
    this.stays.release()
    this.isFree = false
    return new Promise((resolve) => {
      const free = (): void => {
        this.isFree = true
        resolve()
      }
      void this.#watch(free).then(free)
    })
  }

  close(): void {
    this.#isOver = true
    this.#isLeaving = true
    this.stays.release()
  }

  /** Never rejects. A check that has failed is repeated, unless the directory is gone. */
  async #watch(free: () => void): Promise<void> {
    let checkedAt = performance.now()
    for (; !this.#isOver; await delay(CHECK_MS)) {
      try {
        if (await this.#check(free)) return
        checkedAt = performance.now()
      } catch (error) {
        log.failure(error, 'the hand-over has failed')
        if (isOneOf(error, ABSENT)) return
        if (performance.now() - checkedAt >= FAILING_MS_MAX) free()
      }
    }
  }

  /** Hands the vote over if that is due. Resolves with true if it has done so. */
  async #check(free: () => void): Promise<boolean> {
    const main =
      this.#ownId === this.#mainId ? this.#host.instance : this.#adoption?.hosted(this.#mainId)
    const isLast = !doesAnyStay(this.#slots.dir)
    // While the main slot votes, the last jobs of this process may need it. A process that never
    // had a leader has no jobs.
    const isVoter = this.#host.status?.voters.includes(this.#mainId) === true
    const isNeeded = isLast && isVoter && this.#isServed
    this.#adoption?.pause(!isNeeded)
    const mustHandOver = isLast && main !== undefined
    if ((isNeeded || mustHandOver) && !exists(this.#leftPath)) this.isFree = false
    else free()
    if (!mustHandOver) return false
    await main.leave()
    if (this.#isOver) return true
    createFile(this.#leftPath)
    // A process that has arrived during the hand-over will need a hand-over of its own.
    if (doesAnyStay(this.#slots.dir)) rmSync(this.#leftPath, { force: true })
    return true
  }

  get #leftPath(): string {
    return join(this.#slots.dir, 'left')
  }
}

/** True if a process of the directory has had a leader, and is not shutting down. */
function doesAnyStay(dir: string): boolean {
  return readdirSync(dir).some((name) => name.endsWith('.stays') && isLocked(join(dir, name)))
}
