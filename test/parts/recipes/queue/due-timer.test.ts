// The timer of a queue's schedules.
import test from 'ava'
import { DueTimer } from '../../../../lib/recipes/queue/schedules/due-timer.js'
import { VirtualClock } from '../../session/virtual-clock.js'

test('a due timer fires once, at the earliest time, and within 30 s', (t) => {
  for (const [expectedMs, ...delaysMs] of [
    [100, 100, 200],
    [100, 200, 100],
    [100, 100, 99],
    [0, -5],
    [30_000, 50_000],
  ]) {
    const clock = new VirtualClock()
    const start = clock.wall()
    const fired: number[] = []
    const timer = new DueTimer(clock, () => fired.push(clock.wall() - start))
    for (const ms of delaysMs) timer.fireBy(start + ms)
    clock.advance(60_000)
    timer.fireBy(start)
    t.is(clock.timers, 1)
    timer.cancel()
    t.deepEqual([fired, clock.timers], [[expectedMs], 0])
  }
})

test('only a correction moves the time of a due timer back', (t) => {
  const clock = new VirtualClock()
  const timer = new DueTimer(clock, () => undefined)
  timer.correct(500)
  clock.offset -= 50
  t.is(timer.now, 500)
  clock.offset += 80
  t.is(timer.now, 530)
})
