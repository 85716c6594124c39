// An object that JSON turns into {} is kept as bytes, or causes a warning.
import test from 'ava'
import { forgetWarnings } from '../../../lib/app/api/warning.js'
import { ConfigSet, Store } from '../../../lib/recipes/index.js'
import { warningsLike } from '../../support.js'
import { services } from './support.js'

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

test.serial('a write of a value that JSON empties succeeds, and warns once', async (t) => {
  const { one } = await services(t, 'replicas')
  const warnings = warningsLike(t, /JSON turns its \w+ into/)
  const settings = await one.settings<unknown>('s', { initial: 0 })
  const writes: ((value: unknown) => Promise<unknown>)[] = [
    (value) => one.store('s').set('k', value),
    (value) => one.queue('q').put(value),
    (value) => one.topic('t').publish(value),
    (value) => settings.set(value),
    (value) => new ConfigSet(one.zk, '/set').change({ value }),
  ]
  const values = [
    new Map([[1, 2]]),
    new Error('lost'),
    [{ a: new ArrayBuffer(1) }],
    { a: [null, Promise.resolve()] },
  ]
  for (const [index, write] of writes.entries()) {
    forgetWarnings()
    for (const value of [...values, ...values]) await write(value)
    t.is((await warnings()).length, (index + 1) * values.length)
  }
})

test.serial('a value that loses nothing causes no warning, and its getters run once', async (t) => {
  const { one } = await services(t, 'replicas')
  forgetWarnings()
  const warnings = warningsLike(t, /JSON turns/)
  let reads = 0
  await one.store('s').set('k', {
    parts: [
      {},
      [],
      Object.create(null),
      Object(1),
      new Date(),
      { set: new Set([1]), toJSON: () => [1] },
    ],
    get reads() {
      return ++reads
    },
  })
  const sets = new Store<Iterable<number>>(one.zk, '/sets', {
    validate: (list) => new Set(list as number[]),
  })
  await sets.set('k', [1])
  await sets.update('k', (set) => [...set!, 2])
  t.deepEqual([reads, await warnings()], [1, []])
})
