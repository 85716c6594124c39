// A value comes back as it was written, or the write is refused.
import test from 'ava'
import { isDeepStrictEqual } from 'node:util'
import { Random } from '../../../lib/core/base/random.js'
import type { Shared } from '../../../lib/index.js'
import { Config, ConfigSet, GroupMembership, Store, Topic } from '../../../lib/recipes/index.js'
import { generatedValue } from '../api/generated-values.js'
import { inBoth, services, schema } from './support.js'

const SEEDS = 25
const KEEP = { keepCompleted: { count: 10 } }
const asIs = (value: unknown): unknown => value
const WITH_DEFAULT = { validate: schema(({ value }: { value: unknown }) => ({ value, n: 1 })) }

/** Writes the value as `one`, and resolves with what `two` reads. `name` is unused so far. */
type RoundTrip = (one: Shared, two: Shared, name: string, value: unknown) => Promise<unknown>

async function nextJob(shared: Shared, name: string): Promise<unknown> {
  const jobs: unknown[] = []
  const worker = shared.queue(name).work((job) => void jobs.push(job))
  await new Promise((resolve) => worker.on('completed', resolve))
  await worker.stop()
  return jobs[0]
}

const ROUND_TRIPS: Record<string, RoundTrip> = {
  async 'set of a store'(one, two, name, value) {
    await one.store('s').set(name, value)
    return two.store('s').get(name)
  },
  async 'update of a store'(one, two, name, value) {
    await one.store('s').update(name, () => value)
    await two.store('s').update(name, asIs)
    return one.store('s').get(name)
  },
  async 'a job'(one, two, name, value) {
    await one.queue(name).put(value)
    return nextJob(two, name)
  },
  async 'a replaced job'(one, two, name, value) {
    await one.queue(name).put(0, { id: 'a' })
    await one.queue(name).put(value, { id: 'a', replace: true })
    return (await two.queue(name).get('a'))?.value
  },
  async 'a scheduled job'(one, two, name, value) {
    await one.queue(name).schedule('a', { every: 1000 }, value)
    const job = await nextJob(two, name)
    await one.queue(name).unschedule('a')
    return job
  },
  async 'a dead letter'(one, two, name, value) {
    await one.queue(name).put(value, { id: 'a', attempts: 1 })
    const worker = one.queue(name).work(() => Promise.reject(new Error('fails')))
    await Promise.allSettled([one.queue(name).result('a')])
    await worker.stop()
    return (await two.queue(name).deadLetters())[0]?.value
  },
  async 'a result'(one, two, name, value) {
    await one.queue(name).put(0, { id: 'a' })
    const worker = one.queue(name).work(() => value, KEEP)
    const result = two.queue(name).result('a')
    await Promise.allSettled([result])
    await worker.stop()
    return result
  },
  async progress(one, two, name, value) {
    await one.queue(name).put(0, { id: 'a', attempts: 1 })
    let refusal: unknown
    const worker = one.queue(name).work(async (_, item) => {
      await Promise.resolve()
        .then(() => item.progress(value))
        .catch((error: unknown) => (refusal = error))
      return (await one.queue(name).get('a'))?.progress
    }, KEEP)
    const whileRunning = await two.queue(name).result('a')
    await worker.stop()
    if (refusal !== undefined) throw refusal
    const afterwards = (await two.queue(name).withResults().get('a'))?.progress
    return isDeepStrictEqual(whileRunning, afterwards) ? afterwards : { whileRunning, afterwards }
  },
  async settings(one, two, name, value) {
    await (await one.settings<unknown>(name, { initial: 0 })).set(value)
    return (await two.settings<unknown>(name, { initial: 0 })).update(asIs)
  },
  async 'initial settings'(one, _two, name, value) {
    return (await one.settings(name, { initial: value })).value
  },
  async 'a topic'(one, two, name, value) {
    let deliver: (message: unknown) => void
    const message = new Promise((resolve) => (deliver = resolve))
    const subscription = await two.topic(name).subscribe(deliver!).ready()
    await one.topic(name).publish(value)
    await message
    await subscription.stop()
    return message
  },
  async 'a store with a schema'(one, two, name, value) {
    await one.store('checked', WITH_DEFAULT).set(name, { value })
    await two.store('checked', WITH_DEFAULT).update(name, (old) => old!)
    return (await one.store('checked', WITH_DEFAULT).get(name))?.value
  },
  async 'a Store'(one, two, name, value) {
    await new Store(one.zk, '/store').set(name, value)
    await (await new Store(two.zk, '/store').ready()).update(name, asIs)
    return (await new Store(one.zk, '/store').ready()).get(name)
  },
  async 'a Topic'(one, two, name, value) {
    const subscription = new Topic(two.zk, `/${name}`).subscribe()
    await subscription.ready()
    await new Topic(one.zk, `/${name}`).publish(value)
    for await (const message of subscription) return message
    throw new Error('the subscription has ended')
  },
  async 'the initial value of a Config'(one, two, name, value) {
    await new Config(one.zk, `/${name}`, { validate: () => true, initial: value }).ready()
    return new Config(two.zk, `/${name}`, { validate: () => true }).update(asIs)
  },
  async 'updated metadata'(one, two, name, value) {
    await (await new GroupMembership(one.zk, `/${name}`).join(0, { name })).update(value)
    return (await new GroupMembership(two.zk, `/${name}`).ready()).members.get(name)?.metadata
  },
  async 'a Config'(one, two, name, value) {
    await new Config(one.zk, `/${name}`, { validate: schema(asIs) }).set(value)
    return new Config(two.zk, `/${name}`, { validate: schema(asIs) }).ready()
  },
  async 'a ConfigSet'(one, two, name, value) {
    await new ConfigSet(one.zk, `/${name}`).change({ value })
    return (await new ConfigSet(two.zk, `/${name}`).ready())['value']
  },
  async "a member's metadata"(one, two, name, value) {
    await new GroupMembership(one.zk, `/${name}`).join(value, { name })
    return (await new GroupMembership(two.zk, `/${name}`).ready()).members.get(name)?.metadata
  },
}

for (const [kind, roundTrip] of Object.entries(ROUND_TRIPS))
  inBoth(
    test,
    `any value comes back equal or is refused: ${kind}`,
    async (t, { one, two }) => {
      for (let seed = 1; seed <= SEEDS; seed++) {
        const { value, isStorable } = generatedValue(new Random(seed))
        const reading = roundTrip(one, two, `n${seed}`, value)
        if (isStorable) t.deepEqual(await reading, value, `seed ${seed}`)
        else await t.throwsAsync(reading, { message: /cannot be stored/ }, `seed ${seed}`)
      }
    },
    1,
  )

test('validate gets the types that were written', async (t) => {
  const { one } = await services(t, 'replicas')
  const validate = (value: unknown): boolean => (value as { at: unknown }).at instanceof Date
  const value = { at: new Date(0) }
  const settings = await one.settings('s', { initial: value, validate })
  await one.store('s', { validate }).set('k', value)
  await one.queue('q', { validate }).put(value, { id: 'a' })
  await one.topic('t', { validate }).publish(value)
  await settings.set(value)
  t.deepEqual(await one.store('s').get('k'), value)
  t.deepEqual((await one.queue('q').get('a'))?.value, value)
  t.deepEqual(settings.value, value)
})

test('stores and topics take an ArrayBuffer or a DataView as bytes', async (t) => {
  const { one } = await services(t, 'replicas')
  const validate = (value: unknown): boolean => Buffer.isBuffer(value)
  const [store, topic] = [one.store('s', { validate }), one.topic('t', { validate })]
  for (const value of [
    Uint8Array.of(1, 2).buffer,
    new DataView(Uint8Array.of(0, 1, 2, 3).buffer, 1, 2),
  ]) {
    const message = new Promise((resolve) => topic.subscribe(resolve))
    await Promise.all([store.set('a', value), store.update('b', () => value), topic.publish(value)])
    for (const read of [store.get('a'), store.get('b'), message])
      t.deepEqual(await read, Buffer.of(1, 2))
  }
})
