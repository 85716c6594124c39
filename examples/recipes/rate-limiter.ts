/** A rate limit that several processes share: node dist/examples/recipes/rate-limiter.js */
import { join } from 'vivarium'
import { RateLimiter } from 'vivarium/recipes'
import { Workers, dir, isWorker, say } from './workers.js'

const LIMIT = 10
const INTERVAL_MS = 500

if (isWorker) {
  const zk = await join({ dir, size: 3, resume: true })
  const limiter = new RateLimiter(zk, '/rate', { limit: LIMIT, interval: INTERVAL_MS })
  for (;;) {
    await limiter.acquire()
    say({ at: Date.now() })
  }
} else {
  await Workers.run(import.meta.url, async (workers) => {
    const permits = (count: number): Promise<unknown> =>
      workers.until(
        ({ at }) => at !== undefined,
        ({ length }) => length >= count,
      )
    await permits(2 * LIMIT)
    console.log(`${2 * LIMIT} permits are used; worker 1 is killed`)
    await workers.kill(1)
    await permits(8 * LIMIT)
    const times = workers.facts.map(({ at }) => Number(at)).toSorted((one, next) => one - next)
    const durationMs = (times.at(-1) ?? 0) - (times[0] ?? 0)
    const within = (from: number): number =>
      times.filter((time) => time >= from && time < from + INTERVAL_MS).length
    const most = Math.max(...times.map(within))
    console.log(`${times.length} permits in ${durationMs} ms; at most ${most} in ${INTERVAL_MS} ms`)
    if (most > LIMIT) throw new Error('too many')
  })
}
