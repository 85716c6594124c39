// Values of 8 MiB at Apache ZooKeeper, also with a small `jute.maxbuffer`.
import { Queue, Store } from '../../../lib/recipes/index.js'
import { MIB, digestOf, textOf } from '../../parts/recipes/log/large-support.js'
import { eventually } from '../../support.js'
import { start, withApache } from './large-heap.js'

const TEXT = textOf(8 * MIB - 2)

for (const bytes of [0xf_ffff, 0x1_0000]) {
  withApache(`a store and a queue hold 8 MiB with a jute.maxbuffer of ${bytes}`, async (t) => {
    const open = await start(t, bytes)
    const [one, two] = [await open(), await open()]
    await new Store(one, '/s').set('k', TEXT)
    const store = await new Store(two, '/s').ready()
    t.is(digestOf(store.get('k')), digestOf(TEXT))

    await new Queue(one, '/q').put(TEXT, { id: 'a' })
    const result = new Queue(one, '/q').result('a')
    const ending = new AbortController()
    const options = { keepCompleted: { count: 1 }, signal: ending.signal }
    const consuming = new Queue(two, '/q').withResults().consume(String, options)
    t.is(digestOf(await result), digestOf(TEXT))
    ending.abort()
    t.is(await consuming.catch((error: unknown) => error), ending.signal.reason)

    await Promise.all([store.delete('k'), new Queue(two, '/q').purge('a')])
    const isFreed = async (path: string): Promise<boolean> =>
      (await one.exists(path)) === null || (await one.getAllChildrenNumber(path)) <= 1
    for (const path of ['/s', '/q'])
      await eventually(`${path} is empty`, () => isFreed(path), 120_000)
  })
}
