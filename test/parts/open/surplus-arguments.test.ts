// A call with more arguments than it takes is refused, because it would drop them.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { open } from '../../../lib/index.js'
import type { Shared } from '../../../lib/index.js'
import { Queue, Store } from '../../../lib/recipes/index.js'
import { ensemble } from '../../virtual-time.js'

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
