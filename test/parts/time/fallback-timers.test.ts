/** The timers for a process whose own were replaced before the import. */
import test from 'ava'
import { FALLBACK_TIMERS } from '../../../lib/shell/time/fallback-timers.js'

test('fallback timers fire after their delay, repeat, and stay silent once cleared', async (t) => {
  const { setTimeout, setInterval, setImmediate, clearTimeout } = FALLBACK_TIMERS
  const fired: string[] = []
  clearTimeout(setTimeout(() => fired.push('cleared'), 1))
  setImmediate(() => fired.push('immediate'))
  await new Promise<void>((resolve) => {
    const interval = setInterval(() => {
      if (fired.push('interval') < 4) return
      clearTimeout(interval)
      resolve()
    }, 5)
  })
  const begun = performance.now()
  // The delay counts from the event loop's cached time, which a real timer renews.
  await new Promise((resolve) => globalThis.setTimeout(resolve, 1))
  await new Promise<void>((resolve) => setTimeout(resolve, 30))
  t.true(performance.now() - begun >= 29)
  t.deepEqual(fired, ['immediate', 'interval', 'interval', 'interval'])
})

test('a chain of fallback immediates lets the event loop run', async (t) => {
  const next = () => new Promise<void>((resolve) => FALLBACK_TIMERS.setImmediate(resolve))
  await next()
  let hasRun = false
  setImmediate(() => (hasRun = true))
  for (let count = 0; count < 5; count++) await next()
  t.true(hasRun)
})
