/** The machine's clock for a link. Its timers keep the process running, as an open socket does. */
import type { Clock } from '../../app/session/port.js'
import { clearTimeout, performance, setTimeout, wallMs } from '../../shell/time/real-time.js'
import type { Timer } from '../../shell/time/real-time.js'

export const LINK_CLOCK: Clock = {
  mono: () => performance.now(),
  wall: wallMs,
  setTimer: (delayMs, fire) => setTimeout(fire, delayMs),
  clearTimer: (timer) => clearTimeout(timer as Timer | undefined),
}
