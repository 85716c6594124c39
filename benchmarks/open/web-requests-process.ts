/**
 * One process of web-requests.ts: a web service for each contender, and the browsers that visit it.
 */
import assert from 'node:assert'
import { once } from 'node:events'
import { Agent, get } from 'node:http'
import type { AddressInfo } from 'node:net'
import { promisify } from 'node:util'
import { RedisStore as RedisLogins } from 'connect-redis'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import type { Store as HitStore } from 'express-rate-limit'
import session from 'express-session'
import type { SessionData, Store as LoginStore } from 'express-session'
import { RedisStore as RedisHits } from 'rate-limit-redis'
import { createClient } from 'redis'
import type * as HitsAdapter from 'vivarium/adapters/express-rate-limit'
import type * as LoginsAdapter from 'vivarium/adapters/express-session'
import {
  countCalls,
  joinOptions,
  library,
  load,
  redisSocket,
  takeOrders,
} from '../rivals/beside-redis-process.js'
import type { Contender } from '../rivals/beside-redis-process.js'

export type Work = 'read' | 'save' | 'hit' | 'page' | 'limitedPage'
type Calls = Record<Work, (caller: number) => Promise<unknown>>

/** Each caller is another user. */
const USERS = 50
const DAY_MS = 86_400_000
const USER = { id: 4711, name: 'a customer', roles: ['buyer', 'reviewer'], cart: [17, 23, 42] }

const agent = new Agent({ keepAlive: true })
const idOf = (caller: number): string => `${process.pid}-${caller}`.padStart(32, 'x')

/** Resolves with the cookie that the answer sets, if it sets one. */
function visit(port: number, path: string, cookie = ''): Promise<string | undefined> {
  return new Promise((resolve, reject) => {
    get({ agent, host: '127.0.0.1', port, path, headers: { cookie } }, (response) => {
      if (response.statusCode !== 200)
        reject(new Error(`${path} has status ${response.statusCode}`))
      response.resume().on('end', () => resolve(response.headers['set-cookie']?.[0]?.split(';')[0]))
    }).on('error', reject)
  })
}

async function serve(logins: LoginStore, hits: HitStore): Promise<number> {
  const app = express()
  const cookie = { maxAge: DAY_MS }
  const page: express.RequestHandler = (request, response) => {
    response.status('user' in request.session ? 200 : 401).end('a page')
  }
  app.use(session({ store: logins, secret: 'a', resave: false, saveUninitialized: false, cookie }))
  app.get('/page', page)
  const limit = Number.MAX_SAFE_INTEGER
  app.get('/limited', rateLimit({ store: hits, limit, keyGenerator: (got) => got.sessionID }), page)
  app.get('/login', (request, response) => {
    Object.assign(request.session, { user: USER })
    response.end()
  })
  const server = app.listen(0, '127.0.0.1')
  await once(server, 'listening')
  return (server.address() as AddressInfo).port
}

async function callsOf(logins: LoginStore, hits: HitStore): Promise<Calls> {
  const port = await serve(logins, hits)
  const read = promisify(logins.get.bind(logins))
  const write = promisify(logins.set.bind(logins))
  const expires = new Date(Date.now() + DAY_MS)
  const cookie = { originalMaxAge: DAY_MS, expires, httpOnly: true, path: '/' }
  const ids = Array.from({ length: USERS }, (_, caller) => idOf(caller))
  const save = (caller: number): Promise<void> =>
    write(ids[caller]!, { cookie, user: USER } as unknown as SessionData)
  await Promise.all(ids.map((_, caller) => save(caller)))
  const cookies = await Promise.all(ids.map(() => visit(port, '/login')))
  return {
    read: async (caller) => assert(await read(ids[caller]!)),
    save,
    hit: async (caller) => hits.increment(ids[caller]!),
    page: (caller) => visit(port, '/page', cookies[caller]),
    limitedPage: (caller) => visit(port, '/limited', cookies[caller]),
  }
}

const zk = await library.join(joinOptions)
const { SessionStore } = await load<typeof LoginsAdapter>('adapters-express-session.js')
const { RateLimitStore } = await load<typeof HitsAdapter>('adapters-express-rate-limit.js')
const client = await createClient({ socket: { path: redisSocket, tls: false } }).connect()
const CALLS: Record<Contender, Calls> = {
  vivarium: await callsOf(new SessionStore(zk, '/logins'), new RateLimitStore(zk, '/hits')),
  redis: await callsOf(
    new RedisLogins({ client }),
    new RedisHits({ sendCommand: (...command: string[]) => client.sendCommand(command) }),
  ),
}
takeOrders<Work>(zk, (order) => countCalls(order, CALLS[order.contender][order.work]))
