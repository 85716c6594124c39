// The znodes with the values of jobs are deleted when no job needs them, and no earlier.
import test from 'ava'
import { Queue, Store } from '../../../../lib/recipes/index.js'
import { backupOf, restore } from '../../../simulation/clients/restore.js'
import { simulated } from '../../client/simulated.js'
import { namesIn } from '../support.js'
import { PATH, leftoversIn, queueOf, segmentsIn, valuesIn } from './support.js'

test('an unused segment of an import is deleted, unless its batch may still come', async (t) => {
  const scene = await simulated(t, { size: 1 })
  const queue = queueOf(scene.other)
  await queue.put('a')
  const large = 'segment-0123456789ab-3_c0ffee00v'
  for (const name of ['segment-0123456789ab-2_c0ffee00', large])
    await scene.other.create(`${PATH}/${name}`, 'x')
  await queue.take()
  await scene.world.advance(10_000)
  t.deepEqual(segmentsIn(scene), [large])
})

test('a client that lives through a restore deletes no value of a restored job', async (t) => {
  const { world, client, other } = await simulated(t, { size: 1, resume: true })
  await queueOf(other).put('a')
  const backup = backupOf(world)
  await queueOf(client).take()
  const { id } = client
  await restore(world, backup)
  await world.restart(1)
  await world.until(() => client.alive && client.id !== id)
  await world.advance(3000)
  t.deepEqual(await valuesIn(queueOf(client), 'waiting'), ['a'])
})

test('a queue whose last process has ended right after its last job is swept', async (t) => {
  const { world, client, other } = await simulated(t, { size: 1 })
  await new Queue(other.namespace('/app'), '/other').counts()
  await queueOf(client).put('a')
  await queueOf(client).take()
  await client.close()
  t.notDeepEqual(leftoversIn(other), [])
  await world.advance(90_000)
  t.deepEqual(leftoversIn(other), [])
})

test('the sweep does not take the parent of a store named log for a queue', async (t) => {
  const { world, client, other } = await simulated(t, { size: 1 })
  await queueOf(other).counts()
  await other.createPath('/app/items/item-1-0000000007', 'not a job')
  await new Store(client, '/app/log').set('key', 'value')
  await client.close()
  await world.advance(70_000)
  t.deepEqual(namesIn(other, '/app/items'), ['item-1-0000000007'])
})

test('a checkpoint without jobs is swept when the reply in it is no longer needed', async (t) => {
  const { world, client, machine, other } = await simulated(t, { size: 1, sessionTimeout: 40_000 })
  await queueOf(client).put('a')
  machine.kill()
  await queueOf(other).take()
  await world.advance(150_000)
  t.deepEqual(leftoversIn(other), [])
})
