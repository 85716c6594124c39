/**
 * `shards`: no shard has two owners. In the end each shard has one, and the numbers of shards per
 * session differ by at most one.
 */
import { shards } from '../../../../lib/recipes/index.js'
import type { ShardRun } from '../../../../lib/recipes/index.js'
import type { Coordinator } from '../../../../lib/index.js'
import type { Property, User } from './frame.js'

const COUNT = 7
const PATH = '/shards/job'

export const shardsProperty: Property<Coordinator> = {
  name: 'shards',
  clients: true,
  clocks: true,
  start: (trial) => {
    const running = new Map<ShardRun<Coordinator>, User<Coordinator>>()
    const newest = new Map<number, number>()
    const held = (): ShardRun<Coordinator>[] => [...running.keys()].filter((run) => run.held)
    /** True if all shards are owned and spread evenly. */
    const isEven = (): boolean => {
      const owners = held().map((run) => running.get(run))
      const sizes = [...new Set(owners)].map((user) => owners.filter((one) => one === user).length)
      return owners.length === COUNT && Math.max(...sizes) - Math.min(...sizes) <= 1
    }
    return {
      use: async (user) => {
        const ending = new AbortController()
        const job = async (signal: AbortSignal, run: ShardRun<Coordinator>): Promise<void> => {
          const before = newest.get(run.shard) ?? 0
          if (run.token <= before) trial.fail(`fence: token ${run.token} came after ${before}`)
          newest.set(run.shard, run.token)
          running.set(run, user)
          await new Promise<void>((resolve) => {
            if (signal.aborted) resolve()
            else signal.addEventListener('abort', () => resolve())
          })
          running.delete(run)
        }
        const ended = shards(user.session, 'job', COUNT, job, { signal: ending.signal })
        ended.catch(() => undefined)
        while (user.goesOn()) {
          await user.sleep(100).catch(() => undefined)
          if (isEven()) user.achieved += 1
        }
        ending.abort('enough')
        await ended.catch((reason: unknown) => {
          if (reason !== 'enough') throw reason
        })
      },
      violation: () => {
        const owned = held().map(({ shard }) => shard)
        return new Set(owned).size === owned.length ? undefined : `two owners: ${owned.join()}`
      },
      leftover: (session) => {
        const left = ['members', 'owners'].flatMap((name) => {
          const path = `${PATH}/${name}`
          return session.existsSync(path) === null ? [] : session.getChildrenSync(path).children
        })
        return left.length === 0 ? undefined : left.join(', ')
      },
    }
  },
}
