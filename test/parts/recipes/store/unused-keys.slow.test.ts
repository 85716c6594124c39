// Stores and limits that no process uses cost no watch, and their expired keys still go.
import test from 'ava'
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { Random } from '../../../../lib/core/base/random.js'
import { open } from '../../../../lib/index.js'
import { RateLimiter, Store } from '../../../../lib/recipes/index.js'
import { decodeCommands } from '../../../../lib/recipes/store/key-commands.js'
import { KeyTable } from '../../../../lib/recipes/store/key-table.js'
import { insideOf } from '../../../../lib/testing/ensemble.js'
import { simulated } from '../../client/simulated.js'
import type { Scene } from '../../client/simulated.js'
import { finished } from '../../../contracts/stage.js'
import { namesIn, scene, stepClock } from '../support.js'

function watchesIn(world: Scene['world']): number {
  return [...insideOf(world).replicas.values()].reduce((sum, one) => sum + one.status().watches, 0)
}

for (const kind of ['replica', 'client'] as const) {
  test(`unused keys keep no watch at a ${kind}, and go when they expire`, async (t) => {
    const { world, client, other } = await simulated(t, { size: 1 })
    const session: Coordinator = kind === 'client' ? client : other
    const store = new Store(session, '/s')
    const limiter = new RateLimiter(session, '/l', { limit: 1, interval: 90_000 })
    await Promise.all([store.set('key', 'secret', { ttl: 60_000 }), store.set('lasting', 1)])
    await limiter.consume('ada')
    store.close()
    await world.advance(40_000)
    t.is(watchesIn(world), 0)
    t.like(await limiter.consume('ada'), { allowed: false })
    await world.advance(65_000)
    t.deepEqual([watchesIn(world), namesIn(other, '/l')], [0, []])
    const texts = namesIn(other, '/s').map((name) => other.getDataSync(`/s/${name}`).data)
    t.notRegex(texts.join(), /secret/)
    t.deepEqual([...(await store.ready())], [['lasting', 1]])
  })

  test(`\`open\` at a ${kind} removes the expired names of an earlier process`, async (t) => {
    const { world, client, other } = await simulated(t, { resume: true })
    const earlier = await open({ session: await other.replica.openSession({ resume: true }) })
    await earlier.store('old', { ttl: 40_000 }).set('key', 1)
    await earlier.store('lasting', { evict: true }).set('key', 1)
    await earlier.limit('old', { limit: 1, interval: 3000 }).consume('key')
    await earlier.close()
    const session: Coordinator = kind === 'client' ? client : await world.join(2, { resume: true })
    const later = await open({ session })
    await world.advance(70_000)
    t.deepEqual([namesIn(other, '/stores'), namesIn(other, '/limits')], [['lasting'], []])
    t.is(watchesIn(world), 0)
    t.is(await finished(world, later.store('lasting').get('key')), 1)
  })
}

test('an unused store of several writers leaves no znode', async (t) => {
  const { world, sessions } = await scene(t)
  for (const session of sessions) await new Store(session, '/s', { ttl: 50_000 }).add('n')
  await world.advance(130_000)
  t.deepEqual(namesIn(sessions[0], '/s'), [])
})

test('an unused limit notices that the clocks went back', async (t) => {
  const { world, sessions } = await scene(t)
  const limiter = new RateLimiter(sessions[0], '/l', { limit: 1, interval: 50_000 })
  await limiter.consume('ada')
  await world.advance(40_000)
  for (const session of sessions) stepClock(session, -3_600_000)
  await world.advance(80_000)
  t.like(await limiter.consume('ada'), { allowed: true })
})

test('clients that end after one write compact their store', async (t) => {
  const { machine, other } = await simulated(t, { size: 1 })
  for (let n = 0; n < 16; n++) {
    const job = await machine.connect()
    await new Store(job, '/s').set('report', `${n}`.padEnd(400_000))
    await job.close()
  }
  t.true(namesIn(other, '/s').length < 10)
})

test('a write between two sessions gets its result after a compaction', async (t) => {
  const options = { resume: true, sessionTimeout: 20_000 }
  const { world, machine, client, other } = await simulated(t, options)
  const [mine, theirs] = [new Store(client, '/s'), new Store(other, '/s')]
  await mine.add('n')
  machine.isolate()
  await world.until(() => client.id === 0)
  const adding = mine.add('n')
  machine.delayMs = { up: 0, down: 200 }
  machine.heal()
  await world.until(() => theirs.get('n') === 2)
  machine.isolate()
  await world.advance(7000)
  t.is(namesIn(other, '/s').length, 1)
  machine.heal()
  t.is(await adding, 2)
})

test('a table knows its expired keys and its size after any commands', (t) => {
  const random = new Random(1)
  const table = new KeyTable()
  for (let time = 1; time < 2000; time++) {
    const [key, ttlMs] = [`k${random.integer(60)}`, 20 * random.integer(8)]
    const commands = [
      ['set', key, 'x'.repeat(ttlMs), ttlMs, -40, 0],
      ['touch', key, ttlMs],
      ['take', key, 1, 20, ttlMs + 1],
      ['delete', key, 0],
    ] as const
    table.keepsRows = random.chance(0.3)
    table.apply(decodeCommands([commands[random.integer(4)]!]), time, `${time}`)
    const due = [...table.rows.values()].filter(({ expiresAt }) => expiresAt <= time + 30)
    const found = table.expiredAt(time + 30)
    t.true(found.length === due.length && due.every((row) => found.includes(row)))
  }
  table.apply([{ kind: 'clear', key: '' }], 2000, '')
  t.deepEqual([table.bytes, table.heapBytes], [0, 0])
})
