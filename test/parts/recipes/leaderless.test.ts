// Recipes while there is no leader, and in a process whose state is old.
import test from 'ava'
import {
  Config,
  ConfigSet,
  Counter,
  DoubleBarrier,
  Lock,
  PersistentEphemeral,
} from '../../../lib/recipes/index.js'
import { reasonOf, scene } from './support.js'
import { schema } from '../../schema.js'

test('an abort ends every waiting call at once, even without a leader', async (t) => {
  const { world, sessions } = await scene(t, { sessionTimeout: 60_000 })
  const [one, two] = sessions
  const counter = new Counter(one, '/count')
  await counter.add(1)
  const barrier = new DoubleBarrier(one, '/double', 2)
  const other = new DoubleBarrier(two, '/double', 2)
  await Promise.all([barrier.enter(), other.enter()])
  const set = new ConfigSet(one, '/set', { ready: true })
  await set.replace({ a: 1 })
  await world.partition([1], [2], [3])
  const first = counter.add(1)
  first.catch(() => undefined)
  await world.advance(1)
  for (const wait of [
    (signal: AbortSignal) => counter.add(1, { signal }),
    (signal: AbortSignal) => new Lock(one, '/lock').acquire({ signal }),
    (signal: AbortSignal) => new Lock(one, '/lock').tryAcquire({ signal }),
    (signal: AbortSignal) => barrier.leave({ signal }),
    (signal: AbortSignal) => new DoubleBarrier(one, '/one', 1).enter({ signal }),
    (signal: AbortSignal) => set.replace({ a: 2 }, { signal }),
  ]) {
    const abort = new AbortController()
    const reason = reasonOf(wait(abort.signal))
    await world.advance(100)
    const at = world.now
    abort.abort('enough')
    t.is(await reason, 'enough', String(wait))
    t.is(world.now, at, String(wait))
  }
  await world.heal()
  t.is(await first, 2)
  await one.sync()
  t.is(counter.value, 2)
})

test('changes are based on the latest values, also in a process whose state is old', async (t) => {
  const { world, sessions } = await scene(t)
  const leader = world.leader ?? 1
  const behind = sessions[leader % 3]!
  const ahead = sessions[leader - 1]!
  const validate = (value: unknown): number => Number(value)
  for (let round = 0; round < 10; round += 1) {
    const path = `/${round}`
    const set = new ConfigSet(behind, path)
    await new ConfigSet(ahead, path).change({ a: 1, b: 1 })
    await set.change({ a: undefined })
    await behind.sync()
    t.deepEqual(set.values, { b: 1 })
    await new Config(ahead, `${path}/value`, { validate: schema(validate) }).set(1)
    t.is(
      await new Config(behind, `${path}/value`, { validate: schema(validate) }).update(
        (n) => n + 1,
      ),
      2,
    )
  }
})

test('a config for an ended session throws the reason', async (t) => {
  const { sessions } = await scene(t)
  const [one] = sessions
  await one.close()
  t.throws(() => new Config(one, '/a', { validate: schema(String) }), { code: 'SESSION_CLOSED' })
})

test('a PersistentEphemeral is created again also while too many requests are unsettled', async (t) => {
  const { world, sessions } = await scene(t, { sessionTimeout: 20_000 })
  const follower = (world.leader ?? 1) % 3
  const one = sessions[follower]!
  const two = sessions[(follower + 1) % 3]!
  const node = new PersistentEphemeral(one.replica, '/here', 'x', { sessionTimeout: 20_000 })
  const first = await node.ready()
  await world.partition([follower + 1])
  const flood = Array.from({ length: 20_000 }, () => node.session!.sync())
  await two.delete('/here')
  const updating = node.update('y')
  await world.heal()
  await updating
  await world.until(() => (node.token ?? 0) > first)
  t.is(one.getDataSync('/here', { encoding: 'utf8' }).data, 'y')
  const codes = (await Promise.allSettled(flood)).map(({ status }) => status)
  t.true(codes.includes('rejected'), 'too much was in flight')
})
