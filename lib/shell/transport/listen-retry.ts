/**
 * Repeats the attempt to create a socket that a replica can run without. So a moment without
 * descriptors or disk space does not cost the replica that socket for the rest of its life.
 */
import { isError } from '../../core/base/kind.js'
import { ABSENT, isOneOf } from '../logging/ignored-errors.js'
import { clearTimeout, setTimeout } from '../time/real-time.js'
import type { Timer } from '../time/real-time.js'
import { socketAdviceOn } from './socket-file.js'

const DELAY_MS_MIN = 100
const DELAY_MS_MAX = 2000

export class ListenRetry {
  #delayMs = DELAY_MS_MIN
  #timer: Timer | undefined

  /**
   * Calls `listen` after a delay, unless waiting cannot help: the directory is gone, or its file
   * system has no sockets. Replaces an earlier call. The timer does not keep the thread running.
   */
  after(error: unknown, listen: () => void): void {
    this.cancel()
    const cause = isError(error) ? (error.cause ?? error) : error
    if (isOneOf(cause, ABSENT) || socketAdviceOn(cause) !== '') return
    this.#timer = setTimeout(listen, this.#delayMs).unref()
    this.#delayMs = Math.min(2 * this.#delayMs, DELAY_MS_MAX)
  }

  cancel(): void {
    clearTimeout(this.#timer)
  }
}
