// A job that writes after its cancellation was committed, but before its process has heard of that.
import test from 'ava'
import { Queue } from '../../../lib/recipes/index.js'
import { inBoth } from './support.js'
import type { Services } from './support.js'

/** Yields locked items, each at a later moment of its cancellation. */
async function* whileCancelling({ one, two, world }: Services) {
  const [queue, worker] = [new Queue(one.zk, '/q'), new Queue(two.zk, '/q')]
  for (const ms of [2, 4, 6, 8, 12, 16, 20]) {
    await queue.put('', { id: 'a', key: 'k' })
    const item = await worker.takeLocked()
    const cancelling = queue.cancel('a', { running: true })
    await world.advance(ms)
    yield item
    await cancelling
  }
}

inBoth(
  test,
  'a job that ends during its cancellation frees its key without an error',
  async (t, all) => {
    const queue = new Queue(all.one.zk, '/q')
    for await (const item of whileCancelling(all)) {
      await item.done()
      await queue.put('next', { key: 'k' })
      t.is(String(await queue.take()), 'next')
    }
  },
)

inBoth(test, 'the progress of a cancelled job does not show under its id', async (t, all) => {
  const queue = new Queue(all.one.zk, '/q')
  for await (const item of whileCancelling(all)) {
    item.progress(1)
    await all.world.advance(200)
    t.is(await queue.get('a'), undefined)
    await queue.put('', { id: 'a' })
    const next = await queue.takeLocked()
    item.progress(2)
    await all.world.advance(200)
    t.like(await queue.get('a'), { state: 'running', progress: undefined })
    await Promise.all([item.done(), next.done()])
  }
})
