// Concurrent calls of a client share their round trips, and keep their order.
import test from 'ava'
import type { Client } from '../../../lib/client/index.js'
import { codeOf } from '../../../lib/core/base/kind.js'
import { Counter, Lock, Queue, Semaphore } from '../../../lib/recipes/index.js'
import { simulated } from './simulated.js'

const CALLS = 128
/** A burst must end before the leader deletes its new parents, which are empty at first. */
const TRIP_MS = 50

type Call = (client: Client, path: string) => Promise<unknown>

/** 32 writes with backpressure share a round trip. So each write of a call costs the burst four. */
const BURSTS: Record<string, readonly [trips: number, call: Call]> = {
  'refused writes': [6, ({ patient }, path) => patient.delete(path).catch(codeOf)],
  'reads between writes': [
    6,
    ({ patient }, path) => Promise.all([patient.exists(path), patient.create(path)]),
  ],
  'locks with new paths': [20, (client, path) => new Lock(client, path).with(() => undefined)],
  'semaphores with new parents': [
    32,
    (client, path) => new Semaphore(client, `${path}/a`, 2).with(() => undefined),
  ],
  'puts into new temporary queues': [32, (client, path) => new Queue(client, path).put('item')],
  'counters with new parents': [32, (client, path) => new Counter(client, `${path}/a`).add(1)],
}

for (const [name, [most, call]] of Object.entries(BURSTS)) {
  test(`concurrent ${name} share their round trips`, async (t) => {
    const { world, machine, client } = await simulated(t)
    await client.create('/app')
    const burst = (one: (path: string) => Promise<unknown>): Promise<unknown> =>
      Promise.all(Array.from({ length: CALLS }, (_, index) => one(`/app/${index}`)))
    // The session creates its receipts.
    await burst(() => client.patient.setData('/app', ''))
    machine.delayMs = { up: TRIP_MS / 2, down: TRIP_MS / 2 }
    const start = world.now
    await burst((path) => call(client, path))
    const trips = Math.floor((world.now - start) / TRIP_MS)
    t.true(trips <= most, `${trips} round trips`)
  })
}

test('requests behind a refused write get the outcomes of their order, and leave no watch', async (t) => {
  const { world, gateways, client } = await simulated(t)
  const { patient } = client
  await Promise.all(Array.from({ length: 64 }, () => patient.setData('/', '')))
  const outcomeOf = (call: Promise<unknown>): Promise<unknown> =>
    call.then((result) => (result === null ? 'absent' : 'OK'), codeOf)
  const watch = (): void => undefined
  const calls = [
    patient.delete('/a'),
    patient.setData('/a', ''),
    patient.exists('/a'),
    patient.create('/a'),
    client.exists('/a'),
    // Its first try fails with NO_NODE, because the create before it has to be sent again.
    patient.create('/a/b'),
    patient.create('/a'),
    patient.exists('/a/b'),
    patient.getData('/', { watch }),
  ]
  t.deepEqual(await Promise.all(calls.map(outcomeOf)), [
    'NO_NODE',
    'NO_NODE',
    'absent',
    'OK',
    'OK',
    'OK',
    'NODE_EXISTS',
    'OK',
    'OK',
  ])
  await client.removeWatches('/', watch)
  await world.advance(100)
  for (const replica of gateways.inside.replicas.values()) t.is(replica.status().watches, 0)
})
