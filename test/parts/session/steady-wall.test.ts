/** The clock by which leases are measured. */
import { uptime } from 'node:os'
import test from 'ava'
import { SteadyWall } from '../../../lib/app/session/lifecycle/steady-wall.js'
import { systemClock } from '../../../lib/shell/time/system-clock.js'

/** A machine whose uptime has the given resolution, and a steady wall clock on it. */
function machine(resolutionMs = 10) {
  const state = { mono: 0, sleptMs: 0, stepsMs: 0, uptimeReads: 0, isFailing: false }
  const clock = new SteadyWall({
    mono: () => state.mono,
    wall: () => Math.floor(state.mono + state.sleptMs + state.stepsMs),
    uptimeMs: () => {
      state.uptimeReads += 1
      if (state.isFailing) throw Object.assign(new Error('EMFILE'), { code: 'ERR_SYSTEM_ERROR' })
      return Math.floor((12_345 + state.mono + state.sleptMs) / resolutionMs) * resolutionMs
    },
  })
  /** Returns by how much the clock has gained on the monotonic clock. */
  const gainAfter = (awakeMs: number, sleptMs: number, stepMs: number): number => {
    const before = clock.now()
    state.mono += awakeMs
    state.sleptMs += sleptMs
    state.stepsMs += stepMs
    return clock.now() - before - awakeMs
  }
  return { state, clock, gainAfter }
}

test('without an uptime, the steady wall clock counts each step forward, and no step back', (t) => {
  const walls = [5000, 7010, 1020, 1530, 1535]
  let at = 0
  const clock = new SteadyWall({ mono: () => 10 * at, wall: () => walls[at]! })
  const times: number[] = []
  for (; at < walls.length; at++) times.push(clock.now())
  t.deepEqual(times, [5000, 7010, 7020, 7530, 7540])
})

test('the rounding of the wall clock does not add up, and causes no reading of the uptime', (t) => {
  const { state, clock } = machine()
  for (; state.mono < 10_000; state.mono += 0.25) clock.now()
  t.deepEqual([clock.now(), state.uptimeReads], [10_000, 1])
})

for (const resolutionMs of [10, 1000]) {
  test(`with an uptime in units of ${resolutionMs} ms, a step back does not shorten a sleep`, (t) => {
    const { gainAfter } = machine(resolutionMs)
    for (const stepMs of [-55_000, -65_000, -3_600_000, -5000]) {
      const excessMs = gainAfter(333, 60_444, stepMs) - 60_444
      t.true(excessMs >= 0 && excessMs <= 2 * Math.max(resolutionMs, 20), `${excessMs} ms`)
    }
  })

  test(`with an uptime in units of ${resolutionMs} ms, a step or a sleep counts once and no more`, (t) => {
    const { gainAfter } = machine(resolutionMs)
    for (let round = 0; round < 20; round++) {
      const gains = [gainAfter(337, 0, -50), gainAfter(337, 0, 50), gainAfter(337, 5003, 0)]
      t.deepEqual(gains, [0, 50, 5003])
    }
  })
}

test('an uptime that fails is read again after a pause, and then shows the hidden sleep', (t) => {
  const { state, clock, gainAfter } = machine()
  state.isFailing = true
  t.deepEqual([gainAfter(1, 0, 2000), state.uptimeReads], [2000, 1])
  state.isFailing = false
  t.is(gainAfter(100, 0, 0), 0)
  state.isFailing = true
  t.is(gainAfter(1, 60_000, -55_000), 5000)
  state.isFailing = false
  clock.now()
  t.true(gainAfter(100, 0, 0) >= 55_000)
})

test("the machine's clock reports the system's uptime in ms", (t) => {
  const [before, found, after] = [uptime(), systemClock.uptimeMs(), uptime()]
  t.true(before * 1000 <= found && found <= after * 1000)
})
