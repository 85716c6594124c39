/** The properties of queues in a state that has reached its limit. */
import { codeOf } from '../../../../lib/core/base/kind.js'
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { OpenQueue } from '../../../../lib/recipes/queue/stored/open-queue.js'
import type { Property, Subject } from './frame.js'
import { consumeDuring } from './queue-ids.js'

const QUEUES = 8
const RESULT = 'x'.repeat(12_000)

/** Lets the sessions close these queues early, so that no watch is left. */
export function closing(paths: readonly string[]): NonNullable<Subject<Coordinator>['finish']> {
  return (sessions, advance) => {
    for (const session of sessions)
      for (const path of paths) OpenQueue.of(session, path).unusedMs = 0
    return advance(8000)
  }
}

/** Kept results cause no refusal, and each queue evicts only its oldest ones. */
export const evictionProperty: Property<Coordinator> = {
  name: 'queue-eviction',
  clients: true,
  stateLimitBytes: 2 ** 20,
  start: (trial) => {
    /** The jobs of each queue whose results have come, and were not yet seen to be evicted. */
    const ended = Array.from({ length: QUEUES }, () => new Set<string>())
    const counts = { evicted: 0 }
    let [jobs, nextAt] = [0, 0]
    const complete = async (queue: Queue<Coordinator>, id: string, known: Set<string>) => {
      const earlier = [...known].slice(-12)
      await queue.put(id, { id })
      await queue.result(id).catch((error: unknown) => {
        // A process that was cut off for long may come too late.
        if (codeOf(error) !== 'NO_RESULT' || /not stored/.test(String(error))) throw error
      })
      known.add(id)
      // This job was put after the earlier ones had ended, and an evicted job never comes back.
      const isGone = (await queue.get(id)) === undefined
      for (const older of earlier) {
        const isKept = (await queue.get(older)) !== undefined
        if (isKept && isGone) trial.fail(`the result of ${older} is kept, but a newer one is gone`)
        if (!isKept && known.delete(older)) counts.evicted += 1
      }
    }
    return {
      counts,
      use: async (user) => {
        while (user.goesOn()) {
          // The results of the last seconds must fit.
          nextAt = Math.max(nextAt + 150, trial.now())
          await user.sleep(nextAt - trial.now())
          const id = String((jobs += 1))
          const [queue, known] = [
            new Queue(user.session, `/queues/${jobs % QUEUES}`),
            ended[jobs % QUEUES]!,
          ]
          await consumeDuring(
            queue,
            () => RESULT as never,
            { deaths: Infinity, keepCompleted: { count: 100_000 } },
            () => complete(queue, id, known).catch(unless('CONNECTION_LOSS')),
          ).finally(() => queue.close())
          user.achieved += 1
        }
      },
      finish: closing(ended.map((_, at) => `/queues/${at}`)),
      violation: () => undefined,
      leftover: () => undefined,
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
      finish: closing(['/jobs']),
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
