// Large jobs at Apache ZooKeeper.
import { start, withApache } from './large-heap.js'
import { checkLargeJobs } from './large-queues.js'

withApache('a job that is too large to be moved holds up no other', async (t) => {
  await checkLargeJobs(t, await start(t))
})
