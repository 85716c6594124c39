/** The clock by which leases are measured. */
import test from 'ava'
import { SteadyWall } from '../../../lib/app/session/lifecycle/steady-wall.js'

test('the steady wall clock counts each step forward, and no step back', (t) => {
  const clock = new SteadyWall()
  const walls = [5000, 7010, 1020, 1530, 1535]
  t.deepEqual(
    walls.map((wall, at) => clock.at(10 * at, wall)),
    [5000, 7010, 7020, 7530, 7540],
  )
})

test('the rounding of the wall clock does not add up over many readings', (t) => {
  const clock = new SteadyWall()
  for (let mono = 0; mono < 10_000; mono += 0.25) clock.at(mono, Math.floor(mono))
  t.is(clock.at(10_000, 10_000), 10_000)
})
