/** What one recipe reports does not overtake the event of an earlier write to a store. */
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { Barrier, Cache } from '../../../lib/recipes/index.js'
import { inBoth } from './support.js'

inBoth(
  test,
  'no later message, lock, barrier or sync overtakes a store’s event',
  async (t, { world, one }) => {
    const { zk } = one
    const [prices, stock, news] = [one.store('prices'), one.store('stock'), one.topic('news')]
    const settings = await one.settings('settings', { initial: 0 })
    const cache = await new Cache(zk, await zk.create('/cache')).ready()
    let seen: string[] = []
    let count = 0
    const see = (name: string) => () => void seen.push(name)
    await Promise.all([prices.set('tea', 0), stock.set('tea', 0)])
    prices.onChange(see('prices'))
    stock.onChange(see('stock'))
    settings.onChange(see('settings'))
    cache.on('change', see('cache'))
    await news.subscribe(see('message')).ready()
    const later = {
      message: () => news.publish(1),
      lock: () => one.lock('lock', see('lock')),
      sync: () => zk.sync().then(see('sync')),
      barrier: () => zk.patient.delete('/barrier'),
      stock: () => stock.set('tea', ++count),
      settings: () => settings.set(++count),
      cache: () => zk.setData('/cache', String(++count)),
    }
    // The batches of two stores may be committed in either order. On a client, a store also catches
    // up by itself.
    const unordered = zk.hasWholeTree ? ['stock'] : ['stock', 'settings', 'cache']
    const random = new Random(1)
    const reads = () =>
      Array.from({ length: random.range(0, 2) }, () =>
        random.pick([prices, stock]).get(random.pick(['tea', 'milk'])),
      )
    for (let round = 0; round < 150; round += 1) {
      const [name, write] = random.pick(Object.entries(later))
      if (name === 'barrier')
        void new Barrier(zk, await zk.create('/barrier')).wait().then(see(name))
      await world.advance(100)
      seen = []
      await Promise.all([...reads(), prices.set('tea', ++count), ...reads(), write()])
      await world.until(() => seen.length === 2)
      t.deepEqual(
        unordered.includes(name) ? seen.toSorted() : seen,
        unordered.includes(name) ? ['prices', name].sort() : ['prices', name],
        `round ${round}`,
      )
    }
  },
)

inBoth(
  test,
  'a sync does not overtake a store’s event when another write follows closely',
  async (t, { world, one }) => {
    const prices = one.store('prices')
    let seen: string[] = []
    await prices.set('tea', 0)
    prices.onChange(() => void seen.push('tea'), { key: 'tea' })
    for (let round = 1; round <= 30; round += 1) {
      await world.advance(100)
      seen = []
      await Promise.all([
        prices.set('tea', round),
        one.zk.sync().then(() => seen.push('sync')),
        prices.set('milk', round),
        one.zk.sync(),
      ])
      t.deepEqual(seen, ['tea', 'sync'], `round ${round}`)
    }
  },
)
