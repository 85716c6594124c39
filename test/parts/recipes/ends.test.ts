// Waiting calls of recipes when their session or their object ends.
import { setImmediate } from 'node:timers/promises'
import test from 'ava'
import {
  Barrier,
  Config,
  ConfigSet,
  DoubleBarrier,
  Lock,
  PersistentEphemeral,
  Queue,
  Rendezvous,
} from '../../../lib/recipes/index.js'
import { codeOf, namesIn, scene } from './support.js'
import { schema } from '../../schema.js'

test('a dropped waiting promise causes no unhandled rejection when the session ends', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two, three] = sessions
  await new Barrier(three, '/barrier').close({ ephemeral: true })
  const dropped = [one, two].map((session): Promise<unknown>[] => {
    const queue = new Queue(session, '/queue')
    // This one outlives an expiry, so it may still wait at the end.
    void new PersistentEphemeral(session.replica, '/barrier', 'x').ready()
    return [
      queue.take(),
      queue.takeLocked(),
      queue.consume(() => undefined),
      new Barrier(session, '/barrier').wait(),
      new DoubleBarrier(session, '/double', 5).enter(),
      new Rendezvous(session, '/meet').wait(),
      new Config(session, '/config', { validate: schema(String) }).ready(),
      new ConfigSet(session, '/set', { ready: true }).ready(),
    ]
  })
  await world.advance(100)
  await world.expire(two)
  await one.close()
  await world.advance(100)
  // The promises have no handler until now. An unhandled rejection would make this file fail.
  await setImmediate()
  const codes = await Promise.all(dropped.map((calls) => Promise.all(calls.map(codeOf))))
  t.deepEqual(
    codes.map((each) => [...new Set(each)]),
    [['SESSION_CLOSED'], ['SESSION_EXPIRED']],
  )
})

test('a dropped take from a queue causes no unhandled rejection when the queue closes', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/queue')
  const dropped = queue.consume(() => undefined)
  await world.advance(100)
  queue.close()
  await world.advance(100)
  await setImmediate()
  t.is(await codeOf(dropped), 'SESSION_CLOSED')
})

test('a lock that is disposed of while it is being acquired is released', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  await one.create('/a')
  for (let microtasks = 0; microtasks < 12; microtasks += 1) {
    const lock = new Lock(one, '/a')
    const trying = lock.tryAcquire().catch(() => undefined)
    await one.exists('/a')
    for (let step = 0; step < microtasks; step += 1) await Promise.resolve()
    await lock[Symbol.asyncDispose]()
    const handle = await trying
    t.false(handle?.held ?? false)
    await world.advance(100)
    t.deepEqual(namesIn(one, '/a'), [])
  }
})
