// A queue whose writes are refused, and whose znodes are changed by hand.
import test from 'ava'
import { acl } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { warningsLike } from '../../../support.js'
import { simulated } from '../../client/simulated.js'
import { recordMultis } from '../recorded-multis.js'
import { codeOf, namesIn } from '../support.js'
import { NONE, PATH, ignore, inBoth, queueOf, segmentsIn, work } from './support.js'

inBoth('calls reject with NO_AUTH if the ACL forbids them', async (t, { queue, other }) => {
  await other.create(PATH, '', { acl: [{ scheme: 'world', id: 'anyone', perms: 1 }] })
  t.is(await codeOf(queue.put('a')), 'NO_AUTH')
  t.like(await queue.counts(), { waiting: 0 })
})

test('a worker empties a queue under a full quota, or says why not', async (t) => {
  const { world, other } = await simulated(t, { size: 1 })
  const queue = queueOf(other)
  await Promise.all(Array.from({ length: 500 }, () => queue.put('a')))
  await world.advance(10_000)
  await other.setQuota(PATH, { hardCount: 2 })
  t.is(await codeOf(queue.put('a')), 'QUOTA_EXCEEDED')
  const { runs, ended } = work(queue)
  const error = await Promise.race([ended, world.advance(60_000)])
  t.true(runs.length === 500 || error !== undefined, `${runs.length} runs`)
})

inBoth('a busy worker runs each job once after its queue was deleted', async (t, scene) => {
  const { world, queue, other } = scene
  const { runs } = work(queue, () => world.advance(50))
  await queue.put('earlier')
  await world.until(() => runs.length === 1)
  await world.advance(100)
  await other.deleteRecursive(PATH)
  await Promise.all(Array.from({ length: 100 }, (_, at) => queue.put(String(at))))
  await world.advance(20_000)
  t.is(runs.length, 101)
})

inBoth(
  'a worker ends if it may not store an outcome, and starts no other job',
  async (t, scene) => {
    const { queue, zk } = scene
    for (const value of 'ab') await queue.put(value)
    const { runs, ended } = work(queue, () => zk.setACL(`${PATH}/log`, acl.readOnly))
    t.like(await ended, { code: 'NO_AUTH' })
    t.deepEqual(runs, ['a'])
  },
)

test('a worker ends if it may not ask for a permit, and releases its job', async (t) => {
  const { other } = await simulated(t, { size: 1 })
  const queue = queueOf(other)
  await queue.put('')
  await other.setACL(PATH, acl.readOnly)
  const { runs, ended } = work(queue, ignore, { rate: { limit: 1, interval: 100 } })
  t.like(await ended, { code: 'NO_AUTH' })
  t.deepEqual([runs, await queue.counts()], [[], { ...NONE, waiting: 1 }])
})

for (const code of ['CONNECTION_LOSS', 'OUTCOME_UNKNOWN'])
  test(`a worker goes on after ${code}, and repeats only the job whose outcome is lost`, async (t) => {
    const { world, other } = await simulated(t, { size: 1 })
    const queue = queueOf(other)
    for (const value of 'ab') await queue.put(value)
    const { faults } = recordMultis(other)
    const { runs, ended } = work(queue, () => runs.length === 1 && faults.push(code))
    t.is(await Promise.race([ended, world.advance(5000)]), undefined)
    t.deepEqual([runs.toSorted(), await queue.counts()], [['a', 'a', 'b'], NONE])
  })

test('a failure counts although its error exceeds the size of a request', async (t) => {
  const { world, client } = await simulated(t, { size: 1, maxRequestBytes: 16_384 })
  const queue = queueOf(client)
  await queue.put('', { id: 'a' })
  const job = () => Promise.reject(new Error('€'.repeat(10_000)))
  const { ended } = work(queue, job, { attempts: 2 })
  t.is(await Promise.race([ended, world.advance(5000)]), undefined)
  t.like(await queue.get('a'), { state: 'dead', attempts: 2 })
})

inBoth('a job whose value was deleted blocks no id and no key', async (t, scene) => {
  const { world, queue, zk } = scene
  await queue.put('deleted', { id: 'a', key: 'k' })
  await zk.delete(`${PATH}/${segmentsIn(scene)[0]}`)
  await queue.put('next', { key: 'k' })
  const { runs } = work(queue)
  await world.advance(1000)
  t.regex((await queue.get('a'))?.error ?? '', /has lost its value/)
  t.truthy(await queue.put('again', { id: 'a' }))
  await world.advance(1000)
  t.deepEqual([runs, await queue.clear('dead')], [['next', 'again'], 1])
})

inBoth(
  'an edited batch stops the queue with an error until the queue is deleted',
  async (t, scene) => {
    const { world, queue, zk } = scene
    await queue.pause()
    await queue.put('a')
    const { ended } = work(queue)
    await zk.setData(`${PATH}/log/${namesIn(zk, `${PATH}/log`).at(-1)}`, 'nonsense')
    await world.advance(2000)
    t.like(await ended, { code: 'BAD_DATA' })
    t.is(await codeOf(queue.put('b')), 'BAD_DATA')
    await zk.deleteRecursive(PATH)
    await world.advance(100)
    await queue.put('c')
    t.is(String(await queue.take()), 'c')
  },
)

test('a process warns if it may not delete the value of a finished job', async (t) => {
  const { world, other } = await simulated(t, { size: 1 })
  const warnings = warningsLike(t, /\/undeletable/)
  await other.create('/undeletable', '', { acl: [{ scheme: 'world', id: 'anyone', perms: 7 }] })
  const queue = new Queue(other, '/undeletable')
  await queue.put('a')
  await queue.take()
  await world.advance(20_000)
  t.deepEqual(await warnings(), [
    'an ACL keeps the values of finished jobs from being deleted in /undeletable',
  ])
})

inBoth('a job whose end an ACL has refused runs again when the ACL allows it', async (t, scene) => {
  const { world, zk, queue, worker } = scene
  await queue.put('a')
  const first = work(queue, () => zk.setACL(`${PATH}/log`, [{ ...acl.open[0]!, perms: 17 }]))
  t.like(await first.ended, { code: 'NO_AUTH' })
  const { runs } = work(worker)
  await world.advance(3000)
  await zk.setACL(`${PATH}/log`, acl.open)
  await world.advance(10_000)
  t.deepEqual(runs, ['a'])
})
