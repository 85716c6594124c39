// A long queue at Apache ZooKeeper.
import { start, withApache } from './large-heap.js'
import { checkLongQueue } from './large-queues.js'

withApache('a queue whose folders together exceed 64 MiB can be counted and cleared', async (t) => {
  await checkLongQueue(t, await start(t), 33 * 2 ** 20)
})
