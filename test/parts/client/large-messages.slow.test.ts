/** The gateway's extension for long listings and large writes, with the real client. */
import test from 'ava'
import { connect } from '../../../lib/client/index.js'
import { DATA_BYTES_MAX } from '../../../lib/core/base/limits.js'
import { serve } from '../../../lib/gateway/index.js'
import { join, op } from '../../../lib/index.js'
import type { Session } from '../../../lib/index.js'
import { rewrite } from '../../../lib/recipes/common/multis.js'
import { Queue } from '../../../lib/recipes/index.js'
import { collect, finished } from '../../contracts/stage.js'
import { codeOf, temporaryDirectory } from '../../support.js'
import { connectFrom, simulated } from './simulated.js'

/** Creates children with names of 4,000 bytes, and returns the names. */
async function fill(zk: Session, folder: string, count: number): Promise<string[]> {
  const names = Array.from({ length: count }, (_, at) =>
    `${folder.slice(1)}${at}`.padEnd(4000, 'x'),
  )
  await zk.create(folder)
  for (let at = 0; at < count; at += 500)
    await zk.multi(names.slice(at, at + 500).map((name) => op.create(`${folder}/${name}`)))
  return names
}

test('long listings show one moment, and keep their place among answers and events', async (t) => {
  const { client, other } = await simulated(t)
  const [a, b] = [await fill(other, '/a', 100), await fill(other, '/b', 40)]
  await client.sync()
  const order: string[] = []
  const listing = client.getChildren('/a', { watch: () => void order.push('event') })
  const reads = [op.getChildren('/a'), op.getChildren('/none'), op.getChildren('/b')]
  const before = client.multiRead(reads)
  const moving = client.multi([op.delete(`/a/${a[0]}`), op.create(`/b/${a[0]}`)])
  const after = client.multiRead(reads)
  for (const [name, call] of Object.entries({ listing, before, moving, after }))
    void call.then(() => order.push(name))
  const namesIn = async (reading: typeof before) =>
    (await reading).map((result) => ('children' in result ? result.children : result.kind))
  t.deepEqual((await listing).children, a)
  t.deepEqual(await namesIn(before), [a, 'error', b])
  t.deepEqual(await namesIn(after), [a.slice(1), 'error', [...b, a[0]]])
  t.deepEqual(order, ['listing', 'before', 'event', 'moving', 'after'])
})

test('a listing may exceed the limit on the output of a connection', async (t) => {
  t.timeout(120_000)
  const zk = await join({ dir: temporaryDirectory(t), size: 1, sessionTimeout: 60_000 })
  t.teardown(() => zk.close())
  const gateway = await serve(zk.replica, { port: 0, host: '127.0.0.1' })
  t.teardown(() => gateway.close())
  const names = await fill(zk, '/a', 1000)
  const client = await connect(`127.0.0.1:${gateway.port}`, { sessionTimeout: 40_000 })
  t.teardown(() => client.close())
  const states: string[] = []
  client.on('state', (state) => void states.push(state))
  const [results, , { children }] = await Promise.all([
    client.multiRead(Array.from({ length: 20 }, () => op.getChildren('/a'))),
    client.create('/a/last'),
    client.getChildren('/a'),
  ])
  t.true(results.every((result) => 'children' in result && result.children.length === 1000))
  t.true(String(children) === String([...names, 'last']))
  t.deepEqual(states, [])
})

test('a client takes the largest job of a replica through every step', async (t) => {
  const { world, client, other } = await simulated(t)
  const data = Buffer.alloc(DATA_BYTES_MAX, 'x')
  const [id, key] = ['€'.repeat(1024), '\u0001'.repeat(1024)]
  await new Queue(other, '/jobs').put(data, { id, key })
  const queue = new Queue(client, '/jobs')
  await (await queue.takeLocked()).requeue({ delay: 10 })
  await (await finished(world, queue.takeLocked())).requeue({ delay: 3_600_000 })
  t.true(await queue.runNow(id))
  const error = `refused: ${'\u0001'.repeat(5000)}`
  const ending = new AbortController()
  let runs = 0
  const job = (): never => {
    runs += 1
    throw new Error(error)
  }
  const options = { attempts: 2, retryDelay: 1, signal: ending.signal, onError() {} }
  const consuming = queue.consume(job, options).catch(() => undefined)
  await world.advance(2000)
  t.is(await queue.retryAll(), 1)
  await world.advance(2000)
  ending.abort()
  await consuming
  const [letter] = await finished(world, collect(queue.list('dead')))
  t.deepEqual([runs, letter?.id, letter?.key, letter?.error === error], [4, id, key, true])
  t.true(letter?.data.equals(data))
})

test('only a rewrite may exceed the limit on requests', async (t) => {
  const data = Buffer.alloc(30_000)
  const ops = [op.delete('/a'), op.create('/a', data)]
  const limits = { gateway: { frameBytesMax: 20_000 }, maxRequestBytes: 20_000 }
  const { world, gateways, machine, client } = await simulated(t, limits)
  await client.create('/a')
  t.is(await codeOf(client.patient.multi(ops)), 'DATA_TOO_LARGE')
  const unaware = await connectFrom(machine, gateways.connectString)
  t.is(await finished(world, codeOf(unaware.multi(ops))), 'OUTCOME_UNKNOWN')
  await rewrite(client, ops)
  t.is((await client.exists('/a'))?.dataLength, data.length)
})
