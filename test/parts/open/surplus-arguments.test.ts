// A call with more arguments than it takes is refused, because it would drop them.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { open } from '../../../lib/index.js'
import type { Shared } from '../../../lib/index.js'
import { GroupMembership, Lock, Queue, Store } from '../../../lib/recipes/index.js'
import { ensemble } from '../../virtual-time.js'
import { KeyvStore } from '../../../lib/adapters/keyv.js'
import { SessionStore } from '../../../lib/adapters/express-session.js'
import { RateLimitStore } from '../../../lib/adapters/express-rate-limit.js'
import { inBoth } from './support.js'

const code = 'BAD_ARGUMENTS'
const nothing = (): void => undefined

async function alone(t: ExecutionContext): Promise<Shared> {
  const world = await ensemble({ size: 1, seed: 1 })
  t.teardown(() => world.close())
  return open({ session: await world.join(1, { resume: true }), connect: undefined })
}

/** Calls a method as a JavaScript program can. */
function call(object: object, name: string, ...args: unknown[]): Promise<unknown> {
  return Reflect.apply(Reflect.get(object, name), object, args)
}

test('add in the form of BullMQ is refused with the right form, and adds no job', async (t) => {
  const queue = (await alone(t)).queue('q')
  await t.throwsAsync(call(queue, 'add', 'clean up', {}, { delay: 1000 }), {
    code,
    message: 'too many arguments: expected add(value, options), but got 3',
  })
  t.like(await queue.counts(), { waiting: 0, delayed: 0 })
})

test('a surplus argument makes a call reject, or throw if it returns no promise', async (t) => {
  const shared = await alone(t)
  const refusal = { code, message: /^too many arguments/ }
  await t.throwsAsync(call(shared.store('s'), 'set', 'k', 1, undefined, 60), refusal)
  await t.throwsAsync(call(new Store(shared.zk, '/s'), 'delete', 'a', undefined, 'b'), refusal)
  await t.throwsAsync(call(new Queue(shared.zk, '/q'), 'put', 'name', {}, { delay: 1 }), refusal)
  t.throws(() => call(shared.topic('t'), 'subscribe', nothing, { once: true }), refusal)
  t.throws(() => call(shared, 'singleton', 's', nothing, { timeout: 1 }), refusal)
})

test('what forEach passes, and a trailing undefined, are no surplus arguments', async (t) => {
  const shared = await alone(t)
  const [topic, store] = [shared.topic('t'), shared.store('s')]
  for (const listeners of [[nothing], new Set([nothing])])
    t.notThrows(() => listeners.forEach(topic.subscribe.bind(topic)))
  t.notThrows(() => [nothing].forEach((...args) => void call(store, 'onChange', ...args)))
  t.is(await call(store, 'set', 'k', 1, undefined, undefined), true)
  await shared.close()
})

inBoth(test, 'locks, groups and sessions refuse surplus arguments', async (t, { one: { zk } }) => {
  const refusal = { code, message: /^too many arguments/ }
  t.throws(() => Reflect.construct(Lock, [zk, '/l', { timeout: 1 }]), refusal)
  await t.throwsAsync(call(new Lock(zk, '/l'), 'with', nothing, {}, 1000), refusal)
  await t.throwsAsync(call(new GroupMembership(zk, '/g'), 'join', 'name', {}, { port: 1 }), refusal)
  await t.throwsAsync(call(zk, 'create', '/a', '', undefined, 1), refusal)
  await t.throwsAsync(call(zk, 'getData', '/a', undefined, nothing), refusal)
  t.throws(() => call(zk.transaction(), 'create', '/a', '', undefined, 1), refusal)
  t.is(await zk.exists('/a'), null)
})

test('adapters refuse surplus arguments, but not those of map', async (t) => {
  const { zk } = await alone(t)
  const refusal = { code, message: /^too many arguments/ }
  const keyv = new KeyvStore(zk, '/keyv')
  await t.throwsAsync(call(keyv, 'set', 'k', 'v', undefined, 60), refusal)
  await t.throwsAsync(call(new RateLimitStore(zk, '/limit'), 'increment', 'k', 5), refusal)
  t.throws(() => call(new SessionStore(zk, '/sessions'), 'set', 'id', {}, 60, nothing), refusal)
  t.deepEqual(await Promise.all(['k', 'l'].map(keyv.has.bind(keyv))), [false, false])
})
