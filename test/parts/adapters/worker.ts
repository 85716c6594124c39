/**
 * A server that uses each adapter with its real library. It joins the given directory, and prints
 * its two ports.
 */
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import fastifyRateLimit from '@fastify/rate-limit'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import session from 'express-session'
import { fastify } from 'fastify'
import { Keyv } from 'keyv'
import { Server } from 'socket.io'
import { join } from 'vivarium'
import { RateLimitStore } from 'vivarium/adapters/express-rate-limit'
import { SessionStore } from 'vivarium/adapters/express-session'
import { createStore } from 'vivarium/adapters/fastify-rate-limit'
import { KeyvStore } from 'vivarium/adapters/keyv'
import { createAdapter } from 'vivarium/adapters/socket.io'

const HOUR_MS = 3_600_000
/** Beside busy programs, a new leader can take longer than the default timeout. */
const LONG_TIMEOUT = { timeout: 100_000 }
// The adapters get the promise, as in a CommonJS program.
const joining = join({ dir: process.argv[2] ?? '', resume: true, sessionTimeout: 60_000 })

const app = express()
const store = new SessionStore(joining, '/logins', LONG_TIMEOUT)
app.use(session({ store, secret: 'test', resave: false, saveUninitialized: false }))
app.get('/login/:name', (request, response) => {
  request.session.name = request.params.name
  response.send('in')
})
app.get('/logout', (request, response) => request.session.destroy(() => response.send('out')))
app.get('/me', (request, response) => response.send(request.session.name ?? 'nobody'))

const limits = new RateLimitStore(joining, '/express', LONG_TIMEOUT)
app.get('/limited', rateLimit({ store: limits, limit: 10, windowMs: HOUR_MS }), (_, response) => {
  response.send('passed')
})

const keyv = new Keyv<string>({
  store: new KeyvStore(joining, '/keyv', LONG_TIMEOUT),
  throwOnErrors: true,
})
app.get('/set/:value', async ({ params }, response) =>
  response.json(await keyv.set('k', params.value)),
)
app.get('/get', async (_, response) => response.send(await keyv.get('k')))

const server = app.listen(0, '127.0.0.1')
await once(server, 'listening')
const io = new Server(server, { adapter: createAdapter(joining, '/chat') })
io.on('connection', (socket) => socket.on('say', (said: unknown) => io.emit('said', said)))
app.get('/sockets', async (_, response) => response.json((await io.fetchSockets()).length))
app.get('/servers', async (_, response) => response.json(await io.sockets.adapter.serverCount()))

const other = fastify()
const options = {
  store: createStore(joining, '/fastify', LONG_TIMEOUT),
  max: 10,
  timeWindow: HOUR_MS,
}
await other.register(fastifyRateLimit, options)
other.get('/limited', () => 'passed')
await other.listen({ port: 0, host: '127.0.0.1' })

await joining
console.log([server, other.server].map((each) => (each.address() as AddressInfo).port).join())
console.log('ready')
