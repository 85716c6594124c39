/**
 * A web service with logins, limits and a cache, whose visitors choose the keys. It sends its port
 * to its parent. Its arguments are `replica DIR`, `client PORT`, or `gateway DIR` for the replica
 * of that client.
 */
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import session from 'express-session'
import { Keyv } from 'keyv'
import { RateLimitStore } from '../../../lib/adapters/express-rate-limit.js'
import { SessionStore } from '../../../lib/adapters/express-session.js'
import { KeyvStore } from '../../../lib/adapters/keyv.js'
import { connect } from '../../../lib/client/index.js'
import { serve } from '../../../lib/gateway/index.js'
import { join } from '../../../lib/index.js'
import { RateLimiter } from '../../../lib/recipes/index.js'

const DAY_MS = 86_400_000
const [role, place] = process.argv.slice(2) as [string, string]

process.on('disconnect', () => process.exit())
if (role === 'gateway') {
  const { replica } = await join({ dir: place, resume: true })
  process.send!((await serve(replica, { port: 0 })).port)
} else {
  const zk = await (role === 'client'
    ? connect(`127.0.0.1:${place}`, { resume: true })
    : join({ dir: place, resume: true }))
  const cache = new Keyv({ store: new KeyvStore(zk, '/cache', { evict: true }) })
  const searches = new RateLimiter(zk, '/searches', { limit: 1e6, interval: DAY_MS, evict: true })
  const app = express()
  app.use(
    rateLimit({
      store: new RateLimitStore(zk, '/hits', { evict: true }),
      limit: 1e6,
      windowMs: DAY_MS,
      keyGenerator: (request) => request.get('x-key')!,
    }),
    session({
      store: new SessionStore(zk, '/logins'),
      secret: 'example',
      resave: false,
      saveUninitialized: false,
      cookie: { maxAge: DAY_MS },
    }),
  )
  app.get('/', async (request, response) => {
    const key = request.get('x-key')!
    const login = request.session as unknown as { visits?: number }
    await searches.consume(key)
    if ((await cache.get(key)) === undefined) await cache.set(key, `results for ${key}`.repeat(4))
    login.visits = (login.visits ?? 0) + 1
    response.json({ visits: login.visits, heapBytes: process.memoryUsage().heapUsed })
  })
  // A full store of logins refuses an untrusted user's login after the response has begun.
  app.use((error: Error, _: unknown, response: express.Response, _next: unknown) => {
    if (!response.headersSent) response.status(500).send(error.message)
  })
  const server = app.listen(0, '127.0.0.1')
  await once(server, 'listening')
  process.send!((server.address() as AddressInfo).port)
}
