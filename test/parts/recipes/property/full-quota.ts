/** The property of queues below a full hard quota. */
import type { Random } from '../../../../lib/core/base/random.js'
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { op } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import type { Property } from './frame.js'
import { closing } from './full-state.js'
import { consumeDuring } from './queue-ids.js'

const QUEUES = ['/app/a', '/app/b', '/app/c']
const JOBS_PER_QUEUE = 12

function queuesOf(session: Coordinator): Queue<Coordinator>[] {
  return QUEUES.map((path) => new Queue(session, path))
}

/** A job's data says what its worker does. */
async function putJobs(session: Coordinator, dice: Random, jobs: Set<string>): Promise<void> {
  const puts = queuesOf(session).flatMap((queue) =>
    Array.from({ length: JOBS_PER_QUEUE }, async () => {
      const data = `${dice.pick(['succeed', 'fail once', 'fail', 'requeue'])} ${jobs.size}`
      jobs.add(data)
      const key = dice.chance(0.3) ? { key: 'k' } : {}
      const id = dice.chance(0.5) ? { id: data } : {}
      await queue.put(data, { ...key, ...id, delay: dice.pick([0, 0, 2000]) })
    }),
  )
  await Promise.all(puts)
}

/**
 * Workers empty their queues although a quota has no space from the first job on, and the quota
 * admits nothing else. It is far below the usage, so no finished job makes space.
 */
export const fullQuotaProperty: Property<Coordinator> = {
  name: 'queue-full-quota',
  clients: true,
  start: (trial) => {
    const counts = { jobs: 0, failures: 0, requeues: 0, refusals: 0 }
    const [jobs, seen] = [new Set<string>(), new Set<string>()]
    const limits = trial.dice.pick([{ hardCount: 1 }, { hardBytes: 1 }])
    const roots = trial.dice.pick([['/app'], QUEUES])
    const options = {
      attempts: 2,
      deaths: Infinity,
      retryDelay: 50,
      concurrency: trial.dice.pick([1, 4]),
      onError: () => undefined,
      ...(trial.dice.chance(0.3) && { keepCompleted: { count: 5 } }),
      ...(trial.dice.chance(0.3) && { rate: { limit: 20, interval: 1000 } }),
    }
    let state: 'empty' | 'filling' | 'full' = 'empty'
    const fill = async (session: Coordinator): Promise<void> => {
      state = 'filling'
      try {
        if (jobs.size === 0) {
          for (const path of QUEUES) await session.createPath(`${path}/other`, 'other data')
          await putJobs(session, trial.dice, jobs)
        }
        for (const root of roots) await session.setQuota(root, limits)
        state = 'full'
      } finally {
        if (state !== 'full') state = 'empty'
      }
    }
    return {
      counts,
      use: async (user) => {
        const { session, dice } = user
        while (state !== 'full' && user.goesOn())
          await (state === 'empty' ? fill(session) : user.sleep(50))
        const work = async (queue: Queue<Coordinator>): Promise<void> =>
          consumeDuring(
            queue,
            async (data, item) => {
              const [text, isFirst] = [String(data), !seen.has(String(data))]
              seen.add(text)
              counts.jobs += 1
              await user.sleep(dice.integer(600))
              if (text.startsWith('requeue') && isFirst) {
                counts.requeues += 1
                return item.requeue({ delay: 100 })
              }
              if (!text.startsWith('fail') || (text.includes('once') && !isFirst)) return
              counts.failures += 1
              throw new Error('the job has failed')
            },
            options,
            async () => {
              while (user.goesOn()) {
                await user.sleep(2000)
                const writes = [
                  queue.put('more'),
                  session.multi([op.create(`${queue.path}/mine`, 'more', { ephemeral: true })]),
                ]
                for (const { status } of await Promise.allSettled(writes))
                  if (status === 'fulfilled') trial.fail(`the quota of ${queue.path} is no limit`)
                counts.refusals += 1
                if (await areEmpty(session)) user.achieved += 1
              }
            },
          ).finally(() => queue.close())
        const ends = await Promise.allSettled(queuesOf(session).map(work))
        for (const end of ends) if (end.status === 'rejected') throw end.reason
      },
      finish: closing(QUEUES),
      violation: () => undefined,
      leftover: () => undefined,
    }
  },
}

async function areEmpty(session: Coordinator): Promise<boolean> {
  const all = await Promise.all(queuesOf(session).map((queue) => queue.counts()))
  return all.every(({ waiting, delayed, running }) => waiting + delayed + running === 0)
}
