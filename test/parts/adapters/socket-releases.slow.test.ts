/** A socket.io server of today works together with one of 0.2.0. */
import { randomBytes } from 'node:crypto'
import type { ExecutionContext } from 'ava'
import type * as Adapter from '../../../lib/adapters/socket.io.js'
import { codeOf } from '../../../lib/core/base/kind.js'
import type * as Library from '../../../lib/index.js'
import { connect } from '../../../lib/client/index.js'
import { serve } from '../../../lib/gateway/index.js'
import { eventually, temporaryDirectory } from '../../support.js'
import { TODAY } from '../../system/releases/builds.js'
import type { Build } from '../../system/releases/builds.js'
import { V0_2_0, test } from '../../system/releases/test.js'
import { connected, counts, digestOf, listen, next, record } from './socket-support.js'

const TIMEOUT_MS = 100_000
/** 0.2.0 is the only release whose adapter cannot join parts. */
const OLD: Build = V0_2_0

/**
 * Servers of 0.2.0, of today, and of today on a client with small requests. Each has one client.
 */
async function start(t: ExecutionContext) {
  const base = temporaryDirectory(t)
  const peers = { 1: `unix:${base}/1.sock` }
  const open = async ({ library }: Build, id: number): Promise<Library.Session> => {
    const { join } = (await import(`${library}index.js`)) as typeof Library
    const own = { dir: `${base}/${id}`, id, listen: `unix:${base}/${id}.sock` }
    const zk = await join({ ...own, peers, observer: id !== 1, sessionTimeout: 60_000 })
    t.teardown(() => zk.close())
    return zk
  }
  const side = async ({ library }: Build, zk: Parameters<typeof Adapter.createAdapter>[0]) => {
    const { createAdapter } = (await import(`${library}adapters/socket.io.js`)) as typeof Adapter
    const errors: unknown[] = []
    const adapter = createAdapter(zk, '/io', { onError: (error) => errors.push(error) })
    const { io, url } = await listen({ adapter })
    t.teardown(() => io.close())
    const client = await connected(t, url)
    client.on('who', (answer: (id?: string) => void) => answer(client.id))
    io.on('who', (answer: (id?: string) => void) => [client.id, 'again'].forEach(answer))
    return { io, client, errors, heard: record(client, 'value') }
  }
  const zk = await open(TODAY, 1)
  const gateway = await serve(zk.replica, { port: 0 })
  t.teardown(() => gateway.close())
  const options = { maxRequestBytes: 16_384, sessionTimeout: 60_000 }
  const client = await connect(`127.0.0.1:${gateway.port}`, options)
  t.teardown(() => client.close())
  const sides = [
    await side(OLD, await open(OLD, 2)),
    await side(TODAY, zk),
    await side(TODAY, client),
  ] as const
  for (const { io } of sides) await counts(io, 3)
  return sides
}

test('each call of a server reaches the servers of the other release', async (t) => {
  const sides = await start(t)
  const ids = sides.map(({ client }) => client.id!)
  for (const [index, { io }] of sides.entries()) {
    // The last value is about the largest that a server of 0.2.0 could send from there.
    const values = [Buffer.of(index), '\0', 'x'.repeat(index < 2 ? 520_000 : 15_000)]
    io.socketsJoin('room')
    for (const value of values) io.to('room').emit('value', value)
    io.socketsLeave('room')
    io.to('room').emit('value', 'nobody')
    const sockets = await io.timeout(TIMEOUT_MS).fetchSockets()
    t.deepEqual(sockets.map(({ id }) => id).sort(), ids.toSorted())
    t.deepEqual((await io.timeout(TIMEOUT_MS).emitWithAck('who')).sort(), ids.toSorted())
    const answers: string[] = await io.serverSideEmitWithAck('who')
    t.deepEqual(answers.sort(), ids.toSpliced(index, 1).sort())
    for (const { heard } of sides) t.deepEqual(heard.splice(0).map(digestOf), values.map(digestOf))
  }
  const [old, today] = sides
  for (const [from, to] of [
    [old, today],
    [today, old],
  ] as const) {
    from.io.in(to.client.id!).disconnectSockets()
    t.is(await next(to.client, 'disconnect'), 'io server disconnect')
  }
  t.deepEqual(
    sides.flatMap(({ errors }) => errors),
    [],
  )
})

test('a message that is too large for 0.2.0 reaches the newer servers, and its sender reports the rest', async (t) => {
  const sides = await start(t)
  const [, { io, errors }] = sides
  const large = randomBytes(600_000)
  io.emit('value', large)
  await io.timeout(TIMEOUT_MS).emitWithAck('who')
  await eventually('the report', () => errors.length > 0)
  t.deepEqual(
    sides.map(({ heard }) => heard.map(digestOf)),
    [[], [digestOf(large)], [digestOf(large)]],
  )
  t.deepEqual(
    sides.map((side) => side.errors.map(codeOf)),
    [[], ['DATA_TOO_LARGE'], []],
  )
})
