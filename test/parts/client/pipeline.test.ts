// Which requests a client sends, holds back, repeats or rejects, at a scripted server.
import test from 'ava'
import { acl, op } from '../../../lib/index.js'
import { WIRE_ERROR } from '../../../lib/shell/jute/opcodes.js'
import { LEASE, outcomes, scripted, statWith } from './scripted.js'

const { BAD_VERSION, NO_AUTH, NO_NODE, SESSION_EXPIRED, SYSTEM_ERROR, THROTTLED_OP } = WIRE_ERROR
const UNKNOWN = 'OUTCOME_UNKNOWN: the outcome of the request is unknown:'
const THROTTLED = 'the server has answered with THROTTLED_OP'

test('after a broken connection, each call is repeated or says why it is not', async (t) => {
  const { server, client } = await scripted()
  const { patient } = client
  const sent = outcomes(client.exists('/r'), patient.exists('/p'), client.sync())
  const later = outcomes(client.delete('/a'), client.exists('/s'))
  const unsent = outcomes(patient.delete('/b'), client.delete('/c'))
  const closing = client.close()
  t.deepEqual(await server.disconnect(), ['exists /p', 'exists /s'])
  t.deepEqual(await server.answer(0, 0), ['[setData r1@0, delete /b]'])
  t.deepEqual(await server.answer(0), ['closeSession'])
  await Promise.all([server.answer(0), closing])
  const why = 'a:2181 has closed the connection'
  t.deepEqual(sent, [`CONNECTION_LOSS: the read has got no answer: ${why}`, 'OK', 'OK'])
  t.deepEqual(later, [`${UNKNOWN} its connection broke: ${why}`, 'OK'])
  const notSent = 'the write was not sent, because the outcome of an earlier one is unknown'
  t.deepEqual(unsent, ['OK', `CONNECTION_LOSS: ${notSent}: ${why}`])
})

test('a watch waits behind two writes with receipts, and a plain write behind one', async (t) => {
  const { server, client } = await scripted()
  outcomes(client.patient.delete('/a'), client.patient.delete('/b'), client.exists('/r'))
  outcomes(client.exists('/w', { watch: true }), client.delete('/c'))
  const both = ['[setData r1@0, delete /a]', '[setData r0@0, delete /b, check r1@1]']
  t.deepEqual(await server.requests(), [...both, 'exists /r'])
  t.deepEqual(await server.answer(0), ['exists /w watch'])
  t.deepEqual(await server.answer(0), ['delete /c'])
})

test('an error behind a throttled write does not count, and both writes are repeated singly', async (t) => {
  const { server, client } = await scripted()
  const calls = outcomes(client.patient.create('/a'), client.patient.delete('/a'))
  await server.requests()
  await server.answer(THROTTLED_OP, { failsAt: 1, err: NO_NODE })
  t.deepEqual(await server.requests(49), [])
  t.deepEqual(await server.requests(1), ['[setData r0@0, create2 /a]'])
  t.deepEqual(await server.answer(0), ['[setData r0@1, delete /a]'])
  await server.answer({ failsAt: 1, err: NO_AUTH })
  t.deepEqual(calls, ['OK', 'NO_AUTH: delete /a: no permission'])
})

test('a write that its receipt has refused takes another, at the next server after an expiry', async (t) => {
  for (const [err, dials, requests] of [
    [BAD_VERSION, 1, ['delete r1', '[setData r0@0, delete /a]']],
    [SESSION_EXPIRED, 2, ['[setData r0@0, delete /a]']],
  ] as const) {
    const { server, client } = await scripted()
    outcomes(client.patient.delete('/a'))
    await server.requests(50)
    t.deepEqual(await server.answer({ failsAt: 0, err }), [...requests])
    t.is(server.dials.length, dials)
  }
})

test('a throttled read is repeated after 50 ms, and later reads follow it unless a write has passed', async (t) => {
  const { server, client } = await scripted()
  const { patient } = client
  const first = outcomes(patient.exists('/a'), client.exists('/b'), patient.exists('/c'))
  const others = outcomes(client.delete('/d'), client.exists('/e'))
  await server.requests()
  await server.answer(THROTTLED_OP, 0, 0, 0, 0)
  t.deepEqual(await server.requests(49), [])
  t.deepEqual(await server.requests(1), ['exists /a', 'exists /c', 'exists /e'])
  await server.answer(0, 0, 0)
  t.deepEqual(first, ['OK', `OVERLOADED: an earlier read: ${THROTTLED}`, 'OK'])
  t.deepEqual(others, ['OK', 'OK'])
})

test('a throttled write without a receipt is repeated only if no later write was sent', async (t) => {
  const { server, client } = await scripted()
  const set = (path: string) => client.patient.setACL(path, acl.open)
  const calls = outcomes(set('/a'), set('/b'), client.exists('/c'))
  await server.requests()
  await server.answer(THROTTLED_OP, THROTTLED_OP, 0)
  t.deepEqual(await server.requests(50), ['setACL /b', 'exists /c'])
  await server.answer(0, 0)
  t.regex(calls.join(), /^OVERLOADED: .* THROTTLED_OP,OK,OK$/)
})

test('a gateway that has no capacity for a watch is not asked again, unlike Apache ZooKeeper', async (t) => {
  for (const lease of [LEASE, undefined]) {
    const { server, client } = await scripted({}, lease)
    const call = outcomes(client.patient.exists('/a', { watch: true }))
    await server.requests()
    await server.answer(THROTTLED_OP)
    t.deepEqual(await server.requests(50), lease ? [] : ['exists /a watch'])
    t.deepEqual(call, [lease ? `OVERLOADED: exists /a: ${THROTTLED}` : 'pending'])
  }
})

test('the largest request is refused after ten broken connections, unless its size has worked', async (t) => {
  const refusal =
    'DATA_TOO_LARGE: the connection broke 10 times at this large request, which took no effect: ' +
    "is 'maxRequestBytes' above the servers' jute.maxbuffer?"
  // Besides its path, an `exists` has 13 bytes. Every server accepts 4,096.
  for (const [answered, length, outcome] of [
    [2, 4083, 'pending'],
    [2, 4084, refusal],
    [4090, 4090, 'pending'],
  ] as const) {
    const { server, client } = await scripted()
    const read = (units: number) => client.exists('/'.padEnd(units, 'x'))
    const calls = outcomes(read(answered), read(length - 1), read(length), read(2))
    await server.requests()
    await server.answer(0)
    for (let breaks = 0; breaks < 9; breaks++) t.is((await server.disconnect()).length, 3)
    await server.disconnect()
    t.deepEqual(calls, ['OK', 'pending', outcome, 'pending'])
  }
})

test('a multi gets a receipt only if two more operations fit into it', async (t) => {
  const { server, client } = await scripted()
  const checks = (length: number) => Array.from({ length }, () => op.check('/a'))
  outcomes(client.patient.multi(checks(998)), client.patient.multi(checks(999)))
  t.regex((await server.requests()).join(), /^\[setData r1@0(, check \/a){998}\]$/)
  t.regex((await server.answer(0)).join(), /^\[check \/a(, check \/a){998}\]$/)
})

test('a create whose result has no stat gets its time from a setData, the znode or the clock', async (t) => {
  const create = op.create('/a', 'xy', { ephemeral: true })
  const [bare, set] = [{ kind: 'create', path: '/a' }, statWith({ mtime: 7 })]
  for (const [ops, results, read, time] of [
    [[create, op.setData('/b', '')], [bare, { kind: 'setData', ...set }], undefined, 7],
    [[create], [bare], statWith({ czxid: 100, ctime: 8 }), 8],
    [[create], [bare], statWith({ czxid: 101, ctime: 8 }), 20],
    [[create], [bare], NO_NODE, 20],
  ] as const) {
    const { server, client } = await scripted()
    const writing = client.multi(ops)
    await server.requests(20)
    t.deepEqual(await server.answer({ results }), read === undefined ? [] : ['exists /a'])
    if (read !== undefined) await server.answer(read)
    const zxids = { czxid: 100, mzxid: 100, pzxid: 100, ephemeralOwner: client.id }
    const stat = statWith({ ...zxids, ctime: time, mtime: time, dataLength: 2 })
    t.deepEqual((await writing)[0], { ...bare, ...stat })
  }
})

test('the fence of a lost write decides whether it is repeated, has succeeded or stays unknown', async (t) => {
  const fence = '[setData r1@0, setData r1@1]'
  const changed = `${UNKNOWN} somebody has changed its receipt /zookeeper/vivarium-receipt-100000000000001-1, or the server failed to check it`
  for (const [err, version, outcome, requests] of [
    [BAD_VERSION, 1, 'OK', []],
    [BAD_VERSION, 2, 'pending', ['[setData r1@2, delete /a]']],
    [BAD_VERSION, 3, changed, ['delete r1']],
    [SESSION_EXPIRED, 0, 'pending', [fence]],
  ] as const) {
    const { server, client } = await scripted()
    const call = outcomes(client.patient.delete('/a'))
    t.deepEqual(await server.disconnect(), [fence])
    await server.requests(50)
    t.deepEqual(await server.answer({ failsAt: 0, err }), ['exists r1'])
    t.deepEqual(await server.answer(statWith({ version })), [...requests])
    t.deepEqual(call, [outcome])
  }
})

test('a sync is a txn at Apache ZooKeeper, where an ACL cannot refuse it', async (t) => {
  for (const lease of [undefined, LEASE]) {
    const { server, client } = await scripted({}, lease)
    server.routine = /^$/
    const calls = outcomes(client.sync(), client.scope.syncByTxn())
    t.deepEqual(await server.requests(), [lease ? 'sync /' : '[check /]', '[check /]'])
    await server.answer(SYSTEM_ERROR, { failsAt: 0, err: NO_AUTH })
    t.regex(calls.join(), /: sync: the server has answered with SYSTEM_ERROR,OK$/)
  }
})

test('the end of a session leaves a sent write in doubt, and no timer behind', async (t) => {
  for (const how of ['expired', 'been closed']) {
    const { server, client } = await scripted()
    const call = outcomes(client.patient.delete('/a'))
    await server.requests()
    if (how === 'expired') await server.answer(SESSION_EXPIRED)
    else await Promise.all([client.close({ timeout: 10 }), server.requests(10)])
    t.deepEqual(call, [`${UNKNOWN} the session has ${how} meanwhile`])
    t.is(server.scheduler.nextAt, Infinity)
  }
})

test('at an expiry, an answer that waits for the copy does not let its caller read an old state', async (t) => {
  for (const resume of [false, true]) {
    const { server, client } = await scripted({ resume })
    const calls = outcomes(client.patient.delete('/a'), client.patient.exists('/b'))
    await server.requests()
    client.mirror('/m', 'znode')
    await server.requests()
    const again = await server.answer(0, 0, SESSION_EXPIRED)
    if (resume) {
      t.deepEqual([again, await server.answer(0)], [['addWatch /m'], ['exists /b', '[getData /m]']])
      await server.answer(0)
      t.deepEqual(calls, ['pending', 'pending'])
      await server.answer(0)
    }
    t.regex(calls.join(), resume ? /^OK,OK$/ : /^OK,SESSION_EXPIRED/)
  }
})

test('events overtake answers that wait for a store, but no read that they could outdate', async (t) => {
  for (const [path, watch, order] of [
    ['/other', undefined, 'event 1,event 2,write,read,last'],
    ['/other', true, 'event 1,write,read,event 2,last'],
    ['/w', undefined, 'event 1,write,read,event 2,last'],
  ] as const) {
    const { server, client } = await scripted()
    const seen: string[] = []
    void client.addWatch('/w', 'persistentRecursive', ({ zxid }) => seen.push(`event ${zxid}`))
    void client.delete('/a').then(() => seen.push('write'))
    void client.exists(path, { watch }).then(() => seen.push('read'))
    void client.delete('/b').then(() => seen.push('last'))
    await server.requests()
    await server.answer(0, 0)
    const { deliveries } = client.scope.state
    deliveries.add(server, 0, deliveries.hold())
    await server.answer(0, 'NodeCreated /w 1', 0, 'NodeDeleted /w 2', 0)
    t.is(seen.join(), order)
  }
})

test('at the limit for ephemerals, the server lists them before a create is refused', async (t) => {
  // The limit is 24,448 bytes, which six of these paths nearly fill.
  const { server, client } = await scripted({ maxRequestBytes: 16_384 })
  const paths = Array.from('abcdefg', (letter) => `/${letter.repeat(4000)}`)
  const create = (at: number) => client.create(paths[at]!, '', { ephemeral: true })
  const kinds = (requests: string[]): string => requests.map((one) => one.slice(0, 10)).join()
  const calls = outcomes(...paths.map((_, at) => create(at)))
  t.is((await server.requests()).length, 6)
  t.deepEqual(await server.answer(0, 0, 0, 0, 0, 0), ['getEphemerals'])
  await server.answer({ paths: [...paths.slice(0, 6), '/zookeeper/vivarium-receipt-1-0'] })
  t.regex(calls[6]!, /^QUOTA_EXCEEDED: this session has 6 ephemerals, .* take 28035 bytes/)
  outcomes(client.delete(paths[0]!), create(6))
  t.is(kinds(await server.requests()), 'delete /aa')
  t.is(kinds(await server.answer(0)), 'create2 /g')
  // The lost create stays counted until a new list shows that it has failed.
  await server.disconnect()
  outcomes(create(0))
  t.deepEqual(await server.requests(), ['getEphemerals'])
  t.deepEqual(await server.disconnect(), ['getEphemerals'])
  t.is(kinds(await server.answer({ paths: paths.slice(1, 6) })), 'create2 /a')
})

test('nothing is sent while the writes behind a refused one are unanswered', async (t) => {
  const { server, client } = await scripted()
  outcomes(client.patient.delete('/a'), client.patient.delete('/b'))
  await server.requests()
  await server.answer({ failsAt: 1, err: NO_AUTH })
  outcomes(client.exists('/r'))
  t.deepEqual(await server.requests(), [])
  t.like(await server.answer({ failsAt: 2, err: BAD_VERSION }), { length: 2, 1: 'exists /r' })
})
