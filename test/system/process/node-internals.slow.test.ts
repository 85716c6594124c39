/**
 * Undocumented behaviour of Node and V8 that the library relies on. If a test fails on a new Node,
 * docs/internals/package.md lists the files that are affected.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { createServer, get } from 'node:http'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import test from 'ava'
import { Child, temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'

test('real timers and the real clock can be told from fake ones', (t) => {
  const interval = setInterval(() => undefined, 1)
  t.teardown(() => clearInterval(interval))
  t.true('_idleTimeout' in interval)
  t.true('_idleTimeout' in setTimeout(() => undefined, 1))
  t.true('_onImmediate' in setImmediate(() => undefined))
  t.regex(Date.now.toString(), /^function now\(\) \{\s+\[native code\]/)
})

test('the error of JSON.parse has the position', (t) => {
  t.throws(() => JSON.parse('{on:true}'), { message: / at position 1\b/ })
})

test('a stack has the message, and then one indented line for each frame', (t) => {
  t.regex(new Error('text').stack ?? '', /^Error: text(\n {4}at .*)+$/)
})

test('an HTTP server has the fields and the order of events that a shutdown needs', async (t) => {
  const events: string[] = []
  for (const name of ['net.server.socket', 'http.server.request.start']) {
    const record = (): void => void events.push(name)
    subscribe(name, record)
    t.teardown(() => void unsubscribe(name, record))
  }
  const server = createServer().listen(0, '127.0.0.1')
  t.teardown(() => void server.close())
  server.on('connection', () => events.push('connection'))
  server.on('request', (request: IncomingMessage, response: ServerResponse) => {
    events.push(Reflect.get(request.socket, 'server') === server ? 'request' : 'no server')
    const writeHead = response.writeHead.bind(response)
    Object.assign(response, { shouldKeepAlive: false, writeHead: () => writeHead(201) })
    response.end()
  })
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const request = get({ host: '127.0.0.1', port, headers: { connection: 'keep-alive' } })
  const [answer] = (await once(request, 'response')) as [IncomingMessage]
  answer.resume()
  t.deepEqual([answer.statusCode, answer.headers.connection], [201, 'close'])
  t.deepEqual(events, ['connection', 'net.server.socket', 'http.server.request.start', 'request'])
})

onUnix('the file of a Unix socket exists when an exclusive `listen` returns', (t) => {
  const path = join(temporaryDirectory(t), 's')
  const server = createServer().listen({ path, exclusive: true })
  t.teardown(() => void server.close())
  t.true(existsSync(path))
})

const LISTENER = `
import cluster from 'node:cluster'
import { subscribe } from 'node:diagnostics_channel'
import { createServer } from 'node:net'
if (cluster.isPrimary) cluster.fork()
else {
  subscribe('tracing:net.server.listen:asyncEnd', ({ server }) => setImmediate(() => {
    console.log(cluster.worker.state, server.address()?.address)
    cluster.worker.disconnect()
  }))
  createServer().listen(0, '127.0.0.1')
}`

test('a worker has its state and its address one immediate after it has listened', async (t) => {
  const file = join(temporaryDirectory(t), 'listener.mjs')
  writeFileSync(file, LISTENER)
  t.like(await Child.start(t, file, []).end(), { code: 0, stdout: 'listening 127.0.0.1\n' })
})
