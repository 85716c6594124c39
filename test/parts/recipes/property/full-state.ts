/** The properties of queues in a state that has reached its limit. */
import { codeOf } from '../../../../lib/core/base/kind.js'
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { fetchStat } from '../../../../lib/recipes/common/reads.js'
import type { Property } from './frame.js'
import { consumeDuring } from './queue-ids.js'

const QUEUES = 8
/** Too large for a state that is three quarters full. */
const RESULT = 'x'.repeat(12_000)

/** Kept results cause no refusal, and only the oldest ones of all queues are evicted. */
export const evictionProperty: Property<Coordinator> = {
  name: 'queue-eviction',
  clients: true,
  stateLimitBytes: 2 ** 19,
  start: (trial) => {
    const czxids = new Map<string, number>()
    const counts = { evicted: 0 }
    let [jobs, nextAt] = [0, 0]
    const complete = async (session: Coordinator, queue: Queue<Coordinator>, id: string) => {
      await queue.put(id, { id })
      await queue.result(id).catch((error: unknown) => {
        // A process that was cut off for long may come too late.
        if (codeOf(error) !== 'NO_RESULT' || /not stored/.test(String(error))) throw error
      })
      const job = await queue.get(id)
      const stat = job && (await fetchStat(session, job.path))
      if (stat) czxids.set(job.path, stat.czxid)
    }
    return {
      counts,
      use: async (user) => {
        while (user.goesOn()) {
          // The results of the last second must fit.
          nextAt = Math.max(nextAt + 150, trial.now())
          await user.sleep(nextAt - trial.now())
          const id = String((jobs += 1))
          const queue = new Queue(user.session, `/queues/${jobs % QUEUES}`)
          await consumeDuring(
            queue,
            () => RESULT as never,
            { deaths: Infinity, keepCompleted: { count: 100_000 } },
            () => complete(user.session, queue, id).catch(unless('CONNECTION_LOSS')),
          ).finally(() => queue.close())
          user.achieved += 1
        }
      },
      violation: () => undefined,
      leftover: (session) => {
        const gone = [...czxids].filter(([path]) => session.existsSync(path) === null)
        counts.evicted = gone.length
        const newest = Math.max(...gone.map(([, czxid]) => czxid))
        const older = [...czxids].find(
          ([path, czxid]) => czxid < newest && session.existsSync(path),
        )
        return older && `${older[0]} is kept, but a newer result is gone`
      },
    }
  },
}

/** No process retries a job early, although its delay finds no space. */
export const fullRetriesProperty: Property<Coordinator> = {
  name: 'queue-full-retries',
  clients: true,
  stateLimitBytes: 2 ** 16,
  start: (trial) => {
    const counts = { failures: 0 }
    const options = { attempts: 3, deaths: Infinity, retryDelay: () => trial.dice.range(1e6, 3e6) }
    return {
      counts,
      use: async (user) => {
        const queue = new Queue(user.session, '/jobs')
        await consumeDuring(
          queue,
          async (_, { attempt, path }) => {
            if (attempt > 1) trial.fail(`${path} is retried early`)
            await user.sleep(user.dice.integer(1000))
            counts.failures += 1
            throw new Error('the receiver is down')
          },
          { ...options, onError: () => undefined },
          async () => {
            for (; user.goesOn(); user.achieved += 1)
              await queue.put('job').catch((error: unknown) => {
                unless('QUOTA_EXCEEDED')(error)
                return user.sleep(500)
              })
          },
        ).finally(() => queue.close())
      },
      violation: () => undefined,
      leftover: () => undefined,
    }
  },
}

function unless(code: string): (error: unknown) => void {
  return (error) => {
    if (codeOf(error) !== code) throw error
  }
}
