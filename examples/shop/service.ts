/**
 * One worker of an Express service with logins, a limit per user, a cache, orders and a chat. The
 * workers share all of them. The variables of `open` decide where they keep them: in a directory,
 * on listed members, or at other servers.
 *
 *     node dist/examples/shop/start.js
 *     curl -c cookies -d name=ada 127.0.0.1:8080/login
 *     curl -b cookies -i 127.0.0.1:8080/prices/tea
 *     curl -b cookies -X PUT 127.0.0.1:8080/orders/tea
 *     curl -b cookies 127.0.0.1:8080/orders
 */
import { createServer } from 'node:http'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import session from 'express-session'
import { Keyv } from 'keyv'
import { Server } from 'socket.io'
import { gracefulShutdown, open } from 'vivarium'
import { RateLimitStore } from 'vivarium/adapters/express-rate-limit'
import { SessionStore } from 'vivarium/adapters/express-session'
import { KeyvStore } from 'vivarium/adapters/keyv'
import { createAdapter } from 'vivarium/adapters/socket.io'
import { ready } from 'vivarium/cluster'

declare module 'express-session' {
  interface SessionData {
    name: string
  }
}

interface Order {
  readonly name: string
  readonly product: string
}

const { PORT: port = '8080', COOKIE_SECRET: secret } = process.env
if (secret === undefined) throw new Error('all workers need the same COOKIE_SECRET')

const shared = await open()

const logins = session({
  store: new SessionStore(shared, 'logins'),
  secret,
  resave: false,
  saveUninitialized: false,
  cookie: { maxAge: 3_600_000, sameSite: 'strict' },
})
const limit = rateLimit({
  store: new RateLimitStore(shared, 'limits'),
  limit: 20,
  windowMs: 60_000,
  keyGenerator: (request) => request.session.name ?? '',
})
const prices = new Keyv<number>({
  store: new KeyvStore(shared, 'prices', { maxKeys: 1000, consistency: 'local' }),
  ttl: 10_000,
})

const orders = shared.queue<Order>('orders')
const bought = shared.store<readonly string[]>('bought', { ttl: 3_600_000 })

// An order may come twice after a crash. So this job is safe to repeat.
orders.work(
  ({ name, product }) =>
    bought.update(name, (products = []) => [...new Set([...products, product])].slice(-100)),
  { concurrency: 4 },
)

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

// The id swallows a double click, and the key keeps the orders of a user in their order.
app.put('/orders/:product', limit, async (request, response) => {
  const order = {
    name: request.session.name!,
    product: String(request.params['product']).slice(0, 100),
  }
  const isNew = await orders.put(order, { id: `${order.name} ${order.product}`, key: order.name })
  response.status(202).json({ isNew })
})

app.get('/orders', async (request, response) => {
  response.json((await bought.get(request.session.name!)) ?? [])
})

const unavailable: express.ErrorRequestHandler = (error, _request, response, next) => {
  const isOutage = error?.name === 'TimeoutError' || error?.code === 'OUTCOME_UNKNOWN'
  if (isOutage && !response.headersSent) response.sendStatus(503)
  else next(error)
}
app.use(unavailable)

const server = createServer(app)
// Long polling would need a balancer that sends all requests of a client to one worker.
const io = new Server(server, {
  adapter: createAdapter(shared, 'chat'),
  transports: ['websocket'],
})
io.engine.use(logins)
io.on('connection', (socket) => {
  const { name } = (socket.request as express.Request).session
  if (name === undefined) return void socket.disconnect()
  socket.on('say', (text: unknown) => io.emit('said', name, text))
})
server.listen(Number(port), '127.0.0.1')

gracefulShutdown(shared, { server: [server, () => io.close()] })
ready()
