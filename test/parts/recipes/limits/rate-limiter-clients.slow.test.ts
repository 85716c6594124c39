// A rate limiter on clients of a server that refuses a time to live, as Apache ZooKeeper does by
// default.
import test from 'ava'
import type { Client } from '../../../../lib/client/index.js'
import { ZooKeeperError } from '../../../../lib/index.js'
import { RateLimiter } from '../../../../lib/recipes/index.js'
import { ClientMachine } from '../../../simulation/clients/client-machine.js'
import { connectFrom, simulated } from '../../client/simulated.js'
import { namesIn } from '../support.js'

function refuseTtl({ patient }: Client): void {
  const multi = patient.multi.bind(patient)
  patient.multi = (ops) =>
    ops.some((one) => one.kind === 'create' && one.options?.ttl !== undefined)
      ? Promise.reject(new ZooKeeperError('UNIMPLEMENTED', 'no time to live'))
      : multi(ops)
}

test('clients delete the znodes of unused limiters, also those of a process that has ended', async (t) => {
  const { world, gateways, client, other } = await simulated(t, { size: 1, sessionTimeout: 60_000 })
  const ended = await connectFrom(new ClientMachine(gateways, 'two'), gateways.connectString)
  for (const each of [client, ended]) refuseTtl(each)
  await other.createPath('/limits/mine')
  for (const [name, interval] of Object.entries({ '100%2F': 1000, mine: 1000, long: 3_600_000 }))
    await new RateLimiter(ended, `/limits/${name}`, { limit: 1, interval }).acquire()
  await ended.close()
  await new RateLimiter(client, '/limits/own', { limit: 1, interval: 1000 }).acquire()
  await world.advance(20_000)
  t.is(namesIn(other, '/zookeeper/permits').length, 4)
  await world.advance(45_000)
  t.deepEqual(namesIn(other, '/limits'), ['mine', 'long'])
  t.deepEqual(namesIn(other, '/zookeeper/permits'), ['%2Flimits%2Flong'])
  t.false(
    await new RateLimiter(client, '/limits/long', { limit: 1, interval: 3_600_000 }).tryAcquire(),
  )
})
