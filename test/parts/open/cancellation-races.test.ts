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
    for await (const item of whileCancelling(all)) {
      await item.done()
      await all.zk.sync()
      const { children } = all.zk.getChildrenSync('/q/temporary')
      t.false(children.some((name) => name.startsWith('key=')))
    }
  },
)

inBoth(test, 'a job stores no progress after its cancellation', async (t, all) => {
  const writtenAt = (folder: string): number => {
    const [name] = all.zk.existsSync(folder) ? all.zk.getChildrenSync(folder).children : []
    return all.zk.existsSync(`${folder}/${name}`)?.mzxid ?? 0
  }
  for await (const item of whileCancelling(all)) {
    item.progress(1)
    await all.world.advance(200)
    t.true(writtenAt('/q/progress') < writtenAt('/q/locks'))
    await item.done()
  }
})
