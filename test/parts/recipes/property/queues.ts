/** Properties of queues: no item is lost, and none is returned twice. */
import { Queue } from '../../../../lib/recipes/index.js'
import type { Consumer, QueueItem } from '../../../../lib/recipes/index.js'
import { epochOf } from '../../../../lib/core/protocol/zxid.js'
import { childrenOf } from '../../../../lib/recipes/common/reads.js'
import type { Session } from '../../../../lib/index.js'
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import type * as frame from './frame.js'

type Property = frame.Property<Coordinator>
type User = frame.User<Coordinator>
type Item = QueueItem<Coordinator>

const PATIENCE_MS_MAX = 400

/** Records what happened to each item. */
class Ledger {
  readonly #path: string
  #next = 0
  /** The items that were certainly in the queue at some moment. */
  readonly #put = new Set<string>()
  readonly taken = new Set<string>()
  /** The number of calls with an unknown outcome. */
  unknown = 0

  constructor(path: string) {
    this.#path = path
  }

  async put(user: User, queue: Queue<Coordinator>): Promise<void> {
    this.#next += 1
    const item = String(this.#next)
    const putting = queue.put(item, { priority: user.dice.integer(3) })
    if (await user.unlessExpired(putting)) this.#put.add(item)
  }

  /** @param lossMax The number of items that may be lost. */
  missing(session: Session, lossMax: number): string | undefined {
    const items = `${this.#path}/items`
    const { children } = session.getChildrenSync(items)
    const left = new Set(
      children.map((name) => String(session.getDataSync(`${items}/${name}`).data)),
    )
    const lost = [...this.#put].filter((item) => !left.has(item) && !this.taken.has(item))
    const both = [...this.taken].filter((item) => left.has(item))
    if (both.length > 0) return `${both.join(', ')} were taken and are there`
    return lost.length <= lossMax ? undefined : `${lost.length} are lost: ${lost.join(', ')}`
  }
}

const atMostOnce: Property = {
  name: 'queue-at-most-once',
  clients: true,
  start: (trial) => {
    const ledger = new Ledger('/queue')
    const takeOne = async (user: User, queue: Queue<Coordinator>): Promise<void> => {
      const abort = new AbortController()
      const { id } = user.session
      const taking = queue.take({ signal: abort.signal })
      const noted = taking.then(
        (data) => {
          const item = String(data)
          if (ledger.taken.has(item)) trial.fail(`${item} was given twice`)
          ledger.taken.add(item)
        },
        (error: unknown) => {
          if (error !== 'patience') throw error
        },
      )
      noted.catch(() => undefined)
      try {
        await user.sleep(user.dice.integer(PATIENCE_MS_MAX))
      } finally {
        abort.abort('patience')
        ledger.unknown += 1
      }
      await user.unlessExpired(noted)
      // A client whose session has expired cannot know whether it has deleted an item.
      if (!user.isClient || user.session.id === id) ledger.unknown -= 1
    }
    return {
      use: async (user) => {
        const queue = new Queue(user.session, '/queue')
        try {
          while (user.goesOn()) {
            if (user.dice.integer(2) === 0) await ledger.put(user, queue)
            else await Promise.all([takeOne(user, queue), takeOne(user, queue)])
            user.achieved += 1
            await user.sleep(user.dice.integer(60))
          }
        } finally {
          queue.close()
        }
      },
      violation: () => undefined,
      leftover: (session) => {
        return session.existsSync('/queue/items') && ledger.missing(session, ledger.unknown)
          ? ledger.missing(session, ledger.unknown)
          : undefined
      },
    }
  },
}

const atLeastOnce: Property = {
  name: 'queue-at-least-once',
  clients: true,
  start: (trial) => {
    const ledger = new Ledger('/jobs')
    const held = new Set<Item>()
    let unknown = 0
    const settle = async (user: User, item: Item): Promise<void> => {
      if (!item.held) return
      if (user.dice.integer(4) === 0) {
        return item.requeue({ atEnd: user.dice.integer(2) === 0 })
      }
      const name = String(item.data)
      unknown += 1
      await item.done()
      unknown -= 1
      if (ledger.taken.has(name)) trial.fail(`${name} was done twice`)
      ledger.taken.add(name)
    }
    const takeOne = async (user: User, queue: Queue<Coordinator>): Promise<void> => {
      const abort = new AbortController()
      const taking = queue.takeLocked({ signal: abort.signal })
      taking.catch(() => undefined)
      await user.sleep(user.dice.integer(PATIENCE_MS_MAX)).finally(() => abort.abort('patience'))
      const item = await user.unlessExpired(taking).catch((error: unknown) => {
        if (error !== 'patience') throw error
      })
      if (item === undefined) return
      held.add(item)
      try {
        await user.sleep(user.dice.integer(5) === 0 ? 2000 : 20)
        await settle(user, item)
      } catch (error) {
        // An item ends with the session that has locked it, also if the user's session resumes.
        if (item.session.state !== 'expired') throw error
      } finally {
        held.delete(item)
      }
    }
    return {
      use: async (user) => {
        const queue = new Queue(user.session, '/jobs')
        try {
          while (user.goesOn()) {
            if (user.dice.integer(2) === 0) await ledger.put(user, queue)
            else await takeOne(user, queue)
            user.achieved += 1
            await user.sleep(user.dice.integer(60))
          }
        } finally {
          queue.close()
        }
      },
      violation: () => {
        const names = [...held].filter((item) => item.held).map(({ data }) => String(data))
        if (new Set(names).size === names.length) return undefined
        return `held twice: ${names.join(', ')}`
      },
      leftover: (session) => {
        if (session.existsSync('/jobs/items') === null) return undefined
        const locks = session.existsSync('/jobs/locks') && session.getChildrenSync('/jobs/locks')
        if (locks?.children.length) return `locks ${locks.children.join(', ')}`
        return ledger.missing(session, unknown)
      },
    }
  },
}

/** Returns the data of all znodes below a path. */
function dataIn(session: Session, path: string): string[] {
  if (session.existsSync(path) === null) return []
  const { children } = session.getChildrenSync(path)
  return children.map((name) => String(session.getDataSync(`${path}/${name}`).data))
}

const retries: Property = {
  name: 'queue-retries',
  clients: true,
  start: (trial) => {
    const put = new Set<string>()
    const processed = new Set<string>()
    const failedAt = new Map<string, number>()
    let made = 0
    return {
      use: async (user) => {
        const queue = new Queue(user.session, '/tries')
        const ending = new AbortController()
        const consumer = async (data: Buffer, { attempt, token }: Item): Promise<void> => {
          if (attempt > 3) trial.fail(`attempt ${attempt} of 3`)
          const waitedMs =
            trial.now() - (failedAt.get(`${String(data)} ${attempt - 1}`) ?? -Infinity)
          // Two leaders have different clocks, so only the time before the first change of the leader counts.
          if (waitedMs < 48 && epochOf(token) === 1) trial.fail(`a retry came after ${waitedMs} ms`)
          await user.sleep(user.dice.integer(100))
          user.achieved += 1
          const name = `${String(data)} ${attempt}`
          failedAt.set(name, failedAt.get(name) ?? trial.now())
          if (user.dice.integer(2) === 0) throw new Error('bad luck')
          processed.add(String(data))
        }
        const options = { attempts: 3, retryDelay: 50, signal: ending.signal }
        const consuming = queue.consume(consumer, options)
        consuming.catch(() => undefined)
        try {
          while (user.goesOn()) {
            made += 1
            const item = String(made)
            if (await user.unlessExpired(queue.put(item))) put.add(item)
            await user.sleep(user.dice.integer(600))
          }
        } finally {
          ending.abort('enough')
          // Any other error is a violation, unless the session has ended.
          await consuming.catch((reason: unknown) => {
            if (reason !== 'enough') throw reason
          })
          queue.close()
        }
      },
      // A replica learns of an item before a client does.
      isUnfair: trial.hasClients,
      violation: () => undefined,
      leftover: (session) => {
        const [left, dead] = [dataIn(session, '/tries/items'), dataIn(session, '/tries/dead')]
        const locks = dataIn(session, '/tries/locks')
        if (locks.length > 0) return `${locks.length} locks`
        const both = dead.filter((item) => left.includes(item))
        if (both.length > 0) return `${both.join(', ')} are dead and in the queue`
        const all = new Set([...left, ...dead, ...processed])
        const lost = [...put].filter((item) => !all.has(item))
        return lost.length === 0 ? undefined : `${lost.join(', ')} are lost`
      },
    }
  },
}

const CONCURRENCY = 3
const DEATHS = 2

/** Consumes with all options: delays, concurrency, a timeout, a limit of deaths, and items of both kinds. */
const allOptions: Property = {
  name: 'queue-options',
  clients: true,
  start: (trial) => {
    const dueAt = new Map<string, number>()
    const put = new Set<string>()
    const processed = new Set<string>()
    const running = new Set<Item>()
    const consumerOf = (user: User): Consumer<Coordinator> => {
      const own = new Set<Item>()
      return async (data, item) => {
        const name = String(data)
        if (trial.now() < (dueAt.get(name) ?? 0)) trial.fail(`${name} was given early`)
        own.add(item)
        running.add(item)
        const active = [...own].filter(({ signal }) => !signal.aborted).length
        if (active > CONCURRENCY) trial.fail(`${active} items run at a time`)
        await user.sleep(user.dice.integer(400)).finally(() => {
          own.delete(item)
          running.delete(item)
        })
        user.achieved += 1
        if (user.dice.integer(4) === 0) throw new Error('bad luck')
        processed.add(name)
      }
    }
    return {
      use: async (user) => {
        const queue = new Queue(user.session, '/all/jobs', { temporary: user.process % 2 === 1 })
        const ending = new AbortController()
        const limits = { concurrency: CONCURRENCY, timeout: 350, deaths: DEATHS }
        const options = { ...limits, attempts: 3, retryDelay: 50, signal: ending.signal }
        const consuming = queue.consume(consumerOf(user), options)
        consuming.catch(() => undefined)
        try {
          while (user.goesOn()) {
            const name = String(dueAt.size)
            const delay = user.dice.integer(2) * user.dice.integer(3000)
            // The leader's clock decides, and the clocks of two leaders differ by up to a second.
            dueAt.set(name, trial.now() + delay - 1000)
            if (await user.unlessExpired(queue.put(name, { delay }))) put.add(name)
            await user.sleep(user.dice.integer(1200))
          }
        } finally {
          ending.abort('enough')
          await consuming.catch((reason: unknown) => {
            if (reason !== 'enough') throw reason
          })
          queue.close()
        }
      },
      // The process that is nearest to the leader may get all items.
      isUnfair: true,
      violation: () => {
        const held = [...running].filter((item) => item.held).map(({ data }) => String(data))
        return new Set(held).size === held.length ? undefined : `held twice: ${held.join(', ')}`
      },
      leftover: (session) => {
        const inFolder = (folder: string): string[] => dataIn(session, `/all/jobs/${folder}`)
        if (inFolder('locks').length > 0) return `${inFolder('locks').length} locks`
        // The anchors of recent puts have no data.
        const left = ['items', 'temporary', 'dead'].flatMap(inFolder).filter(Boolean)
        if (new Set(left).size < left.length) return `an item is there twice: ${left.join(', ')}`
        const marks = childrenOf(session, '/all/jobs/begun')
        const own = marks.find((name) => name.endsWith(`@${session.id}`))
        if (own !== undefined) return `a living session has left the mark ${own}`
        const lost = [...put].filter((name) => !left.includes(name) && !processed.has(name))
        return lost.length === 0 ? undefined : `${lost.join(', ')} are lost`
      },
    }
  },
}

export const QUEUE_PROPERTIES: readonly Property[] = [atMostOnce, atLeastOnce, retries, allOptions]
