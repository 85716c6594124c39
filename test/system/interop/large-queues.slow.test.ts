// Large jobs, and a small `jute.maxbuffer`, at Apache ZooKeeper.
import { start, withApache } from './large-heap.js'
import { checkLargeJobs, checkLongQueue } from './large-queues.js'

withApache('the largest job can be requeued, fail, be retried and keep a result', async (t) => {
  await checkLargeJobs(t, await (await start(t))())
})

withApache('a queue whose jobs exceed jute.maxbuffer can be read and emptied', async (t) => {
  await checkLongQueue(t, await start(t, 64 * 1024), 3000, 50)
})
