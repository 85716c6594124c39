// Which writes of a process wait for its large value in the same store or queue, and which do not.
import test from 'ava'
import type { SharedStore } from '../../../lib/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import { MIB, digestOf, isUploading, textOf } from '../recipes/log/large-support.js'
import { withVoters } from './support.js'

const inBoth = withVoters(1)
const LARGE = textOf(7 * MIB)
const [STORE, QUEUE] = ['/stores/s', '/queues/q']

const WRITES: Record<string, (store: SharedStore<string>) => Promise<unknown>> = {
  getOrLoad: (store) => store.getOrLoad('report', () => LARGE),
  update: (store) => store.update('report', () => LARGE),
}

for (const [call, write] of Object.entries(WRITES)) {
  inBoth(
    test.serial,
    `writes of other keys do not wait for a large value of ${call}`,
    async (t, { one, two, world, zk }) => {
      const store = one.store<string>('s')
      const writing = write(store)
      await world.until(() => isUploading(zk, STORE))
      const reading = store.get('report')
      await store.set('session', 'saved')
      t.true(isUploading(zk, STORE))
      await writing
      if (call === 'update') t.is(digestOf(await reading), digestOf(LARGE))
      t.is(digestOf(await two.store('s').get('report')), digestOf(LARGE))
    },
  )

  inBoth(
    test.serial,
    `a later deletion of its key outlasts a large value of ${call}`,
    async (t, { one, two, world, zk }) => {
      const store = one.store<string>('s')
      const writing = write(store)
      await world.until(() => isUploading(zk, STORE))
      await Promise.all([store.delete('report'), writing])
      t.false(await two.store('s').has('report'))
    },
  )
}

inBoth(test.serial, 'a load does not wait for a large set', async (t, { one, world, zk }) => {
  const store = one.store<string>('s')
  const writing = Promise.all([store.set('report', LARGE), store.set('ready', 'yes')])
  await world.until(() => isUploading(zk, STORE))
  const reading = Promise.all([store.get('report').then(digestOf), store.get('ready')])
  t.is(await store.getOrLoad('price', () => 'low'), 'low')
  t.true(isUploading(zk, STORE))
  t.deepEqual(await reading, [digestOf(LARGE), 'yes'])
  await writing
})

inBoth(test.serial, 'the calls of a store keep their order', async (t, { one, two, world }) => {
  const store = one.store<string>('s')
  const keys: string[] = []
  two.store('s').onChange(({ key }) => void keys.push(key))
  await world.advance(100)
  const text = textOf(2 * MIB)
  await Promise.all([
    store.getOrLoad('loaded', () => text),
    ...[text, 'b', text, 'd'].map((value, at) => store.set('abcd'[at]!, value)),
  ])
  await world.until(() => keys.length === 5)
  t.is(keys.filter((key) => key !== 'loaded').join(''), 'abcd')
})

inBoth(test.serial, 'a worker does not wait for a large job', async (t, { one, world, zk }) => {
  const queue = one.queue<string>('q')
  let completed = 0
  let adding: Promise<unknown> | undefined
  await queue.addAll(['a', 'b', 'c'].map((value) => ({ value })))
  const worker = queue.work(async () => {
    adding ??= queue.add(LARGE, { delay: 60_000 })
    if (completed === 0) await world.until(() => isUploading(zk, QUEUE))
  })
  worker.on('completed', () => void (completed += 1))
  await world.until(() => completed === 3)
  t.true(isUploading(zk, QUEUE))
  await adding
})

inBoth(test.serial, 'calls do not wait for a large result', async (t, { one, world, zk }) => {
  const queue = one.queue<string>('q').withResults<string>()
  const id = await queue.add('report')
  queue.work(() => LARGE, { keepCompleted: { count: 1 } })
  await world.until(() => isUploading(zk, QUEUE))
  await queue.add('next', { delay: 60_000 })
  t.like(await queue.counts(), { running: 1, delayed: 1 })
  t.is(digestOf(await queue.result(id)), digestOf(LARGE))
})

for (const end of ['done', 'requeue', 'bury'] as const) {
  inBoth(test.serial, `${end} waits for an earlier large job`, async (t, { one, two }) => {
    const queue = one.queue<string>('q')
    await queue.add('first')
    await new Promise((resolve) =>
      queue.work((_, job) => {
        void queue.add(LARGE, { id: 'next', delay: 60_000 })
        resolve(end === 'requeue' ? job.requeue({ delay: 60_000 }) : job[end]('why'))
      }),
    )
    t.is((await two.queue('q').get('next'))?.state, 'delayed')
  })
}

inBoth(
  test.serial,
  'done of the class Queue waits for an earlier large job',
  async (t, { two, zk }) => {
    const queue = new Queue(zk, QUEUE)
    await queue.put('first')
    const item = await queue.takeLocked()
    const adding = queue.put(LARGE, { delay: 60_000 })
    await item.done()
    t.like(await two.queue('q').counts(), { delayed: 1 })
    await adding
  },
)

inBoth(test.serial, 'a failure waits for the large update of its job', async (t, { one }) => {
  const queue = one.queue<string>('q').withResults<string>()
  const id = await queue.add('first', { retryDelay: 0 })
  const result = queue.result(id)
  queue.work((value, job) => {
    if (job.attempt > 1) return digestOf(value)!
    void job.update(LARGE)
    throw new Error('once more')
  })
  t.is(await result, digestOf(LARGE)!)
})
