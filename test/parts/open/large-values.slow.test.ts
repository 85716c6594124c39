// A value that is far too large is refused before it is copied or encoded.
import test from 'ava'
import { op } from '../../../lib/index.js'
import { Config, ConfigSet, GroupMembership } from '../../../lib/recipes/index.js'
import { services } from './support.js'

const TEXT = 'x'.repeat(9_000_000)
/** A refusal after the encoding has the exact size instead. */
const EARLY = { instanceOf: TypeError, code: 'DATA_TOO_LARGE', message: /has at least \d+ bytes/ }

test('each call refuses a far too large value without encoding it', async (t) => {
  const { one, zk } = await services(t, 'replicas')
  const settings = await one.settings<unknown>('s', { initial: 1 })
  const calls: ((value: unknown) => Promise<unknown>)[] = [
    (value) => one.queue('q').put(value),
    (value) => one.queue('q').schedule('a', { every: 1000 }, value),
    (value) => one.store('s').set('k', value),
    (value) => one.store('s').update('k', () => value),
    (value) => one.topic('t').publish(value),
    (value) => settings.set(value),
    (value) => settings.update(() => value),
    (value) => new Config(zk, '/config', { validate: () => true }).set(value),
    (value) => new ConfigSet(zk, '/set').change({ value }),
    (value) => new GroupMembership(zk, '/group').join(value),
  ]
  const witness = { enumerable: true, get: () => t.fail('the whole value was read') }
  const watched = (value: object): object => Object.defineProperty(value, 'witness', witness)
  const bytes = Buffer.alloc(TEXT.length)
  for (const call of calls)
    for (const value of [TEXT, watched({ body: TEXT }), watched({ files: [{ bytes }] })])
      await t.throwsAsync(call(value), EARLY, String(call))
  await t.throwsAsync(zk.create('/a', TEXT), EARLY)
  const ops = Array.from({ length: 20 }, () => op.setData('/a', bytes.subarray(0, 1_000_000)))
  await t.throwsAsync(zk.multi(ops), EARLY)
})

test('the error of validate comes before that of the size', async (t) => {
  const { one } = await services(t, 'replicas')
  const validate = (value: unknown): boolean => value !== TEXT
  const queue = one.queue<unknown>('q', { validate })
  const settings = await one.settings<unknown>('s', { initial: {}, validate })
  await settings.set({ hidden: 1 })
  const calls: ((value: unknown) => Promise<unknown>)[] = [
    (value) => queue.put(value),
    (value) => queue.schedule('a', { every: 1000 }, value),
    (value) => settings.set(value),
    (value) => settings.update(() => value),
  ]
  for (const call of calls) {
    await t.throwsAsync(call(TEXT), { code: 'BAD_DATA' }, String(call))
    await t.throwsAsync(call({ text: TEXT }), { code: 'DATA_TOO_LARGE' }, String(call))
  }
})

test('the check of a size counts only what is stored', async (t) => {
  const { one } = await services(t, 'replicas')
  const value = { shown: 1 }
  await one.store('s').set('k', Object.defineProperty(value, 'hidden', { value: TEXT }))
  t.deepEqual(await one.store('s').get('k'), { shown: 1 })
  const cycle: unknown[] = [TEXT.slice(0, 400_000)]
  cycle.push(cycle)
  await t.throwsAsync(one.store('s').set('k', cycle), { code: 'BAD_ARGUMENTS' })
  await t.notThrowsAsync(one.settings('s', { initial: { text: TEXT } }))
})
