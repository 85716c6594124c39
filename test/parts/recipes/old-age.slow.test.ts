// Recipes on a replica and on a client of a gateway, just below the ends of numbers with 31 bits,
// 32 bits and ten digits.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { topicOf } from '../../../lib/admin/console/recipe-details.js'
import { IMPLICIT_PARENT } from '../../../lib/core/protocol/retention.js'
import { Restoration } from '../../../lib/core/replica/restoration.js'
import { isExpired } from '../../../lib/core/tree/leader/expired.js'
import { SYSTEM_RECORDS } from '../../../lib/core/tree/system-nodes.js'
import { Store, Topic } from '../../../lib/recipes/index.js'
import { ensemble } from '../../virtual-time.js'
import { ClientMachine } from '../../simulation/clients/client-machine.js'
import { Gateways } from '../../simulation/clients/gateways.js'
import { restore } from '../../simulation/clients/restore.js'
import { IS_THOROUGH } from '../../thorough.js'
import { connectFrom } from '../client/simulated.js'
import type { Scene } from '../client/simulated.js'
import { AGED_ZXID, USES, WRITES, agedBackup, agesBelow } from './old-age.js'
import type { Ages } from './old-age.js'
import { namesIn } from './support.js'

async function aged(t: ExecutionContext, ages: Ages): Promise<Scene> {
  const world = await ensemble({ seed: 1, size: IS_THOROUGH ? 3 : 1 })
  t.teardown(() => world.close())
  const { running } = world
  await restore(world, agedBackup(ages))
  await Promise.all(running.map((id) => world.restart(id)))
  const gateways = new Gateways(world)
  const machine = new ClientMachine(gateways, 'one')
  const other = await world.join(1)
  const client = await connectFrom(machine, gateways.connectString, { sessionTimeout: 30_000 })
  return { world, gateways, machine, other, client }
}

/** The ends of the number of children, each with an end of the version. */
const ENDS = [
  [2 ** 30, 2 ** 31],
  [2 ** 31, 2 ** 32],
  [2 ** 32, 2 ** 31],
  [10 ** 10, 2 ** 32],
] as const

for (const [children, writes] of ENDS) {
  test.serial(`recipes go on after ${children} children and ${writes} writes`, async (t) => {
    const ages = agesBelow('/old', children - WRITES, (writes - WRITES) | 0)
    const { client, other } = await aged(t, ages)
    for (const [name, use] of Object.entries(USES))
      await t.notThrowsAsync(use(t, [client, other], '/old'), name)
    t.true(other.existsSync('/old/store')!.cversion > 2 * children)
  })

  test.serial(`lost creates get their names around number ${children}`, async (t) => {
    const { world, machine, client, other } = await aged(t, { '/p': { created: children - 3 } })
    // The first writes create the receipts.
    await Promise.all([1, 2, 3, 4].map((n) => client.patient.create(`/warm-${n}`)))
    for (let round = 0; round < 3; round++) {
      machine.silence('down')
      const creating = [1, 2].map(() => client.patient.create('/p/n1', '', { sequential: true }))
      await world.until(() => namesIn(other, '/p').length === 2 * round + 2)
      machine.isolate()
      machine.heal()
      const names = namesIn(other, '/p').slice(-2)
      t.deepEqual(
        await Promise.all(creating),
        names.map((name) => `/p/${name}`),
      )
    }
  })
}

test.serial('a replica’s subscriber misses nothing where the version skips −1', async (t) => {
  const { other } = await aged(t, { '/t/topic-messages': { version: -6 } })
  const topic = new Topic(other, '/t')
  const messages = topic.subscribe()
  for (let n = 0; n < 8; n++) {
    await topic.publish(n)
    t.is((await messages.next()).value, n)
  }
  t.true(other.existsSync('/t/topic-messages')!.version > 0)
})

test.serial('the console counts a topic’s writes beyond 2³¹', async (t) => {
  const { other } = await aged(t, { '/t/topic-messages': { version: 2 ** 31 - 1, created: 0 } })
  await new Topic(other, '/t').publish(1)
  t.is(topicOf(other, '/t')?.writes, 2 ** 31)
})

test.serial('a client is told of a missed message above 2³² kept writes', async (t) => {
  const ages = { '/t/topic-messages': { created: 2 ** 32 + 5 } }
  const { world, machine, client, other } = await aged(t, ages)
  const messages = await new Topic(client, '/t').subscribe().ready()
  machine.isolate()
  await new Topic(other, '/t').publish(1)
  await other.delete(`/t/topic-messages/${namesIn(other, '/t/topic-messages').sort()[0]}`)
  await world.advance(100)
  machine.heal()
  await t.throwsAsync(messages.next(), { code: 'MESSAGES_MISSED' })
})

test('an implicit parent whose version has come round to 0 is kept', (t) => {
  const [record] = agedBackup({ '/a': {} }).tree.walk(AGED_ZXID).next(Infinity).slice(-1)
  const isDeleted = (mzxid: number): boolean => {
    const { tree } = new Restoration()
    tree.load([...SYSTEM_RECORDS, { ...record!, retention: IMPLICIT_PARENT, mzxid }])
    return isExpired(tree.get('/a')!, Date.now())
  }
  t.deepEqual([isDeleted(record!.czxid), isDeleted(AGED_ZXID)], [true, false])
})

function checkpointAt(position: number, format: number): Ages {
  const head = { format, time: 0, shiftMs: 0, parts: 0, keys: 1, items: [['n', 5, '1-a', null]] }
  return { [`/s/store-keys-${position}`]: { data: Buffer.from(JSON.stringify(head)) } }
}

for (const who of ['client', 'other'] as const) {
  const writer = who === 'client' ? 'a client' : 'a replica'

  test.serial(`${writer} writes to an old store whose import has lost its number`, async (t) => {
    const scene = await aged(t, { '/s': { created: 7 }, ...checkpointAt(2 ** 32 - 100, 1) })
    t.is(await new Store(scene[who], '/s').add('n'), 6)
    t.is((await new Store(scene.other, '/s').ready()).get('n'), 6)
  })

  test.serial(`${writer} numbers the batches of a store from Apache ZooKeeper again`, async (t) => {
    // They are too many for one multi. Their czxids give their order, and their names the opposite
    // one.
    const batches = Array.from({ length: 1200 }, (_, n) => {
      const commands = [n === 0 ? ['set', 'n', 0, 0, 0, 0] : ['add', 'n', 1, 0, 0]]
      const data = Buffer.from(JSON.stringify({ format: 2, session: 1, seen: `${n}`, commands }))
      return [`/s/store-batch-1${'0'.repeat(20)}${9000 - n}`, { data }]
    })
    const ages = { '/s': { created: 2 ** 31 - 1 }, ...checkpointAt(2 ** 48 + 1, 2) }
    const scene = await aged(t, { ...ages, ...Object.fromEntries(batches) })
    // It does not call `ready`, which would begin the compaction.
    const reader = new Store(scene.other, '/s')
    const seen = new Set([reader.get('n')])
    const adding = new Store(scene[who], '/s').add('n')
    await scene.world.until(() => seen.add(reader.get('n')).has(1200))
    t.is(await adding, 1200)
    t.deepEqual([...seen], [1199, 1200])
    for (const name of namesIn(scene.other, '/s'))
      t.regex(scene.other.getDataSync(`/s/${name}`).data.toString(), /^(\{"format":1,|$)/)
  })
}
