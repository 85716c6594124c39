// A client's burst of new names ends, although each parent waits for its first child for many
// seconds.
import test from 'ava'
import { open } from '../../../lib/index.js'
import type { Shared } from '../../../lib/index.js'
import { simulated } from '../../parts/client/simulated.js'
import { namesIn } from '../../parts/recipes/support.js'

const NAMES = 200

const USES: Record<string, (shared: Shared, name: string) => Promise<unknown>> = {
  queues: (shared, name) => shared.queue(name).put(1),
  topics: (shared, name) => shared.topic(name).publish(1),
  stores: (shared, name) => shared.store(name).set('key', 1),
}

for (const [kind, use] of Object.entries(USES)) {
  test(`a distant client uses ${NAMES} new ${kind} at once, and creates few twice`, async (t) => {
    const { machine, client, other } = await simulated(t)
    machine.distanceMs = 100
    const shared = await open({ session: client, timeout: 120_000 })
    await Promise.all(Array.from({ length: NAMES }, (_, n) => use(shared, `${n}`)))
    t.is(namesIn(other, `/${kind}`).length, NAMES)
    t.true(other.existsSync(`/${kind}`)!.cversion < 1.5 * NAMES)
  })
}
