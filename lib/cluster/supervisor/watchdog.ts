/** Notices from missing heartbeats that the event loop of one process is blocked. */
import { HEARTBEAT_MS } from '../messages.js'
import type { Heartbeat } from '../messages.js'
import { STALL_CHECK_MS } from './stalls.js'

/** A process that is blocked for this long counts as hung. */
export const HUNG_MS = 10_000

export class Watchdog {
  /** The latest one. */
  heartbeat: Heartbeat | undefined
  hasWarned = false
  /** Checks are counted instead of time, so that a pause of the primary is blamed on no worker. */
  #silentChecks = 0

  /** The process has been blocked for at least this time. */
  get blockedMs(): number {
    return Math.max((this.#silentChecks - 1) * STALL_CHECK_MS - HEARTBEAT_MS, 0)
  }

  onHeartbeat(heartbeat: Heartbeat): void {
    this.heartbeat = heartbeat
    this.#silentChecks = 0
    this.hasWarned = false
  }

  /** Must be called every `STALL_CHECK_MS`. Without a channel, silence means nothing. */
  check(isConnected: boolean): void {
    this.#silentChecks = isConnected && this.heartbeat !== undefined ? this.#silentChecks + 1 : 0
  }
}
