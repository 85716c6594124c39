/** Explores a few small spaces completely. */
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { NO_LIMITS, explore } from './explore.js'
import { openLibrary } from './library.js'
import { SPACES } from './spaces.js'

const library = await openLibrary()

for (const space of SPACES) {
  test.serial(`no reachable state violates an invariant: ${space.about}`, (t) => {
    const limits = space.depth === undefined ? NO_LIMITS : { ...NO_LIMITS, depth: 14 }
    const { outcome, path, states } = explore(space, library, space.small, limits)
    t.is(outcome.violation?.message, undefined, path.join('\n'))
    t.is(outcome.isWhole, space.depth === undefined)
    // States that count as equal must behave equally. Otherwise the search would miss states.
    t.true(states.compare(new Random(1), 50) > 50)
  })
}
