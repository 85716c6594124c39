// The console shows values that JSON cannot hold as text.
import test from 'ava'
import { open } from '../../../lib/index.js'
import { scene } from './console-scene.js'

const VALUE = { at: new Date(0), ids: new Set([1n]) }
const SHOWN = '{ at: 1970-01-01T00:00:00.000Z, ids: Set(1) { 1n } }'

test('the console shows the typed value of a key, a job, its progress and its result', async (t) => {
  const { zk, api } = await scene(t)
  const shared = await open({ session: zk })
  await shared.store('s').set('k', VALUE)
  t.deepEqual(await api('store?path=/stores/s&key=k'), { isFound: true, typed: SHOWN })

  const queue = shared.queue('q')
  await queue.put(VALUE, { id: 'a' })
  queue.work((value, item) => (item.progress(value), value), { keepCompleted: { count: 1 } })
  await queue.result('a')
  const { items } = await api('queue?path=/queues/q&state=completed')
  t.like(items[0], { data: SHOWN, progress: { data: SHOWN }, result: { data: SHOWN } })
})

test('the console shows a large value and a large job', async (t) => {
  const { zk, api } = await scene(t)
  const shared = await open({ session: zk })
  const text = 'x'.repeat(1_100_000)
  await shared.store('s').set('k', text)
  t.true((await api('store?path=/stores/s&key=k')).value === text)
  await shared.queue('q').put(text)
  const { items } = await api('queue?path=/queues/q&state=waiting')
  t.regex(items[0].data, /^"x{100}/)
  t.regex(JSON.stringify((await api('overview')).stores), /"bytes":1100\d{3}\b/)
})
