// Stores and topics on clients, under virtual time.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { topicOf } from '../../../../lib/admin/console/recipe-details.js'
import { Store, Topic } from '../../../../lib/recipes/index.js'
import { ClientMachine } from '../../../simulation/clients/client-machine.js'
import { connectFrom, simulated } from '../../client/simulated.js'
import type { Scene } from '../../client/simulated.js'
import { SHARING_USES } from '../../copy/sharing-uses.js'
import { namesIn } from '../support.js'

const MESSAGES = '/topic/topic-messages'

function checkNoWatch(t: ExecutionContext, { gateways }: Scene): void {
  for (const replica of gateways.inside.replicas.values()) t.is(replica.status().watches, 0)
}

for (const [name, use] of Object.entries(SHARING_USES)) {
  test(name, async (t) => {
    const { world, gateways, machine, client: one } = await simulated(t)
    const two = await connectFrom(new ClientMachine(gateways, 'two'), gateways.connectString)
    await use(t, { one, two, until: (done) => world.until(done), cut: () => machine.cut() })
  })
}

test('a write gets its result if its answer was lost and its batch was compacted', async (t) => {
  const { world, machine, client, other } = await simulated(t, { sessionTimeout: 30_000 })
  const [mine, theirs] = [new Store(client, '/s'), new Store(other, '/s')]
  await mine.add('n')
  machine.silence('down')
  await theirs.add('n')
  const adding = mine.add('n')
  await world.until(() => theirs.get('n') === 3)
  machine.isolate()
  await theirs.add('n')
  await world.until(() => namesIn(other, '/s').length === 1)
  machine.heal()
  t.is(await adding, 3)
  t.is(mine.get('n'), 4)
})

test('a client keeps the copy of an empty store until close, and drops that of any store', async (t) => {
  const scene = await simulated(t)
  const { world, client } = scene
  const store = await new Store(client, '/s').ready()
  await world.advance(5000)
  t.is(store.size, 0)
  await store.set('lasting', 1)
  store.close()
  await world.advance(40_000)
  checkNoWatch(t, scene)
  t.is((await store.ready()).get('lasting'), 1)
})

test('clients remove the results of writers that have ended', async (t) => {
  const { world, gateways, client, other } = await simulated(t, { sessionTimeout: 2000 })
  const job = await new ClientMachine(gateways, 'job').connect({ sessionTimeout: 2000 })
  await new Store(job, '/s').set('key', 1, { ttl: 1000 })
  await job.close()
  const store = await new Store(client, '/s').ready()
  await world.advance(15_000)
  t.deepEqual(namesIn(other, '/s'), [])
  store.close()
})

test('a replica keeps its messages only while a client subscribes', async (t) => {
  const scene = await simulated(t)
  const { world, client, other } = scene
  const topic = new Topic(other, '/topic')
  const near = topic.subscribe()
  await topic.publish(0)
  const far = await new Topic(client, '/topic').subscribe().ready()
  await Promise.all(
    [1, 2, 3].map((n) => topic.publish(n, { signal: new AbortController().signal })),
  )
  for (const n of [1, 2, 3]) t.is((await far.next()).value, n)
  t.like(topicOf(other, '/topic'), { data: '3' })
  await world.advance(12_000)
  t.deepEqual(namesIn(other, MESSAGES), ['subscribers'])
  await topic.publish(4)
  t.is((await far.next()).value, 4)
  await far.return()
  await world.advance(100)
  await topic.publish(5)
  t.false(namesIn(other, MESSAGES).some((name) => name.startsWith('kept-')))
  for (const n of [0, 1, 2, 3, 4, 5]) t.is((await near.next()).value, n)
  await near.return()
  await world.advance(11_000)
  checkNoWatch(t, scene)
})

test('a client is told of a message that was deleted while it had no connection', async (t) => {
  const { world, machine, client, other } = await simulated(t)
  const messages = await new Topic(client, '/topic').subscribe().ready()
  machine.isolate()
  await new Topic(other, '/topic').publish(1)
  await other.delete(`${MESSAGES}/${namesIn(other, MESSAGES).sort()[0]}`)
  await world.advance(100)
  machine.heal()
  await t.throwsAsync(messages.next(), { code: 'MESSAGES_MISSED' })
})

test('a client is told of a last message that has come and gone between two reads', async (t) => {
  const { machine, client, other } = await simulated(t)
  const messages = await new Topic(client, '/topic').subscribe().ready()
  machine.delayMs = { up: 300, down: 0 }
  await new Topic(other, '/topic').publish(1)
  await other.delete(`${MESSAGES}/${namesIn(other, MESSAGES).sort()[0]}`)
  await t.throwsAsync(messages.next(), { code: 'MESSAGES_MISSED' })
})

test('a client that may no longer read a topic still unregisters', async (t) => {
  const { world, machine, client, other } = await simulated(t)
  const messages = await new Topic(client, '/topic').subscribe().ready()
  const subscribers = `${MESSAGES}/subscribers`
  const [name] = namesIn(other, subscribers)
  const withoutRead = [{ scheme: 'world', id: 'anyone', perms: 30 }]
  for (const path of [MESSAGES, subscribers]) await other.setACL(path, withoutRead)
  machine.cut()
  await world.advance(3000)
  await messages.return()
  await world.advance(1000)
  t.is(other.existsSync(`${subscribers}/${name}`), null)
})
