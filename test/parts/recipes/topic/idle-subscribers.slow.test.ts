// What the subscriptions of a client cost while nobody publishes.
import test from 'ava'
import { Topic } from '../../../../lib/recipes/index.js'
import { costOf } from '../../../contracts/cost/meter.js'
import { finished } from '../../../contracts/stage.js'
import { simulated } from '../../client/simulated.js'

const [SUBSCRIBERS, SECONDS] = [100, 3]

test('an idle subscriber on a client does not read the registrations of all others', async (t) => {
  const { world, machine, client } = await simulated(t, { size: 1 })
  const topic = new Topic(client, '/news')
  const starting = Array.from({ length: SUBSCRIBERS }, () => topic.subscribe().ready())
  await finished(world, Promise.all(starting))
  await world.advance(2000)
  const { reads } = await costOf(machine, () => world.advance(SECONDS * 1000))
  t.true(reads > 0 && reads < 10 * SUBSCRIBERS * SECONDS, `${reads} reads`)
})
