/**
 * Ends one process of an instance. The vote belongs to the directory, so it is handed over only when no process stays.
 * Until then another process adopts the main slot.
 *
 * A process holds the lock `N.stays` until it begins to leave. The file `left` says that the hand-over is done, so that the
 * other processes do not adopt the main slot to repeat it.
 */
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import createDebug from 'debug'
import type { Slots } from '../directory/slots.js'
import type { Host } from '../host/host.js'
import { createFile } from '../storage/file-access.js'
import { SlotLock, isLocked } from '../storage/slot-lock.js'
import type { Adoption } from './adoption.js'

const log = createDebug('vivarium:adoption')

const CHECK_MS = 20

export class Departure {
  /** False while this process has a part in a hand-over that has not ended. */
  isFree = true
  readonly #dir: string
  readonly #mainId: number
  readonly #ownId: number
  readonly #host: Host
  readonly #adoption: Adoption | undefined
  readonly #stays: SlotLock
  #isOver = false

  constructor(slots: Slots, ownId: number, host: Host, adoption: Adoption | undefined) {
    this.#dir = slots.dir
    this.#mainId = slots.voterIds[0] ?? ownId
    this.#ownId = ownId
    this.#host = host
    this.#adoption = adoption
    this.#stays = new SlotLock(join(slots.dir, `${ownId}.stays`))
    this.#stays.acquire()
    rmSync(this.#leftPath, { force: true })
  }

  /** Resolves when this process may end. It goes on watching, because the others may leave before it has ended. */
  leave(): Promise<void> {
    this.#stays.release()
    this.isFree = false
    return new Promise((resolve) => {
      const free = (): void => {
        this.isFree = true
        resolve()
      }
      void this.#watch(free)
        .catch((error: unknown) => log('the hand-over has failed: %o', error))
        .then(free)
    })
  }

  close(): void {
    this.#isOver = true
    this.#stays.release()
  }

  async #watch(free: () => void): Promise<void> {
    for (; !this.#isOver; await delay(CHECK_MS)) {
      const main =
        this.#ownId === this.#mainId ? this.#host.instance : this.#adoption?.hosted(this.#mainId)
      const isLast = !this.#doesAnyStay()
      const isDue =
        isLast &&
        !existsSync(this.#leftPath) &&
        this.#host.status?.voters.includes(this.#mainId) === true
      this.#adoption?.pause(!isDue)
      if (isLast && main !== undefined) {
        this.isFree = false
        await main.leave()
        if (!this.#isOver) createFile(this.#leftPath)
        return
      }
      if (isDue) this.isFree = false
      else free()
    }
  }

  #doesAnyStay(): boolean {
    return readdirSync(this.#dir).some(
      (name) => name.endsWith('.stays') && isLocked(join(this.#dir, name)),
    )
  }

  get #leftPath(): string {
    return join(this.#dir, 'left')
  }
}
