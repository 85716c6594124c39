/** The library finds real timers and clocks, whichever of them an application has replaced. */
import timers from 'node:timers'
import ava from 'ava'
import { FakeProcess, replace } from '../../fake-process.js'
import { FALLBACK_TIMERS } from '../../../lib/shell/time/fallback-timers.js'
import * as realTime from '../../../lib/shell/time/real-time.js'

const test = ava.serial
const MODULE = new URL('../../../lib/shell/time/real-time.js', import.meta.url)
const loadAgain = (key: string): Promise<typeof realTime> => import(`${MODULE.href}?${key}`)

test('the timers and the clock of Node are used if none is a fake', async (t) => {
  const { setTimeout, wallMs } = await loadAgain('real')
  t.true(setTimeout === timers.setTimeout && wallMs === Date.now)
})

for (const name of ['setTimeout', 'setInterval', 'setImmediate']) {
  test(`the fallback timers are used if only ${name} is a fake`, async (t) => {
    replace(t, timers, name, () => undefined)
    t.is((await loadAgain(name)).setTimeout, FALLBACK_TIMERS.setTimeout)
  })
}

test('a fake wall clock is not used, even if it is a bound function', async (t) => {
  const before = Date.now()
  replace(t, Date, 'now', Number.bind(undefined, 0))
  t.true((await loadAgain('date')).wallMs() > before / 2)
})

test('a timeout signal aborts after its delay, with a TimeoutError', async (t) => {
  const time = new FakeProcess(t)
  const signal = realTime.timeoutSignal(70)
  t.is(await time.msUntil(() => signal.aborted), 70)
  t.like(signal.reason, { name: 'TimeoutError', message: 'The operation timed out' })
})

test('a fallback timer waits at least 1 ms, and can be cleared when it is due', async (t) => {
  const { setTimeout, setImmediate, clearTimeout } = FALLBACK_TIMERS
  const delays: unknown[] = []
  replace(t, Atomics, 'waitAsync', (...args: unknown[]) => ({ value: delays.push(args[3]) }))
  const fired: number[] = []
  const all = [Number.NaN, 0, 2].map((ms) => setTimeout(() => fired.push(ms), ms))
  await Promise.resolve()
  for (const timer of [all[0], undefined]) clearTimeout(timer)
  await new Promise<void>((resolve) => setImmediate(resolve))
  t.deepEqual({ delays, fired }, { delays: [1, 1, 2], fired: [0, 2] })
})
