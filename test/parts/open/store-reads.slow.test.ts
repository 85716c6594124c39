// What the reads of a store see and wait for, with each value of the option `consistency`.
import test from 'ava'
import { open } from '../../../lib/index.js'
import { Store } from '../../../lib/recipes/index.js'
import { ensemble } from '../../virtual-time.js'
import { inBoth, services } from './support.js'

const LOCAL = { consistency: 'local' } as const

/** Passes a result on through many microtasks, as the layers of a framework do. */
async function throughLayers<T>(call: Promise<T>): Promise<T> {
  for (let layer = 0; layer < 50; layer++) await call
  return call
}

for (const consistency of [undefined, 'local'] as const) {
  const name = consistency ?? 'default'

  inBoth(test, `a ${name} read sees no write that is called after it`, async (t, { one }) => {
    const store = one.store<number>('s', { consistency, maxKeys: 1, evict: true })
    const writes = [
      () => store.set('a', 2),
      () => store.delete('a'),
      () => store.clear(),
      () => store.set('evicts', 2),
      () => store.update('a', () => 2),
    ]
    for (const write of writes) {
      for (const isFlushed of [false, true]) {
        await store.set('a', 1)
        const calls = [store.get('a'), store.entries(), write()]
        if (isFlushed) await one.zk.sync()
        t.deepEqual((await Promise.all(calls)).slice(0, 2), [1, [['a', 1]]])
      }
    }
  })

  inBoth(test, `a ${name} read arrives before the news of a later write`, async (t, { one }) => {
    const store = one.store<number>('s', { consistency, maxKeys: 1, evict: true })
    const writes: (() => Promise<unknown>)[] = [
      () => store.set('a', 2),
      () => store.clear(),
      () => store.set('evicts', 2),
      () => store.update('a', () => 2),
    ]
    let seen: unknown[] = []
    store.onChange(() => seen.push('event'), { key: 'a' })
    for (const write of writes) {
      await store.set('a', 1)
      seen = []
      await Promise.all([
        throughLayers(store.get('a')).then((value) => seen.push(value)),
        write().then(() => seen.push('written')),
      ])
      t.deepEqual(seen, [1, 'event', 'written'])
    }
  })

  inBoth(test, `an update's function can make a ${name} read of its key`, async (t, both) => {
    const stores = [both.one, both.two].map((each) => each.store<number>('s', { consistency }))
    const sums = await Promise.all(
      stores.map((store) => store.update('a', (sum = 0) => store.get('a').then(() => sum + 1))),
    )
    t.is(Math.max(...sums), 2)
  })

  inBoth(test, `a ${name} read obeys its signal, and ends with its session`, async (t, { one }) => {
    const store = one.store('s', { consistency })
    await store.set('a', 1)
    await t.throwsAsync(store.get('a', { signal: AbortSignal.abort(new Error('no')) }), {
      message: 'no',
    })
    await t.throwsAsync(store.get('a', { timeout: -1 }), { code: 'BAD_ARGUMENTS' })
    const reading = store.get('a')
    await one.zk.drain()
    t.is(await reading, 1)
    void store.get('a')
    await t.throwsAsync(store.get('a'), { code: 'SESSION_CLOSED' })
  })
}

inBoth(test, 'results and events of one batch alternate', async (t, { world, one }) => {
  const store = one.store<number>('s')
  await store.set('a', 0)
  const seen: string[] = []
  store.onChange(({ value }) => seen.push(`event ${value}`))
  for (let left = 2; left > 0; left--) {
    void throughLayers(store.get('a')).then((value) => seen.push(`get ${value}`))
    void store.add('a').then((value) => seen.push(`add ${value}`))
  }
  await world.until(() => seen.length === 6)
  t.deepEqual(seen, ['get 0', 'event 1', 'add 1', 'get 1', 'event 2', 'add 2'])
})

inBoth(test, 'a loop of local reads gets no value that an event has replaced', async (t, both) => {
  const store = both.one.store<number>('s', LOCAL)
  await store.set('a', 0)
  let [reported, outdated] = [0, 0]
  store.onChange(({ value = 0 }) => (reported = value))
  for (let next = 1; next <= 5; next++) {
    void both.two.store('s').set('a', next)
    for (let value = 0; value < next; outdated += Number(value < reported))
      value = (await store.get('a'))!
  }
  t.is(outdated, 0)
})

inBoth(test, 'a linearizable read sees the earlier calls of its key', async (t, { one, two }) => {
  const store = one.store<number>('s')
  await two.store('s').set('a', 1)
  const reads = [store.get('a')]
  for (const write of [() => store.add('a'), () => store.clear(), () => store.add('a', 3)]) {
    void write()
    reads.push(store.get('a'))
  }
  void store.update('a', () => 4)
  reads.push(store.get('a'))
  t.deepEqual(await Promise.all(reads), [1, 2, undefined, 3, 4])
  const [, value] = await Promise.all([store.update('a', () => 5), store.get('a'), one.zk.sync()])
  t.is(value, 5)
})

inBoth(test, 'a linearizable read overtakes the writes of other keys', async (t, { one }) => {
  const store = one.store('s')
  await store.set('a', 1)
  const writing = Promise.all(Array.from({ length: 6 }, () => store.set('b', 'x'.repeat(200_000))))
  t.is(await Promise.race([writing, store.get('a')]), 1)
  await writing
})

inBoth(test, 'a loop of local reads lets a write arrive', async (t, { one, two }) => {
  const store = one.store('s', LOCAL)
  await store.get('a')
  void two.store('s').set('a', 1)
  let reads = 0
  while (reads < 100_000 && !(await store.has('a'))) reads += 1
  t.true(reads < 100_000)
})

test('a loop of local reads ends when its replica is killed', async (t) => {
  const { world, one } = await services(t, 'replicas')
  const store = one.store('s', LOCAL)
  const loop = async (): Promise<void> => {
    for (;;) await store.get('a')
  }
  const ended = t.throwsAsync(loop, { code: 'REPLICA_FAILED' })
  await world.advance(10)
  await world.kill(2)
  await ended
})

inBoth(test, 'only local reads are answered during an outage', async (t, { world, one }) => {
  const [local, linearizable] = [
    one.store('s', LOCAL),
    one.store('s', { consistency: 'linearizable' }),
  ]
  await local.set('a', 1)
  await world.partition([1], [2], [3])
  await t.throwsAsync(linearizable.get('a'), { any: true, name: 'TimeoutError' })
  await world.advance(40_000)
  t.is(await local.get('a'), 1)
  const waiting = linearizable.get('a', { timeout: Infinity })
  await world.heal()
  t.is(await waiting, 1)
})

test('a linearizable read without an answer ends when its session is closed', async (t) => {
  const { world, one } = await services(t, 'replicas')
  await world.partition([1], [2], [3])
  const reading = one.store('s').get('a', { timeout: Infinity })
  await world.advance(10)
  await one.zk.close()
  await t.throwsAsync(reading, { code: 'SESSION_CLOSED' })
})

test('a clock that steps back brings no expired key back to local reads', async (t) => {
  await using world = await ensemble({ seed: 1 })
  const session = await world.join(1, { resume: true })
  const store = (await open({ session })).store('s', LOCAL)
  await store.set('a', 1, { ttl: 100 })
  await world.advance(200)
  t.false(await store.has('a'))
  const wall = session.clock.wall.bind(session.clock)
  session.clock.wall = () => wall() - 60_000
  t.false(await store.has('a'))
  await store.set('a', 2, { ttl: 100 })
  t.is(await store.get('a'), 2)
})

test('an unknown consistency is refused', async (t) => {
  const { one } = await services(t, 'replicas')
  t.throws(() => one.store('s', { consistency: 'strong' as never }), { code: 'BAD_ARGUMENTS' })
})

inBoth(
  test,
  'a linearizable read stays between two updates, through a request and a drain',
  async (t, { one }) => {
    const store = one.store<number>('s')
    await store.set('k', 0)
    const add = () => store.update('k', (n = 0) => n + 1)
    const calls = Promise.all([add(), store.get('k'), add(), store.get('k')])
    await Promise.all([one.topic('t').publish(1), one.zk.drain()])
    t.deepEqual(await calls, [1, 1, 2, 2])
  },
)

inBoth(test, 'each listing between writes gets its own copy of the values', async (t, { one }) => {
  const store = one.store<number[]>('s')
  await Promise.all([store.set('same', [0]), store.set('k', [0])])
  const [first, , second] = await Promise.all([
    store.entries(),
    store.set('k', [1]),
    store.entries(),
    store.clear(),
  ])
  t.deepEqual(
    [first[1], second[1]],
    [
      ['k', [0]],
      ['k', [1]],
    ],
  )
  t.not(first[0]![1], second[0]![1])
})

inBoth(test, 'no sync or lock overtakes the events that wait for a read', async (t, { one }) => {
  const [store, other] = [one.store<number>('s'), one.store<number>('other')]
  await Promise.all([store.set('a', 0), other.set('a', 0)])
  let reported: number | undefined
  store.onChange(({ value }) => (reported = value))
  const calls: (() => Promise<unknown>)[] = [
    () => one.zk.sync(),
    () => one.lock('l', () => t.is(reported, 2)),
    () => other.set('a', 1),
  ]
  for (const [index, later] of calls.entries()) {
    const earlier = Promise.all([store.get('a'), store.set('a', index + 1)])
    await later()
    t.is(reported, index + 1)
    await earlier
  }
})

inBoth(
  test,
  'the version of a value that its own batch overwrites is outdated',
  async (t, { one }) => {
    const store = one.store<number>('s')
    await store.set('a', 0)
    for (const key of ['a', 'other']) {
      const [, entry] = await Promise.all([store.set('a', 1), store.entry('a'), store.set(key, 2)])
      t.is(entry!.value, 1)
      t.is(await store.set('a', 3, { ifVersion: entry!.version }), key === 'other')
    }
  },
)

inBoth(test, 'a new listener gets no held event of an earlier change', async (t, { one }) => {
  const store = one.store<number>('s')
  const recipe = new Store<number>(one.zk, store.path)
  await store.set('a', 0)
  const inner: unknown[] = []
  recipe.on('change', ({ value }) => {
    if (value === 1) recipe.on('change', (change) => inner.push(change.value))
  })
  // The first read waits for this write, and so for the batch with the additions.
  void store.set('a', 0)
  const calls = [1, 2, 3].flatMap(() => [store.get('a'), store.add('a')])
  await calls[0]
  t.is(recipe.get('a'), 3)
  const late: unknown[] = []
  recipe.on('change', ({ value }) => late.push(value))
  for (const key of ['a', undefined]) store.onChange(({ value }) => late.push(value), { key })
  await Promise.all(calls)
  await store.add('a')
  t.deepEqual(late, [4, 4, 4])
  t.deepEqual(inner, [2, 3, 4], 'a listener that a listener adds gets the events from there on')
})

inBoth(test, 'writes resolve in order if only a later one waits for a read', async (t, { one }) => {
  const store = one.store<number>('s')
  store.onChange(() => undefined)
  for (let round = 0; round < 20; round++) {
    const resolved: number[] = []
    const set = (value: number) => store.set('a', value).then(() => resolved.push(value))
    const other = () => one.zk.exists('/')
    await Promise.all([set(1), other(), store.get('a'), set(2), other()])
    t.deepEqual(resolved, [1, 2])
  }
})

inBoth(test, "a watch fires before a store's event of a later write", async (t, { one }) => {
  const [store, zk] = [one.store<number>('s'), one.zk.patient]
  await Promise.all([store.set('a', 0), zk.create('/a', '')])
  const events: string[] = []
  store.onChange(({ key }) => key === 'later' && events.push('store'))
  await zk.addWatch('/a', 'persistent', () => void events.push('watch'))
  for (let round = 0; round < 20; round++) {
    await Promise.all([store.add('a'), zk.setData('/a', ''), store.add('later'), zk.sync()])
    t.deepEqual(events.splice(0), ['watch', 'store'])
  }
})

inBoth(test, "a watch that waits for a read precedes a store's later event", async (t, { one }) => {
  const [store, zk] = [one.store<number>('s'), one.zk.patient]
  await Promise.all([store.set('a', 0), zk.create('/a', '')])
  const seen: string[] = []
  store.onChange(({ key }) => key === 'later' && seen.push('store'))
  await zk.addWatch('/a', 'persistent', () => void seen.push('watch'))
  for (let round = 0; round < 20; round++) {
    await Promise.all([
      store.add('a'),
      throughLayers(zk.getData('/a')).then(() => seen.push('read')),
      zk.setData('/a', ''),
      store.add('later'),
      zk.sync(),
    ])
    t.deepEqual(seen.splice(0), ['read', 'watch', 'store'])
  }
})

inBoth(test, "a store's write behind a read overtakes no znode's write", async (t, { one }) => {
  const [store, zk] = [one.store<number>('s'), one.zk.patient]
  await Promise.all([store.set('a', 0), zk.create('/a', '')])
  store.onChange(() => undefined)
  for (let round = 0; round < 20; round++) {
    const seen: string[] = []
    await Promise.all([
      store.add('b'),
      zk.setData('/a', '').then(() => seen.push('znode')),
      store.get('a'),
      store.add('a').then(() => seen.push('store')),
      zk.sync(),
    ])
    t.deepEqual(seen, ['znode', 'store'])
  }
})

inBoth(test, "an update's function sees no value whose event is held", async (t, { one }) => {
  const store = one.store<number>('s')
  const recipe = new Store<number>(one.zk, store.path)
  await store.set('a', 0)
  const seen: string[] = []
  store.onChange(({ value }) => seen.push(`event ${value}`))
  const change = (value = 0): number => (seen.push(`update ${value}`), value + 1)
  await Promise.all([store.get('a').then(() => recipe.update('a', change)), store.set('a', 1)])
  t.deepEqual(seen, ['event 1', 'update 1', 'event 2'])
})

inBoth(test, 'an update aborted behind a held event rejects at once', async (t, { one }) => {
  const store = one.store<number>('s')
  const recipe = new Store<number>(one.zk, store.path)
  await store.set('a', 0)
  const controller = new AbortController()
  const { signal } = controller
  const seen: string[] = []
  store.onChange(({ value }) => seen.push(`event ${value}`))
  const aborting = store.get('a').then(async () => {
    const updating = recipe.update('a', () => seen.push('function'), { signal })
    // The update reaches its wait in these microtasks, and the event is held until they end.
    await throughLayers(Promise.resolve())
    controller.abort()
    await t.throwsAsync(updating, { any: true, name: 'AbortError' })
    seen.push('rejection')
  })
  await Promise.all([aborting, store.set('a', 1)])
  t.deepEqual(seen, ['rejection', 'event 1'])
  t.is(await recipe.update('a', (value = 0) => value + 1), 2)
})

inBoth(test, 'an update begins no attempt after an abort', async (t, { one }) => {
  const recipe = new Store<number>(one.zk, '/s')
  await recipe.ready()
  for (let microtasks = 0; microtasks < 10; microtasks++) {
    const controller = new AbortController()
    const { signal } = controller
    const updating = recipe.update('a', () => (t.false(signal.aborted), 1), { signal })
    for (let passed = 0; passed < microtasks; passed++) await Promise.resolve()
    controller.abort()
    await t.throwsAsync(updating, { any: true })
  }
})
