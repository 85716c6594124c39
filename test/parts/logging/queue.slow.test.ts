// The debug log tells why a job waits, and what became of each attempt.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Coordinator } from '../../../lib/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import { simulated } from '../client/simulated.js'
import { logged } from './support.js'

function once(t: ExecutionContext, lines: string[], text: string): void {
  t.is(lines.filter((line) => line.includes(text)).length, 1, `${text}\n\n${lines.join('\n')}`)
}

for (const kind of ['replica', 'client']) {
  const start = async (t: ExecutionContext) => {
    const lines = logged(t, 'vivarium:queue,vivarium:unexpected')
    const { world, client, other } = await simulated(t)
    const [queue, remote] = (kind === 'client' ? [client, other] : [other, client]).map(
      (session) => new Queue<Coordinator>(session, '/jobs'),
    )
    return { lines, world, queue: queue!, remote: remote! }
  }

  test.serial(
    `a queue logs attempts, backoffs and dead letters, but no values (${kind})`,
    async (t) => {
      const { lines, world, queue } = await start(t)
      for (const id of ['a', 'b\n']) await queue.put('secret', { id, key: 'k' })
      const options = { attempts: 2, retryDelay: 500 }
      queue
        .consume((data, { id }) => {
          if (id === 'a') throw new RangeError(String(data))
        }, options)
        .catch(() => undefined)
      await world.advance(2000)
      once(t, lines, "/jobs: job 'a' has failed in attempt 1: RangeError")
      once(t, lines, "its key 'k', held by job 'a', which waits 500 ms for its next attempt")
      once(t, lines, "job 'a' starts attempt 2")
      once(t, lines, "job 'a' becomes a dead letter")
      once(t, lines, 'has finished attempt 1')
      t.notRegex(lines.join(), /secret|unexpected|\n/)
    },
  )

  test.serial(`a queue logs the state of the job that holds a key (${kind})`, async (t) => {
    const { lines, world, queue, remote } = await start(t)
    await remote.put('', { id: 'a', key: 'k' })
    await remote.put('', { id: 'b', key: 'k' })
    await remote.takeLocked()
    queue.consume(() => undefined).catch(() => undefined)
    await world.advance(500)
    once(t, lines, "job 'b' waits for its key 'k', held by job 'a', which is running since")
  })

  test.serial(`a queue logs delays, pauses and a consumer's limits (${kind})`, async (t) => {
    const { lines, world, queue, remote } = await start(t)
    const rate = { limit: 1, interval: 60_000 }
    await remote.pause()
    queue.consume(() => undefined, { rate }).catch(() => undefined)
    await remote.put('', { id: 'late', delay: 60_000 })
    for (const id of ['a', 'b']) await remote.put('', { id })
    await world.advance(500)
    await remote.resume()
    await world.advance(2000)
    once(t, lines, "job 'late' is delayed until")
    once(t, lines, "job 'a' waits because the queue is paused")
    once(t, lines, 'is no longer paused')
    once(t, lines, 'has reached its concurrency of 1')
    once(t, lines, 'the rate limit is reached')
  })
}
