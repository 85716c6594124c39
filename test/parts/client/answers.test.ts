// What a client tells its program about the answers, refusals and outages of a scripted server.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { ClientCore } from '../../../lib/client/session/client-core.js'
import { op } from '../../../lib/index.js'
import type { Session } from '../../../lib/index.js'
import { PROTOCOL_RANGE } from '../../../lib/core/protocol/upgrade.js'
import { encodeHello } from '../../../lib/shell/jute/extensions.js'
import { WIRE_ERROR } from '../../../lib/shell/jute/opcodes.js'
import { ScriptedServer } from '../link/scripted-server.js'
import { connectTo, LEASE, outcomes, scripted, statWith } from './scripted.js'

const { AUTH_FAILED, BAD_ARGUMENTS, NO_AUTH, NO_NODE, NOT_EMPTY, THROTTLED_OP } = WIRE_ERROR
const data = (text: string) => ({ kind: 'getData', data: Buffer.from(text), ...statWith() })

/** Only for a serial test. */
function collectWarnings(t: ExecutionContext): string[] {
  const original: unknown = Reflect.get(process, 'emitWarning')
  const messages: string[] = []
  Reflect.set(process, 'emitWarning', (message: string) => messages.push(message))
  t.teardown(() => void Reflect.set(process, 'emitWarning', original))
  return messages
}

test('a wrong read of a client rejects, and a synchronous one says what to use', async (t) => {
  const { client } = await scripted()
  await t.throwsAsync(client.getData('/a', { wait: 1 } as never), { code: 'BAD_ARGUMENTS' })
  const message = 'a client cannot read /a synchronously: use the asynchronous method, or a Cache'
  for (const name of ['existsSync', 'getDataSync', 'getChildrenSync'] as const) {
    const error = t.throws(() => (client as unknown as Session)[name]('/a'))
    t.like(error, { code: 'UNIMPLEMENTED', message, path: '/a' })
  }
})

test('undecodable data fails only its own read, and a quota without usage counts nothing', async (t) => {
  const { server, client } = await scripted()
  const json = op.getData('/a', { encoding: 'json' })
  const reads = [client.multiRead([json, json]), client.getQuota('/a'), client.getQuota('/a')]
  await server.requests()
  await server.answer(
    { results: [data('{'), data('1')] },
    { results: [data('count=5,bytes=-1'), { kind: 'error', err: NO_NODE }] },
    { results: [data('?'), data('?')] },
  )
  const [results, ...quotas] = await Promise.all(reads)
  t.like(results, [{ kind: 'error', code: 'BAD_DATA' }, { data: 1 }])
  const used = { count: 0, bytes: 0 }
  t.deepEqual(quotas, [{ count: 5, used }, { used }])
  const calls = outcomes(client.getQuota('/a'), client.exists('/a'))
  await server.requests()
  await server.answer(NO_AUTH, BAD_ARGUMENTS)
  t.deepEqual(calls, [
    'NO_AUTH: getQuota /a: the server has answered with NO_AUTH',
    'BAD_ARGUMENTS: exists /a: the server has answered with BAD_ARGUMENTS',
  ])
})

test("a client's deleteRecursive passes over znodes that are gone, and stops at any other error", async (t) => {
  const listed = { children: ['b'] }
  for (const [answers, outcome] of [
    [[0], 'OK'],
    [[NOT_EMPTY, listed, NO_NODE, NO_NODE, NO_NODE], 'OK'],
    [[NOT_EMPTY, NO_AUTH], 'NO_AUTH: no permission to read /a'],
    [[NOT_EMPTY, listed, NO_AUTH], 'NO_AUTH: delete /a/b: no permission'],
  ] as const) {
    const { server, client } = await scripted()
    const call = outcomes(client.deleteRecursive('/a'))
    await server.requests()
    for (const answer of answers) await server.answer(answer)
    t.deepEqual(call, [outcome])
  }
})

test('a client knows the limits of its gateway, and keeps them at a server that tells none', async (t) => {
  const { server, client } = await scripted({ maxRequestBytes: 20_000 }, LEASE)
  const [{ origin }, core] = [client, client.scope.core as ClientCore]
  const facts = () => [origin.stateLimitBytes(), origin.isZooKeeper()]
  t.deepEqual([facts(), origin.requestBytesMax], [[5000, false], 20_000])
  t.is(core.dataId, 'ab'.repeat(16))
  server.lease = undefined
  await server.disconnect()
  t.deepEqual([facts(), core.dataId], [[5000, true], undefined])
  outcomes(client.exists('/a'))
  await server.requests(5)
  await server.answer(0)
  t.deepEqual([core.progress, core.progressAt], [1, 55])
})

test('a refused session names the schemes of its credentials', async (t) => {
  const sasl = WIRE_ERROR.SESSION_CLOSED_REQUIRE_SASL_AUTH
  const both = "credentials with the schemes 'digest', 'x': auth: AUTH_FAILED (-115)"
  const none = `no credentials: getData ${encodeHello(PROTOCOL_RANGE)}: SESSION_CLOSED_REQUIRE_SASL_AUTH (-124)`
  for (const [auth, err, sent] of [
    [['a:b', { scheme: 'x', auth: 'y' }], AUTH_FAILED, both],
    [[], sasl, none],
  ] as const) {
    const server = Object.assign(new ScriptedServer(), { routine: /^$/ })
    const message = `the server has refused this client, which has sent ${sent}`
    const refused = t.throwsAsync(connectTo(server, { auth }), { code: 'AUTH_FAILED', message })
    await server.requests()
    await Promise.all([server.answer(err), refused])
  }
})

test('a new credential makes the copy read again, and each is sent once on the next connection', async (t) => {
  const { server, client } = await scripted()
  client.mirror('/a', 'znode')
  await server.requests()
  await server.answer(0, 0)
  for (const [scheme, auth, reads] of [
    ['digest', 'a:b', 1],
    ['digest', 'a:b', 0],
    ['digest', 'a:c', 1],
    ['other', 'a:b', 1],
  ] as const) {
    outcomes(client.addAuth(scheme, auth))
    await server.requests()
    t.is((await server.answer(0)).length, reads)
    if (reads > 0) await server.answer(0)
  }
  t.deepEqual(await server.disconnect(), ['auth', 'auth', 'auth', 'setWatches2'])
  await server.answer(0, 0, 0, 0)
  const calls = outcomes(client.addAuth('x', 'y'), client.addAuth('x', 'z'))
  await server.requests()
  await server.answer(0, AUTH_FAILED, WIRE_ERROR.SESSION_EXPIRED)
  t.is(calls[0], "AUTH_FAILED: the server does not accept these credentials with scheme 'x'")
  t.regex(calls[1]!, /^SESSION_EXPIRED/)
})

test.serial('without a server and a lease, only a read with backpressure waits', async (t) => {
  collectWarnings(t)
  const { server, client } = await scripted()
  server.down.add('a1')
  await server.disconnect()
  const early = outcomes(client.exists('/a'), client.patient.exists('/a'), client.delete('/a'))
  // The lease ends a tenth before the timeout.
  await server.requests(9000 - 51)
  t.deepEqual(early, ['pending', 'pending', 'pending'])
  await server.requests(1)
  const signal = AbortSignal.abort(Object.assign(new Error('by the caller'), { code: 'STOP' }))
  const late = outcomes(client.exists('/a'), client.patient.exists('/a'))
  const aborted = outcomes(client.exists('/a', { signal }))
  await server.requests()
  const loss = 'CONNECTION_LOSS: no server answers: a:2181: refused'
  t.deepEqual(early, [loss, 'pending', 'pending'])
  t.deepEqual([...late, ...aborted], [loss, 'pending', 'STOP: by the caller'])
})

test.serial('each outage causes one warning after 2 s, which names every server', async (t) => {
  const warnings = collectWarnings(t)
  const server = new ScriptedServer()
  const connecting = connectTo(server, {}, 'a,b')
  await server.requests(3000)
  await connecting
  for (let outage = 0; outage < 2; outage++) {
    server.down.add('a1')
    await server.disconnect()
    await server.requests(1999)
    t.deepEqual(warnings, [])
    await server.requests(2000)
    t.regex(warnings.splice(0).join(), /^this client reaches no server: [^;]+; [^;]+$/)
    server.down.clear()
    await server.requests(1000)
  }
  const controller = new AbortController()
  outcomes(connectTo(server, { signal: controller.signal }, 'b,c'))
  await server.requests()
  controller.abort()
  await server.requests()
  const reasons = 'b:2181: no such name; c:2181: no such name'
  t.deepEqual(warnings, [`this client reaches no server: ${reasons}`])
})

test.serial('a refused watch rejects and warns, unless Apache ZooKeeper throttles', async (t) => {
  const warnings = collectWarnings(t)
  for (const [lease, err, code, name] of [
    [undefined, NO_AUTH, 'NO_AUTH', 'NO_AUTH'],
    [LEASE, THROTTLED_OP, 'OVERLOADED', 'THROTTLED_OP'],
  ] as const) {
    const { server, client } = await scripted({}, lease)
    const call = outcomes(client.addWatch('/a', 'persistentRecursive', () => undefined))
    await server.requests()
    await server.answer(err, err)
    const refusal = `/a: the server has answered with ${name}`
    t.deepEqual(call, [`${code}: addWatch ${refusal}`])
    t.deepEqual(warnings.splice(0), [`the watch on ${refusal}, so it gets no events`])
  }
  const { server, client } = await scripted()
  const events: string[] = []
  const call = outcomes(client.addWatch('/a', 'persistentRecursive', (e) => events.push(e.type)))
  await server.requests(50)
  t.deepEqual(await server.answer(THROTTLED_OP), ['addWatch /a', 'addWatch /a'])
  // The first of the two confirms the call, and the second is the watch that was set again.
  t.deepEqual(await server.answer(THROTTLED_OP, 0), ['addWatch /a'])
  await server.answer(0)
  t.deepEqual([call, events, warnings], [['OK'], ['NodeChildrenChanged'], []])
})

test.serial('a refused watch takes no later watch of its path away', async (t) => {
  collectWarnings(t)
  const [first, second] = [(): void => undefined, (): void => undefined]
  for (const waits of [true, false])
    for (const later of [first, second]) {
      const { server, client } = await scripted({}, LEASE)
      const add = (listener: () => void) =>
        outcomes(client.addWatch('/a', 'persistentRecursive', listener))
      const refuse = () => server.answer(THROTTLED_OP, THROTTLED_OP)
      add(first)
      await server.requests()
      if (waits) t.deepEqual(await refuse(), [])
      if (later === second) await client.removeWatches('/a', first)
      const call = add(later)
      const sent = await server.requests()
      if (!waits) await refuse()
      const more = await server.answer(...sent.map(() => 0))
      await server.answer(...more.map(() => 0))
      t.deepEqual([call, more.includes('removeWatches /a')], [['OK'], false])
      await client.removeWatches('/a', later)
      t.deepEqual(await server.requests(), ['removeWatches /a'])
    }
})

test.serial('a listener whose addWatch was refused keeps no watch at the server', async (t) => {
  collectWarnings(t)
  const { server, client } = await scripted({}, LEASE)
  const [refused, accepted] = [(): void => undefined, (): void => undefined]
  for (const [listener, err] of [
    [refused, THROTTLED_OP],
    [accepted, 0],
  ] as const) {
    outcomes(client.addWatch('/a', 'persistentRecursive', listener))
    const more = await server.answer(...(await server.requests()).map(() => err))
    await server.answer(...more.map(() => 0))
  }
  await client.removeWatches('/a', accepted)
  t.deepEqual(await server.requests(), ['removeWatches /a'])
})

test('an addWatch that meets an expiry goes on only in a client that resumes', async (t) => {
  for (const resume of [false, true]) {
    const { server, client } = await scripted({ resume })
    const call = outcomes(client.addWatch('/a', 'persistentRecursive', () => undefined))
    await server.requests()
    const again = await server.answer(WIRE_ERROR.SESSION_EXPIRED)
    await server.answer(...again.map(() => 0))
    t.regex(call.join(), resume ? /^OK$/ : /^SESSION_EXPIRED/)
  }
})

test("a gateway's deletion after a reconnection counts only for a znode that has existed", async (t) => {
  const { server, client } = await scripted({}, LEASE)
  const events: string[] = []
  for (const path of ['/absent', '/there'])
    void client.addWatch(path, 'persistent', (e) => events.push(`${e.path} ${e.zxid}`))
  await server.requests()
  await server.answer(0, NO_NODE, 0, 0, 0, 0)
  t.deepEqual(await server.disconnect(), ['setWatches2'])
  t.deepEqual(await server.answer('NodeDeleted /absent', 'NodeDeleted /there', 0), [])
  await server.answer('NodeDeleted /absent 0')
  // An event without a zxid gets the last one that the client has seen.
  t.deepEqual(events, ['/there 100', '/absent 0'])
})

test('a conflict makes the copy read the znode of the refused operation again', async (t) => {
  const { server, client } = await scripted()
  for (const path of ['/a', '/b']) client.mirror(path, 'znode')
  await server.requests()
  await server.answer(0, 0, 0)
  for (const err of [NO_NODE, WIRE_ERROR.NODE_EXISTS, WIRE_ERROR.BAD_VERSION, NO_AUTH]) {
    outcomes(client.multi([op.check('/a'), op.delete('/b')]))
    await server.requests()
    t.deepEqual(await server.answer({ failsAt: 1, err }), err === NO_AUTH ? [] : ['[getData /b]'])
    if (err !== NO_AUTH) await server.answer(0)
  }
  outcomes(client.setACL('/a', []))
  await server.requests()
  t.deepEqual(await server.answer(0), ['[getData /a]'])
})
