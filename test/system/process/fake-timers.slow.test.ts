/** The library keeps real time in a process whose tests have replaced the timers and the clock. */
import test from 'ava'
import { FALLBACK_TIMERS } from '../../../lib/shell/time/fallback-timers.js'
import { Child, programPath, temporaryDirectory } from '../../support.js'

for (const when of ['before', 'after']) {
  test(`timers that are replaced ${when} the import affect no session, and the process ends`, async (t) => {
    const child = Child.start(t, programPath('system/process/fake-timers-program.js'), [
      temporaryDirectory(t),
      when,
    ])
    const { code, stderr } = await child.end()
    t.deepEqual(child.lines, ['alive', 'connected', 'real time', 'simulated'], stderr)
    t.is(code, 0)
  })
}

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
