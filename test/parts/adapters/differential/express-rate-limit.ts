/** Scripts for express-rate-limit. */
import { rateLimit, MemoryStore } from 'express-rate-limit'
import { RateLimitStore } from '../../../../lib/adapters/express-rate-limit.js'
import type { Foreign } from '../../../../lib/adapters/peer.js'
import { exchange, lifetimeOf, stepsOf, unitsOf } from './script.js'
import type { Library, Step } from './script.js'

interface Settings {
  readonly windowMs: number
  /** `null`: each request has its own limit. */
  readonly limit: number | null
  readonly skipFailedRequests: boolean
  readonly skipSuccessfulRequests: boolean
}

interface Hit {
  readonly limit: number
  readonly status: number
}

interface Call {
  readonly method: (typeof METHODS)[number]
  readonly key: string
  /** They arrive at once. */
  readonly hits: readonly Hit[]
}

const KEYS = ['a', 'a', 'b', `${'long'.repeat(300)}1`, `${'long'.repeat(300)}2`]
const METHODS = ['hits', 'getKey', 'resetKey', 'resetAll'] as const

export const EXPRESS_RATE_LIMIT: Library<Settings, Call> = {
  expected: [/ hits → .*429/, / hits → .*200/, / getKey → \[/],
  scriptOf(random, plan) {
    const settings = {
      windowMs: lifetimeOf(random, plan),
      limit: random.pick([null, 0, 1, 2, 3]),
      skipFailedRequests: random.chance(0.3),
      skipSuccessfulRequests: random.chance(0.3),
    }
    const hitOf = (): Hit => ({ limit: random.range(1, 4), status: random.pick([200, 500]) })
    let [last, key] = [0, 'a']
    const steps = stepsOf(random, plan, (worker): Step<Call>[] => {
      if (random.chance(0.4)) key = random.pick(KEYS)
      const hits = Array.from({ length: random.pick([1, 1, 1, 3]) }, hitOf)
      const method = random.chance(0.65) ? 'hits' : random.pick(METHODS)
      // Intended: another worker learns of a reset or a returned hit a moment later. `getKey` waits
      // for that.
      const readers = worker === last ? [] : [last, worker]
      last = worker
      return [
        ...readers.map((each) => ({
          worker: each,
          call: { key, hits, method: 'getKey' as const },
        })),
        { worker, call: { key, hits, method } },
      ]
    })
    return { settings, steps }
  },

  async open(settings, unitMs, target) {
    const store = target ? new RateLimitStore(target.zk, target.path) : new MemoryStore()
    const limiter: Foreign = rateLimit({
      ...settings,
      store,
      limit: settings.limit ?? ((request: Foreign) => request.limit),
      keyGenerator: (request: Foreign) => request.key,
      handler: (_, response, next) => ((response.statusCode = 429), next()),
      validate: { creationStack: false, limit: false },
    })
    const leftOf = (date: Date): number => unitsOf(date.getTime() - Date.now(), unitMs)
    const hit = async (key: string, { limit, status }: Hit): Promise<Foreign> => {
      const [request, response] = exchange()
      response.statusCode = status
      await new Promise((next) => limiter(Object.assign(request, { key, limit }), response, next))
      return response
    }
    return async ({ method, key, hits }) => {
      // Programs seldom await these. The next call must still come after them.
      if (method === 'resetKey') return void limiter.resetKey(key)
      if (method === 'resetAll') return void store.resetAll()
      if (method === 'getKey') {
        const known = await limiter.getKey(key)
        return known && [known.totalHits, leftOf(known.resetTime)]
      }
      const responses = await Promise.all(hits.map((each) => hit(key, each)))
      for (const response of responses) response.emit('finish')
      // The library takes hits back now.
      await new Promise((resolve) => process.nextTick(resolve))
      return responses.map(({ statusCode, req: { rateLimit: info } }) => {
        return [statusCode, info.used, info.remaining, leftOf(info.resetTime)]
      })
    }
  },
}
