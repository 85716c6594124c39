/** Gives the supervisor the real clock, and real processes. */
import { randomInt } from 'node:crypto'
import { clearTimeout, performance, setInterval, setTimeout } from '../shell/time/real-time.js'
import type { Timer } from '../shell/time/real-time.js'
import type { Launcher } from './launcher.js'
import { stoppedAmong } from './stopped-processes.js'
import type { Cancel, Machine } from './supervisor/machine.js'

export function realMachine(launcher: Launcher): Machine {
  return {
    now: () => performance.now(),
    after: (delayMs, run) => cancelOf(setTimeout(run, delayMs)),
    every: (intervalMs, run) => cancelOf(setInterval(run, intervalMs).unref()),
    randomBetween: (min, max) => randomInt(min, max + 1),
    release: () => launcher.release,
    launch: (start, events) => launcher.launch(start, events),
    stoppedAmong,
  }
}

function cancelOf(timer: Timer): Cancel {
  return () => clearTimeout(timer)
}
