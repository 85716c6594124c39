/**
 * `RateLimiter`: within any interval, callers get at most `limit` permits. With some seeds the wall
 * clocks differ and are set by an hour. Then a limiter that has not seen the latest permits being
 * taken may end one interval too early. Any limiter may do so when the leader's clock is set
 * forward.
 */
import { RateLimiter } from '../../../../lib/recipes/index.js'
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { Session } from '../../../../lib/app/session/session.js'
import { stepClock } from '../support.js'
import type { Property } from './frame.js'

const LIMIT = 20
const INTERVAL_MS = 1000
/** The time of right wall clocks when the run begins. */
const START = 1_700_000_000_000
/** A limiter that has not looked for this long goes by the wall clocks, like a new one. */
const AWAY_MS = 5000

/**
 * The users of a replica share a limiter. Those of a client must not: its death closes only the
 * latest session.
 */
function ownerOf(session: Coordinator): object {
  return session instanceof Session ? session.replica : session
}

export const rateLimiterProperty: Property<Coordinator> = {
  name: 'rate-limiter',
  clients: true,
  start: (trial) => {
    const limiters = new Map<object, RateLimiter>()
    const hasSteps = trial.dice.chance(0.5)
    /** The times of all permits, ascending. */
    const permits: number[] = []
    /** The time of each limiter's latest permit. */
    const usedAt = new Map<RateLimiter, number>()
    /**
     * The latest time at which a limiter began to go by the wall clocks, or the leader's clock was
     * set forward.
     */
    let newAt = -Infinity
    const limiterOf = (session: Coordinator): RateLimiter => {
      const known = limiters.get(ownerOf(session))
      if (known !== undefined) return known
      const limiter = new RateLimiter(session, '/rate', { limit: LIMIT, interval: INTERVAL_MS })
      limiters.set(ownerOf(session), limiter)
      return limiter
    }
    const count = (limiter: RateLimiter): void => {
      const now = trial.now()
      const isFirst = now - (usedAt.get(limiter) ?? -Infinity) > AWAY_MS
      usedAt.set(limiter, now)
      permits.push(now)
      const within = permits.filter((at) => at > now - INTERVAL_MS).length
      const hasStranger = [...limiters.values()].some(
        (one) => now - (usedAt.get(one) ?? -Infinity) > AWAY_MS,
      )
      if (hasStranger || isFirst) newAt = now
      const isExcused = hasSteps && now - newAt < 2 * INTERVAL_MS
      if (within > LIMIT && !isExcused) trial.fail(`${within} permits within ${INTERVAL_MS} ms`)
    }
    return {
      use: async (user) => {
        if (!hasSteps)
          stepClock(user.session, START + Math.floor(user.now) - user.session.clock.wall())
        while (user.goesOn()) {
          const limiter = limiterOf(user.session)
          try {
            if (user.dice.chance(0.8) || !(await limiter.tryAcquire())) await limiter.acquire()
          } catch (error) {
            // The limiter used the session of another user of this process, which has ended.
            limiters.delete(ownerOf(user.session))
            if (user.isOver) throw error
            continue
          }
          count(limiter)
          user.achieved += 1
          if (hasSteps && user.dice.chance(0.01)) {
            const stepMs = user.dice.range(-1, 1) * 3_600_000
            stepClock(user.session, stepMs)
            const { session } = user
            const leads = session instanceof Session && session.replica.status().role === 'leading'
            if (stepMs > 0 && leads) newAt = trial.now()
          }
          if (user.dice.chance(0.3)) await user.sleep(user.dice.integer(300))
        }
      },
      violation: () => undefined,
      leftover: () => undefined,
    }
  },
}
