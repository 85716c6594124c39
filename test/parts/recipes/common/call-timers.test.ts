/** The timers of calls, on clocks that have weak timers as the machine's clock does. */
import { AsyncLocalStorage } from 'node:async_hooks'
import test from 'ava'
import { Context } from '../../../../lib/app/session/state/context.js'
import { LINK_CLOCK } from '../../../../lib/client/link/network.js'
import { setCallTimer } from '../../../../lib/recipes/common/call-timers.js'
import { VirtualClock } from '../../session/virtual-clock.js'

class MachineClock extends VirtualClock {
  setWeakTimer(delayMs: number, fire: () => void): void {
    this.setTimer(delayMs, fire)
  }
}

test('calls that end soon share one timer, which ends by itself', (t) => {
  const clock = new MachineClock()
  const session = { clock, context: new Context() }
  const timers = [1000, 2000, 3000].map((ms) => setCallTimer(session, ms, () => t.fail()))
  t.is(clock.timers, 1)
  for (const index of [1, 0, 1, 2]) timers[index]!.cancel()
  clock.advance(500)
  t.is(clock.timers, 0)
})

test('the timer of a call fires on time, unless it was cancelled', (t) => {
  const clock = new MachineClock()
  const session = { clock, context: new Context() }
  const lateMs: number[] = []
  for (const delayMs of [5000, 1, 250, 251, 1000, 1000, 30, 400]) {
    const dueAt = clock.mono() + delayMs
    const cancelled = setCallTimer(session, 1000, () => t.fail())
    setCallTimer(session, delayMs, () => lateMs.push(clock.mono() - dueAt))
    clock.advance(90)
    cancelled.cancel()
  }
  clock.advance(5000)
  t.deepEqual(lateMs, [0, 0, 0, 0, 0, 0, 0, 0])
})

test('a blocked thread does not restart the timer of a call', (t) => {
  const clock = new MachineClock()
  let hasFired = false
  setCallTimer({ clock, context: new Context() }, 1000, () => (hasFired = true))
  clock.block(2000)
  clock.advance(0)
  t.true(hasFired)
})

// An enabled AsyncLocalStorage slows down each promise of the tests beside it.
test.serial(
  "a finished call neither keeps the process running nor lends its context to another's timer",
  async (t) => {
    const session = { clock: LINK_CLOCK, context: new Context() }
    const storage = new AsyncLocalStorage<string>()
    t.teardown(() => storage.disable())
    const before = process.getActiveResourcesInfo()
    storage.run('first', () => setCallTimer(session, 300, () => t.fail())).cancel()
    t.deepEqual(process.getActiveResourcesInfo(), before)
    // A real client has a socket that keeps the process running.
    const running = setInterval(() => undefined, 1000)
    t.teardown(() => clearInterval(running))
    const seen = await new Promise((resolve) => {
      setCallTimer(session, 300, () => resolve(storage.getStore()))
    })
    t.is(seen, undefined)
  },
)
