// The locks and the election on clients, under virtual time: what they do, and what they cost.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { op } from '../../../../lib/client/index.js'
import type { Client } from '../../../../lib/client/index.js'
import { LeaderElection, Lock, ReadWriteLock, Semaphore } from '../../../../lib/recipes/index.js'
import type { LockHandle } from '../../../../lib/recipes/index.js'
import { ClientMachine } from '../../../simulation/clients/client-machine.js'
import { IS_THOROUGH } from '../../../thorough.js'
import { simulated, TIMEOUT_MS } from '../../client/simulated.js'
import { LOCK_USES } from './client-uses.js'

const CROWD = IS_THOROUGH ? 150 : 15
const HAND_OVERS = 10

for (const [name, use] of Object.entries(LOCK_USES)) {
  test(`${name}, and no watch is left`, async (t) => {
    const { world, gateways, machine, client: one, other } = await simulated(t, { chroot: '/app' })
    const two = await new ClientMachine(gateways, 'two').connect({}, '/app')
    await other.create('/app')
    await use(t, { one, two, until: (done) => world.until(done), cut: () => machine.cut() })
    await world.advance(100)
    for (const replica of gateways.inside.replicas.values()) t.is(replica.status().watches, 0)
  })
}

test('a client acquires a free lock in one round trip, or two if it is new, and releases it in one', async (t) => {
  const { world, machine, client } = await simulated(t)
  const tripMs = 200
  const tripsOf = async (call: () => Promise<unknown>): Promise<number> => {
    const start = world.now
    await call()
    return Math.floor((world.now - start) / tripMs)
  }
  await client.create('/locks')
  await client.create('/locks/old')
  await new Lock(client, '/locks/old').with(() => undefined)
  machine.delayMs = { up: tripMs / 2, down: tripMs / 2 }
  t.is(await tripsOf(() => new Lock(client, '/locks/old').with(() => undefined)), 2)
  t.is(await tripsOf(() => new Lock(client, '/locks/new').with(() => undefined)), 3)
})

test('a client’s observer of an election goes on in the next session', async (t) => {
  const { world, machine, client, other } = await simulated(t, { resume: true })
  const seen = new LeaderElection(client, '/election').observe()
  t.is((await seen.next()).value, undefined)
  machine.isolate()
  const { term } = await new LeaderElection(other, '/election').campaign()
  await world.advance(2 * TIMEOUT_MS)
  machine.heal()
  await world.until(() => client.alive)
  t.is((await seen.next()).value?.term, term)
  await client.close()
  await t.throwsAsync(seen.next(), { code: 'SESSION_CLOSED' })
})

for (const number of ['2147483647', '-2147483648']) {
  test(`a client takes no lock whose sequence numbers have stopped at ${number}`, async (t) => {
    const { client } = await simulated(t)
    const { patient } = client
    const multi = patient.multi.bind(patient)
    await client.create('/full')
    patient.multi = (ops) => multi([op.create(`${ops[0]?.path}${number}`, '', { ephemeral: true })])
    await t.throwsAsync(new Lock(client, '/full').acquire(), {
      code: 'OVERLOADED',
      message: /no more sequence numbers/,
    })
    t.deepEqual((await client.getChildren('/full')).children, [])
  })
}

type Acquire = (client: Client) => Promise<Pick<LockHandle, 'release' | 'token'>>

/**
 * Lets a crowd of clients wait. Returns the events and requests of all clients for one hand-over,
 * without heartbeats.
 */
async function costOf(
  t: ExecutionContext,
  acquire: Acquire,
): Promise<{ events: number; requests: number }> {
  const { world, gateways } = await simulated(t)
  const cost = { events: 0, requests: 0 }
  const holders: Awaited<ReturnType<Acquire>>[] = []
  const count = (direction: 'up' | 'down', bytes: Uint8Array): void => {
    const frames = Buffer.from(bytes)
    for (let at = 0; at + 8 <= frames.length; at += 4 + frames.readUInt32BE(at)) {
      const xid = frames.readInt32BE(at + 4)
      if (direction === 'up' && xid > 0) cost.requests += 1
      if (direction === 'down' && xid === -1) cost.events += 1
    }
  }
  const open = (index: number): Promise<Client> => {
    const machine = new ClientMachine(gateways, `crowd ${index}`)
    machine.onWrite = count
    return machine.connect({ sessionTimeout: 60_000 })
  }
  for (const client of await Promise.all(Array.from({ length: CROWD }, (_, index) => open(index))))
    acquire(client).then(
      (handle) => holders.push(handle),
      () => undefined,
    )
  await world.advance(1000)
  holders.sort((left, right) => left.token - right.token)
  Object.assign(cost, { events: 0, requests: 0 })
  for (let index = 0; index < HAND_OVERS; index++) {
    const before = holders.length
    await holders[index]?.release()
    await world.until(() => holders.length > before)
    await world.advance(10)
  }
  return { events: cost.events / HAND_OVERS, requests: cost.requests / HAND_OVERS }
}

const ACQUIRES: Readonly<Record<string, Acquire>> = {
  Lock: (client) => new Lock(client, '/crowd').acquire(),
  ReadWriteLock: (client) => new ReadWriteLock(client, '/crowd').write.acquire(),
  Semaphore: (client) => new Semaphore(client, '/crowd', 3).acquire(),
  LeaderElection: async (client) => {
    const leadership = await new LeaderElection(client, '/crowd').campaign()
    return { token: leadership.term, release: () => leadership.resign() }
  },
}

for (const [name, acquire] of Object.entries(ACQUIRES)) {
  test(`a release of a ${name} wakes one of ${CROWD} waiting clients`, async (t) => {
    const cost = await costOf(t, acquire)
    t.log(cost)
    t.is(cost.events, 1)
    t.true(cost.requests <= 8)
  })
}
