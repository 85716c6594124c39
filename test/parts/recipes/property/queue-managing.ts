/** Properties of `pause`, `replace`, `rate` and `retryAll`. */
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import type { Session } from '../../../../lib/index.js'
import { childrenOf, fetchStat } from '../../../../lib/recipes/common/reads.js'
import { Queue } from '../../../../lib/recipes/index.js'
import type { ConsumeOptions, Consumer } from '../../../../lib/recipes/index.js'
import { stepClock } from '../support.js'
import type * as frame from './frame.js'

type Property = frame.Property<Coordinator>
type User = frame.User<Coordinator>

/** The process that is nearest to the leader may get all items. */
const SUBJECT = { isUnfair: true, violation: () => undefined, leftover: () => undefined }

/** Consumes, and repeats `act` meanwhile. */
async function consuming(
  user: User,
  options: ConsumeOptions,
  job: Consumer<Coordinator>,
  act: (queue: Queue<Coordinator>) => Promise<unknown>,
): Promise<void> {
  const queue = new Queue(user.session, '/jobs', { temporary: user.process % 2 === 1 })
  const ending = new AbortController()
  const counted: typeof job = (data, item) => ((user.achieved += 1), job(data, item))
  const running = queue.consume(counted, { concurrency: 3, ...options, signal: ending.signal })
  running.catch(() => undefined)
  try {
    while (user.goesOn()) {
      await user.unlessExpired(act(queue))
      await user.sleep(user.dice.integer(900))
    }
  } finally {
    ending.abort('enough')
    await running.catch((reason: unknown) => reason === 'enough' || Promise.reject(reason))
    queue.close()
  }
}

/** The data of all items and dead letters. */
function stored(session: Session): string[] {
  return ['/jobs/items', '/jobs/temporary', '/jobs/dead'].flatMap((folder) =>
    childrenOf(session, folder)
      .filter((name) => name.startsWith('item-'))
      .map((name) => String(session.getDataSync(`${folder}/${name}`).data)),
  )
}

const pause: Property = {
  name: 'queue-pause',
  clients: true,
  start: (trial) => {
    let newestToken = 0
    const use = (user: User) =>
      consuming(
        user,
        {},
        (_, { token }) => void (newestToken = Math.max(newestToken, token)),
        async (queue) => {
          await Promise.all([queue.put(''), queue.put('')])
          if (user.dice.integer(3) > 0) return
          await queue.pause()
          await user.sleep(200)
          const begunToken = newestToken
          await user.session.patient.sync()
          const since = (await fetchStat(user.session, '/jobs/locks/paused'))?.czxid ?? Infinity
          if (begunToken > since)
            trial.fail('a job has begun with a lock that is newer than the pause')
          await queue.resume()
        },
      )
    return { ...SUBJECT, use }
  },
}

const replace: Property = {
  name: 'queue-replace',
  clients: true,
  start: () => {
    const [latest, done] = [new Map<string, string>(), new Set<string>()]
    let ids = 0
    const use = (user: User) => {
      const job = async (data: Buffer): Promise<void> => {
        await user.sleep(user.dice.integer(200))
        if (user.dice.integer(3) === 0) throw new Error('bad luck')
        done.add(String(data))
      }
      return consuming(user, { attempts: 2, retryDelay: 50 }, job, async (queue) => {
        const id = String((ids += 1))
        for (const edit of [1, 2, 3]) {
          await user.sleep(user.dice.integer(150))
          const delay = user.dice.integer(4) === 0 ? 100 : undefined
          await queue.put(`${id}.${edit}`, { id, replace: true, delay })
        }
        latest.set(id, `${id}.3`)
      })
    }
    const leftover = (session: Session) => {
      const left = stored(session)
      const lost = [...latest.values()].filter((data) => !done.has(data) && !left.includes(data))
      return lost.length === 0 ? undefined : `the replacements ${lost.join(', ')} are lost`
    }
    return { ...SUBJECT, use, leftover }
  },
}

const rate: Property = {
  name: 'queue-rate',
  clients: true,
  start: (trial) => {
    const [limit, interval] = [4, trial.seed % 2 === 0 ? 700 : 2000]
    const times: number[] = []
    const job = (): void => {
      const gapMs = trial.now() - (times.at(-limit) ?? -Infinity)
      if (gapMs < interval) trial.fail(`${limit + 1} jobs have begun within ${gapMs} ms`)
      if (times.push(trial.now()) % 2 === 0) throw new Error('bad luck')
    }
    const options = { attempts: 3, retryDelay: 0, rate: { limit, interval } }
    const use = (user: User) => {
      // A new limiter goes by the wall clocks. rate-limiter.ts tests it with wrong ones.
      stepClock(user.session, 1_700_000_000_000 + Math.floor(user.now) - user.session.clock.wall())
      return consuming(user, options, job, (queue) => queue.put(''))
    }
    return { ...SUBJECT, use }
  },
}

const retryAll: Property = {
  name: 'queue-retry-all',
  clients: true,
  start: (trial) => {
    const [put, done] = [new Set<string>(), new Set<string>()]
    let made = 0
    const use = (user: User) => {
      const job = (data: Buffer): void => {
        if (user.dice.integer(2) === 0) throw new Error('bad luck')
        done.add(String(data))
      }
      return consuming(user, { attempts: 1 }, job, async (queue) => {
        const data = String((made += 1))
        const id = user.dice.integer(2) === 0 ? 'repeated' : undefined
        if ((await queue.put(data, { id, key: String(made % 3) })) !== undefined) put.add(data)
        if (user.dice.integer(4) > 0) return
        const before = (await queue.deadLetters()).map(({ path }) => path)
        await queue.retryAll()
        const left = (await queue.deadLetters()).find(
          (one) => one.id === undefined && before.includes(one.path),
        )
        if (left !== undefined) trial.fail(`retryAll has left ${left.path}`)
      })
    }
    const leftover = (session: Session) => {
      const left = stored(session)
      if (new Set(left).size < left.length) return `an item is there twice: ${left.join(', ')}`
      const lost = [...put].filter((data) => !done.has(data) && !left.includes(data))
      return lost.length === 0 ? undefined : `${lost.join(', ')} are lost`
    }
    return { ...SUBJECT, use, leftover }
  },
}

export const QUEUE_MANAGING_PROPERTIES: readonly Property[] = [pause, replace, rate, retryAll]
