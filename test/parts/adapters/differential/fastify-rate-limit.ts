/** Scripts for @fastify/rate-limit. */
import fastifyRateLimit from '@fastify/rate-limit'
import { fastify } from 'fastify'
import { createStore } from '../../../../lib/adapters/fastify-rate-limit.js'
import type { Foreign } from '../../../../lib/adapters/peer.js'
import { lifetimeOf, stepsOf, unitsOf } from './script.js'
import type { Library, Step } from './script.js'

interface Limit {
  /** `null`: each request has its own maximum. */
  readonly max: number | null
  readonly timeWindow: number
  readonly ban: number
  readonly continueExceeding: boolean
  readonly exponentialBackoff: boolean
}

type Settings = Record<'global' | 'one' | 'two' | 'manual' | 'refunded', Limit>

interface Call {
  readonly method: (typeof METHODS)[number]
  readonly key: string
  readonly max: number
  /** The number of requests that arrive at once. */
  readonly count: number
}

const KEYS = ['a', 'a', 'a', 'long'.repeat(300)]
const METHODS = [
  'GET one/a',
  'GET one/b',
  'GET one/own',
  'HEAD one/own',
  'GET two/own',
  'GET one/manual/hit',
  'GET one/manual/peek',
  'GET one/refunded/hit',
  'GET one/refunded/peek',
  'GET one/refunded/refund',
] as const
const OPTIONS: Foreign = { hit: {}, peek: { increment: false }, refund: { refund: true } }

function optionsOf(limit: Limit): Foreign {
  return { ...limit, max: limit.max ?? ((request: Foreign) => Number(request.headers.max)) }
}

export const FASTIFY_RATE_LIMIT: Library<Settings, Call> = {
  expected: [/ → .*200/, / → .*429/, / → .*403/, /peek → .*isExceeded: true/],
  scriptOf(random, plan) {
    // Intended: the library's own store ends a window of exponential backoff early. A wait, a peek
    // or a greater maximum would show that.
    const mayWait = plan.mayWait && random.chance(0.7)
    const limitOf = (timeWindow = lifetimeOf(random, plan), mayBackOff = !mayWait): Limit => {
      const max = random.pick([null, 0, 1, 2, 3])
      const exponentialBackoff = mayBackOff && max !== null && random.chance(0.5)
      const [ban, continueExceeding] = [random.pick([-1, 0, 2]), random.chance(0.2)]
      return { max, timeWindow, ban, continueExceeding, exponentialBackoff }
    }
    const [manual, refunded] = [
      limitOf(1.5 * plan.unitMs, false),
      limitOf(1.5 * plan.unitMs, false),
    ]
    const settings = { global: limitOf(), one: limitOf(), two: limitOf(), manual, refunded }
    const stepOf = (worker: number, method: Call['method']): Step<Call> => {
      const count = method.endsWith('refund') ? 1 : random.pick([1, 1, 2])
      return { worker, call: { key: random.pick(KEYS), max: random.range(1, 4), count, method } }
    }
    const steps = stepsOf(random, { ...plan, mayWait }, (worker) => [
      stepOf(worker, random.pick(METHODS)),
    ])
    return { settings, steps }
  },

  async open(settings, unitMs, target) {
    const app = fastify()
    await app.register(fastifyRateLimit, {
      ...optionsOf(settings.global),
      ...(target && { store: createStore(target.zk, target.path) }),
      keyGenerator: (request) => String(request.headers['key']),
    })
    for (const url of ['/a', '/b']) app.get(url, () => 'passed')
    for (const host of ['one', 'two'] as const) {
      const config = { rateLimit: optionsOf(settings[host]) }
      app.get('/own', { config, constraints: { host } }, () => 'passed')
    }
    for (const name of ['manual', 'refunded'] as const) {
      const limit = app.createRateLimit(optionsOf(settings[name]))
      app.get(`/${name}/:call`, { config: { rateLimit: false } }, (request: Foreign) => {
        return limit(request, OPTIONS[request.params.call])
      })
    }
    await app.ready()
    // Doubled windows become too long for an exact comparison.
    const leftOf = (ms: number): number => Math.min(unitsOf(ms, unitMs), 1000)
    const send = async ({ method: line, key, max }: Call): Promise<unknown> => {
      const [, method, host, url] = /(\w+) (\w+)(.*)/.exec(line) as Foreign
      const answer = await app.inject({ method, url, headers: { host, key, max } })
      const { 'x-ratelimit-remaining': left, 'x-ratelimit-reset': seconds } = answer.headers
      if (left !== undefined) return [answer.statusCode, left, leftOf(Number(seconds) * 1000)]
      const { remaining, isExceeded, isBanned, ttl } = answer.json()
      return { remaining, isExceeded, isBanned, left: leftOf(ttl) }
    }
    return (call) => Promise.all(Array.from({ length: call.count }, () => send(call)))
  },
}
