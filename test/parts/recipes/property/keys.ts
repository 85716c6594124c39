/** The properties of `Store` and of `RateLimiter.consume`. */
import { codeOf } from '../../../../lib/core/base/kind.js'
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import type { Session } from '../../../../lib/index.js'
import { RateLimiter, Store } from '../../../../lib/recipes/index.js'
import { namesIn, stepClock } from '../support.js'
import type * as frame from './frame.js'
import type { Property, Trial } from './frame.js'

type Subject = frame.Subject<Coordinator>
type User = frame.User<Coordinator>

const PATH = '/keys'
const COUNTERS = ['add', 'update'] as const
/** A few of these values make a checkpoint of several parts. */
const LARGE = 'x'.repeat(140_000)
const LIMIT = 8
const INTERVAL_MS = 1000
/** The time of right wall clocks when the run begins. */
const START = 1_700_000_000_000
/** After this time without use, no znode and no watch is left. */
const REST_MS = 12_000

/** What the callers know of one number. */
class Tally {
  begun = 0
  readonly sums = new Set<number>()
  greatest = 0

  /** Makes one addition of 1, and returns a violation. */
  async count(add: () => Promise<number>): Promise<string | undefined> {
    const least = this.greatest + 1
    this.begun += 1
    const sum = await add()
    if (this.sums.has(sum)) return `the sum ${sum} was given twice`
    this.sums.add(sum)
    this.greatest = Math.max(this.greatest, sum)
    return sum < least || sum > this.begun
      ? `the sum ${sum} is not in ${least} … ${this.begun}`
      : undefined
  }
}

/** Repeats a step. An outcome may be unknown only if the session has expired meanwhile. */
async function repeat(user: User, step: () => Promise<void>): Promise<void> {
  while (user.goesOn()) {
    const { id } = user.session
    try {
      await step()
      user.achieved += 1
    } catch (error) {
      if (codeOf(error) !== 'OUTCOME_UNKNOWN' || (user.session.id === id && id !== 0)) throw error
    }
    await user.sleep(user.dice.integer(user.dice.chance(0.5) ? 5 : 400))
  }
}

function leftover(session: Session): string | undefined {
  const names = namesIn(session, PATH)
  return names.length === 0 ? undefined : `${names.join(', ')} left`
}

function startStore(trial: Trial): Subject {
  const tallies = { add: new Tally(), update: new Tally() }
  const largeShare = trial.dice.chance(0.3) ? 0.1 : 0
  const step = async (user: User, store: Store, seen: Map<string, number>): Promise<void> => {
    const key = COUNTERS[user.dice.integer(2)]!
    const value = user.dice.chance(largeShare) ? LARGE : user.dice.integer(100)
    const ttl = 1 + user.dice.integer(3000)
    const [violation] = await Promise.all([
      tallies[key].count(() =>
        key === 'add' ? store.add(key) : store.update(key, (n) => Number(n ?? 0) + 1),
      ),
      store.set(`k${user.dice.integer(8)}`, value, { ttl: user.dice.chance(0.5) ? ttl : Infinity }),
    ])
    if (violation !== undefined) trial.fail(`${key}: ${violation}`)
    const least = user.dice.chance(0.2) ? tallies[key].greatest : 0
    if (least > 0) await store.ready()
    const read = Number(store.get(key))
    if (!(read >= Math.max(least, seen.get(key) ?? 1))) trial.fail(`${key} went back to ${read}`)
    seen.set(key, read)
  }
  return {
    // The process next to the leader can win every update.
    isUnfair: true,
    use: (user) => {
      const [store, seen] = [new Store(user.session, PATH), new Map<string, number>()]
      store.on('change', ({ key, value, previous }) => {
        const isBack = key === 'add' && Number(value ?? 0) <= Number(previous ?? 0)
        if (isBack) trial.fail(`an event takes add from ${String(previous)} to ${String(value)}`)
      })
      return repeat(user, () => step(user, store, seen)).finally(() => store.close())
    },
    finish: async (sessions, advance) => {
      const stores = sessions.map((session) => new Store(session, PATH))
      const [first] = stores
      if (first === undefined) return
      await Promise.all(stores.map((store) => store.ready()))
      const texts = new Set(stores.map((store) => JSON.stringify([...store])))
      if (texts.size > 1) trial.fail('the sessions have different keys')
      for (const key of COUNTERS) {
        const sum = Number(first.get(key) ?? 0)
        if (sum < tallies[key].greatest) trial.fail(`${key} ends with ${sum}`)
      }
      await first.clear()
      for (const store of stores) store.close()
      await advance(REST_MS)
    },
    violation: () => undefined,
    leftover,
  }
}

function startConsume(trial: Trial): Subject {
  /** For each key, the allowed calls. The leader has made each write between `from` and now. */
  const allowed: { from: number; points: number }[][] = [[], []]
  const step = async (user: User, limiter: RateLimiter): Promise<void> => {
    const [key, points, from] = [user.dice.integer(2), 1 + user.dice.integer(3), trial.now()]
    if (!(await limiter.consume(`k${key}`, points)).allowed) return
    const calls = allowed[key]!
    calls.push({ from, points })
    // Wall clocks count whole ms.
    const within = calls.filter((call) => call.from > trial.now() - INTERVAL_MS + 2)
    const sum = within.reduce((total, call) => total + call.points, 0)
    if (sum > LIMIT) trial.fail(`${sum} points within ${INTERVAL_MS} ms`)
  }
  return {
    use: (user) => {
      const { session } = user
      stepClock(session, START + Math.floor(user.now) - session.clock.wall())
      const limiter = new RateLimiter(session, PATH, { limit: LIMIT, interval: INTERVAL_MS })
      return repeat(user, () => step(user, limiter))
    },
    finish: async (sessions, advance) => {
      const [session] = sessions
      if (session === undefined) return
      const limiter = new RateLimiter(session, PATH, { limit: LIMIT, interval: INTERVAL_MS })
      if (!(await limiter.consume('k0', LIMIT)).allowed) trial.fail('points are not free again')
      await advance(REST_MS)
    },
    violation: () => undefined,
    leftover,
  }
}

export const KEY_PROPERTIES: readonly Property<Coordinator>[] = [
  { name: 'store', clients: true, start: startStore },
  { name: 'consume', clients: true, start: startConsume },
]
