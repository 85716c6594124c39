/** One process with two versions of the package: the recipes of one get a session of the other. */
import type { ExecutionContext } from 'ava'
import type * as Connect from '../../../lib/client/session/connect.js'
import type { Coordinator } from '../../../lib/index.js'
import type * as Recipes from '../../../lib/recipes/index.js'
import type * as Testing from '../../../lib/testing/index.js'
import { simulated } from '../../parts/client/simulated.js'
import { TODAY } from './builds.js'
import type { Build } from './builds.js'
import { LAST, V0_5_0, V0_6_0, test } from './test.js'

async function replicaOf(t: ExecutionContext, { library }: Build): Promise<Coordinator> {
  const { ensemble } = (await import(`${library}testing/index.js`)) as typeof Testing
  const world = await ensemble()
  t.teardown(() => world.close())
  return world.join(1)
}

async function clientOf(t: ExecutionContext, { library }: Build): Promise<Coordinator> {
  const { connectIn } = (await import(`${library}client/session/connect.js`)) as typeof Connect
  const { machine, gateways } = await simulated(t)
  const surroundings = { clock: machine, network: machine, random: machine.random }
  return connectIn(surroundings, gateways.connectString, {})
}

async function useRecipes(t: ExecutionContext, { library }: Build, zk: Coordinator): Promise<void> {
  const recipes = (await import(`${library}recipes/index.js`)) as typeof Recipes
  t.is(await new recipes.Lock(zk, '/lock').with(() => 'held'), 'held')
  await new recipes.LeaderElection(zk, '/election').campaign()
  t.true((await new recipes.GroupMembership(zk, '/group').join({})).held)
  t.is(await new recipes.Counter(zk, '/counter').add(2), 2)
  await new recipes.Cache(zk, '/cache').ready()
  await new recipes.Config(zk, '/config', { validate: Number, initial: 1 }).ready()
  await new recipes.RateLimiter(zk, '/limit', { limit: 5, interval: 1000 }).acquire()
  await new recipes.Topic(zk, '/topic').publish(1)

  const store = new recipes.Store(zk, '/store')
  await store.set('key', 1)
  t.is(await store.get('key'), 1)
  // The event of this write must wait for the read.
  const changed = new Promise((resolve) => store.on('change', resolve))
  t.like(await Promise.all([store.get('key'), store.set('key', 2), changed]), [1])

  const queue = new recipes.Queue(zk, '/queue')
  await queue.put('job', { id: 'a', delay: 100 })
  t.is(String(await new Promise<Buffer>((resolve) => void queue.consume(resolve))), 'job')

  t.is(await recipes.singleton(zk, 'one', () => 'ran'), 'ran')
  await new Promise(
    (resolve, reject) => void recipes.schedule(zk, 'cron', '* * * * * *', resolve).catch(reject),
  )
  await zk.drain()
}

for (const [recipes, session] of [
  [V0_5_0, TODAY],
  [V0_6_0, TODAY],
  [TODAY, V0_6_0],
  [LAST, TODAY],
  [TODAY, LAST],
] as const) {
  test(`the recipes of ${recipes.name} work with a replica's session of ${session.name}`, async (t) =>
    useRecipes(t, recipes, await replicaOf(t, session)))
  test(`the recipes of ${recipes.name} work with a client of ${session.name}`, async (t) =>
    useRecipes(t, recipes, await clientOf(t, session)))
}
