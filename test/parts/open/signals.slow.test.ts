/** What all calls do with a signal. */
import test from 'ava'
import { join } from '../../../lib/index.js'
import { Config, Counter, Lock, Queue, Semaphore, Store } from '../../../lib/recipes/index.js'
import { temporaryDirectory } from '../../support.js'
import { inBoth, schema } from './support.js'

/** As of the package abort-controller, which has neither `reason` nor `throwIfAborted`. */
const polyfilled = () => ({
  signal: Object.assign(new EventTarget(), { aborted: false }) as AbortSignal,
})

test.serial('join accepts the signal of a polyfill', async (t) => {
  const zk = await join({ dir: temporaryDirectory(t), ...polyfilled() })
  t.teardown(() => zk.close())
  t.is(await zk.create('/a'), '/a')
})

inBoth(test, 'recipes accept the signal of a polyfill', async (t, { one }) => {
  const { zk } = one
  const config = new Config(zk, '/config', { initial: 1, validate: schema(Number) })
  const results = [
    await new Store<number>(zk, '/store').update('key', () => 1, polyfilled()),
    await config.update((value) => value + 1, polyfilled()),
    await new Counter(zk, '/counter').add(3, polyfilled()),
    await new Lock(zk, '/lock').with(() => 4, polyfilled()),
    await one.lock('lock', () => 5, polyfilled()),
    await new Queue(zk, '/queue').put('job', polyfilled()).then(() => 6),
  ]
  t.deepEqual(results, [1, 2, 3, 4, 5, 6])
})

inBoth(test, 'no function of a lock starts after its signal was aborted', async (t, { one }) => {
  const { zk } = one
  const semaphore = new Semaphore(zk, '/semaphore', 3)
  for (const hold of [
    (name: string, run: () => void, signal: AbortSignal) => one.lock(name, run, { signal }),
    (name: string, run: () => void, signal: AbortSignal) =>
      new Lock(zk, `/${name}`).with(run, { signal }),
    (_: string, run: () => void, signal: AbortSignal) => semaphore.with(run, { signal }),
  ]) {
    const names = ['a', 'b', 'c']
    for (const name of names) await hold(name, () => undefined, new AbortController().signal)
    const others = new AbortController()
    const outcomes = await Promise.allSettled(
      names.map((name) => hold(name, () => others.abort(), others.signal)),
    )
    t.is(outcomes.filter(({ status }) => status === 'fulfilled').length, 1)
    // The locks that were granted too late are free again.
    await Promise.all(
      names.map((name) => hold(name, () => undefined, new AbortController().signal)),
    )
  }
})

inBoth(test, 'neither a rerun of an update nor a job starts after an abort', async (t, { one }) => {
  const reason = new Error('enough')
  const store = one.store<number[]>('lists')
  const settings = await one.settings('list', { initial: [1] })
  await store.set('key', [1])
  for (const update of [store.update.bind(store, 'key'), settings.update.bind(settings)]) {
    const controller = new AbortController()
    let runs = 0
    const change = (list?: number[]): number[] => {
      runs += 1
      controller.abort(reason)
      list!.push(2)
      return list!
    }
    await t.throwsAsync(update(change, { signal: controller.signal }), { is: reason })
    t.is(runs, 1)
  }

  const queue = new Queue(one.zk, '/queue')
  for (const job of ['a', 'b', 'c']) await queue.put(job)
  const controller = new AbortController()
  const jobs: string[] = []
  const consumer = (data: Buffer): void => (jobs.push(String(data)), controller.abort(reason))
  await t.throwsAsync(queue.consume(consumer, { concurrency: 3, signal: controller.signal }), {
    is: reason,
  })
  t.deepEqual([jobs, String(await queue.take())], [['a'], 'b'])
})
