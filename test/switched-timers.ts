/**
 * Replaces Node's timers and clock by ones that a `FakeProcess` can take over, until
 * lib/shell/time/real-time.ts has loaded and kept them. Only fake-process.ts imports this file.
 */
import { performance } from 'node:perf_hooks'
import timers from 'node:timers'
import type { FakeProcess } from './fake-process.js'

/** Without a fake process, the timers are real. */
export const running: { fake?: FakeProcess | undefined } = {}

const { setTimeout, setInterval, clearTimeout } = timers
const realNow = performance.now.bind(performance)

Object.assign(timers, {
  setTimeout: (run: () => void, ms: number) =>
    running.fake?.setTimer(run, ms, false) ?? setTimeout(run, ms),
  setInterval: (run: () => void, ms: number) =>
    running.fake?.setTimer(run, ms, true) ?? setInterval(run, ms),
  clearTimeout: (timer: NodeJS.Timeout) =>
    running.fake?.timers.delete(timer) || clearTimeout(timer),
})
performance.now = () => running.fake?.now ?? realNow()

export function restoreTimers(): void {
  Object.assign(timers, { setTimeout, setInterval, clearTimeout })
  performance.now = realNow
}
