/**
 * One worker of an Express service with logins, a limit per user, a cache and a chat. The workers share all four.
 *
 *     node dist/examples/shop/start.js
 *     curl -c cookies -d name=ada 127.0.0.1:8080/login
 *     curl -b cookies -i 127.0.0.1:8080/prices/tea
 */
import { createServer } from 'node:http'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import session from 'express-session'
import { Keyv } from 'keyv'
import { Server } from 'socket.io'
import { join } from 'vivarium'
import { RateLimitStore } from 'vivarium/adapters/express-rate-limit'
import { SessionStore } from 'vivarium/adapters/express-session'
import { KeyvStore } from 'vivarium/adapters/keyv'
import { createAdapter } from 'vivarium/adapters/socket.io'

declare module 'express-session' {
  interface SessionData {
    name: string
  }
}

const { VIVARIUM_DIR: dir = './data', PORT: port = '8080', COOKIE_SECRET: secret } = process.env
if (secret === undefined) throw new Error('all workers need the same COOKIE_SECRET')

const zk = await join({ dir, resume: true })
// A failed replica does not recover. So the process exits, and its supervisor starts a new one.
zk.on('state', (state, error) => {
  if (state === 'failed') throw error
})

const logins = session({
  store: new SessionStore(zk, '/shop/logins'),
  secret,
  resave: false,
  saveUninitialized: false,
  cookie: { maxAge: 3_600_000, sameSite: 'strict' },
})
const limit = rateLimit({
  store: new RateLimitStore(zk, '/shop/limits'),
  limit: 20,
  windowMs: 60_000,
  keyGenerator: (request) => request.session.name ?? '',
})
const prices = new Keyv<number>({
  store: new KeyvStore(zk, '/shop/prices', { maxKeys: 1000 }),
  ttl: 10_000,
})

const app = express()
app.use(logins)

// A real service checks a password here.
app.post('/login', express.urlencoded(), (request, response, next) => {
  const name: unknown = request.body?.name
  if (typeof name !== 'string' || !/^[\w-]{1,40}$/.test(name)) return void response.sendStatus(400)
  request.session.regenerate((error) => {
    if (error) return next(error)
    request.session.name = name
    // Without `save`, the client could get its cookie before the login is stored.
    request.session.save((failure) => (failure ? next(failure) : response.json({ name })))
  })
})

app.use((request, response, next) => {
  if (request.session.name === undefined) response.sendStatus(401)
  else next()
})

app.get('/me', (request, response) => {
  response.json({ name: request.session.name, worker: process.pid })
})

app.get('/prices/:product', limit, async (request, response) => {
  const product = String(request.params['product'])
  const cached = await prices.get(product)
  // This stands for a slow query.
  const price = cached ?? 100 * product.length
  if (cached === undefined) await prices.set(product, price)
  response.json({ price, isCached: cached !== undefined })
})

const server = createServer(app)
// Long polling would need a balancer that sends all requests of a client to one worker.
const io = new Server(server, {
  adapter: createAdapter(zk, '/shop/chat'),
  transports: ['websocket'],
})
io.engine.use(logins)
io.on('connection', (socket) => {
  const { name } = (socket.request as express.Request).session
  if (name === undefined) return void socket.disconnect()
  socket.on('say', (text: unknown) => io.emit('said', name, text))
})
server.listen(Number(port), '127.0.0.1')

for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => void leave())

async function leave(): Promise<void> {
  await io.close()
  await zk.drain()
  process.exit()
}
