/** The machine's clock for a link. Its timers keep the process running, as an open socket does. */
import type { Clock } from '../../app/session/port.js'
import { setTimeout } from '../../shell/time/real-time.js'
import { systemClock } from '../../shell/time/system-clock.js'

export const LINK_CLOCK: Clock = {
  ...systemClock,
  setTimer: (delayMs, fire) => setTimeout(fire, delayMs),
}
