// Without a leader, clients in read-only mode are served if that is allowed. They are disconnected
// when there is a leader again.
import test from 'ava'
import { OPEN } from './raw-client.js'
import { client, say, servedThree, stranger, until } from './support.js'

const CREATE = { kind: 'create', data: Buffer.from('x'), acl: OPEN, flags: 0 } as const
const READ = { kind: 'getData', path: '/a', watch: false } as const

test('without a leader, a client in read-only mode can read and cannot write', async (t) => {
  const { world, gateways } = await servedThree(t, { readOnly: true, tickTime: 500 })
  const port = gateways[0]!.port
  const before = await client(t, port, { readOnly: true })
  const { sessionId = 0, password, readOnly } = before.session ?? {}
  t.is(readOnly, false)
  const { zxid } = await before.ask({ ...CREATE, path: '/a', flags: 1 })
  await world.kill(2)
  await world.kill(3)
  // At first the client is disconnected, so that it looks for another server.
  t.is(await before.frame(), undefined)
  await until(() => gateways[0]!.refusals()['NOT_SERVING'] === 1)

  const fresh = await client(t, port, { readOnly: true })
  const known = await client(t, port, { readOnly: true, sessionId, password, lastZxidSeen: zxid })
  t.is(known.session?.sessionId, sessionId)
  for (const raw of [fresh, known]) {
    t.true(raw.session?.readOnly)
    t.is(await raw.err(READ), 0)
    t.is(await raw.err({ ...READ, watch: true }), 0)
    t.is(await raw.err({ kind: 'ping' }), 0)
    t.is(await raw.err({ ...CREATE, path: '/b' }), -119)
    t.is(await raw.err({ kind: 'sync', path: '/' }), -119)
    t.is(await raw.err({ kind: 'multi', operations: [] }), -119)
  }
  t.deepEqual((await known.ask({ kind: 'getEphemerals', prefix: '' })).body, {
    kind: 'getEphemerals',
    paths: ['/a'],
  })
  t.is(await (await stranger(t, port)).greet({ readOnly: false }), undefined)
  const ahead = Number(zxid) + 1000
  t.is(await (await stranger(t, port)).greet({ readOnly: true, lastZxidSeen: ahead }), undefined)
  t.is(await say(port, 'isro'), 'ro')
  t.regex(await say(port, 'srvr'), /^Mode: read-only$/m)

  await world.restart(2)
  t.is(await fresh.frame(), undefined)
  t.is(await known.frame(), undefined)
  t.is(await say(port, 'isro'), 'rw')
  const again = await client(t, port, { readOnly: true, sessionId, password, lastZxidSeen: zxid })
  t.false(again.session?.readOnly)
  t.is(await again.err({ ...CREATE, path: '/b' }), 0)
  const asked = { sessionId: fresh.session?.sessionId ?? 0, password: fresh.session?.password }
  t.is((await (await stranger(t, port)).greet(asked))?.timeoutMs, 0)
})

test('without the option `readOnly`, no client can read without a leader', async (t) => {
  const { world, gateways } = await servedThree(t, { tickTime: 500 })
  const port = gateways[0]!.port
  const raw = await client(t, port, { readOnly: true })
  await world.kill(2)
  await world.kill(3)
  t.is(await raw.frame(), undefined)
  t.is(await (await stranger(t, port)).greet({ readOnly: true }), undefined)
  t.is(await say(port, 'isro'), 'null')
})
