// A long queue at Apache ZooKeeper.
import { start, withApache } from './large-heap.js'
import { checkLongQueue } from './large-queues.js'

withApache('a queue whose values exceed 64 MiB can be counted and cleared', async (t) => {
  await checkLongQueue(t, await start(t), 60_000, 1200)
})
