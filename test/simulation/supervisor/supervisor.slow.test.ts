/** A few seeds of the supervisor's simulation. */
import test from 'ava'
import { IS_THOROUGH } from '../../thorough.js'
import { simulate } from './simulation.js'

test('the invariants hold under reloads, scalings, faults and stops', async (t) => {
  const met = new Set<string>()
  for (let seed = 1; seed <= (IS_THOROUGH ? 2000 : 200); seed += 1) {
    const { violation, counts } = await simulate(seed)
    t.is(violation, undefined, `seed ${seed}`)
    for (const name of counts.keys()) met.add(name)
  }
  t.is(met.size, 22, `the seeds have met only ${[...met].join(', ')}`)
})
