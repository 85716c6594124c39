// An idle worker is visible, and takes nothing from the program for that.
import { AsyncLocalStorage } from 'node:async_hooks'
import { channel } from 'node:diagnostics_channel'
import { mock } from 'node:test'
import test from 'ava'
import { fetchExtras } from '../../../lib/admin/queue-figures.js'
import { dataOfLimits } from '../../../lib/app/session/calls/quota.js'
import { Client } from '../../../lib/client/session/client.js'
import { PERMS, acl, encodeName, open } from '../../../lib/index.js'
import type { RequestContext, Session } from '../../../lib/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import { fetchQueueNames } from '../../../lib/recipes/queue/stored/worker-format.js'
import { ensemble } from '../../virtual-time.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { ClientMachine } from '../../simulation/clients/client-machine.js'
import { Gateways } from '../../simulation/clients/gateways.js'
import { ask, unlocked } from '../admin/support.js'
import { connectFrom } from '../client/simulated.js'
import { LIMIT_BYTES, oneVoter } from '../recipes/queue/small-state.js'
import { inBoth, services } from './support.js'

const MAILS = '/queues/mails'
const WORKERS = '/zookeeper/workers'
/** The end of a limit fires no watch, so a worker may take this long to notice it. */
const NOTICE_MS = 3000
/** A client reads the ACLs only once a minute. */
const ACL_NOTICE_MS = 60_000 + NOTICE_MS
const idle = (): void => undefined

async function txnsInAMinute(world: Ensemble, zk: Session): Promise<number> {
  const mark = async (): Promise<number> => (await zk.setData('/', '')).mzxid
  const before = await mark()
  await world.advance(60_000)
  return (await mark()) - before - 1
}

inBoth(test, 'a queue with idle workers is in the console and the metrics', async (t, scene) => {
  const { world, one, two, zk } = scene
  for (const shared of [one, two]) shared.queue('mails').work(idle)
  await world.advance(1000)
  t.deepEqual(await fetchExtras(two.zk, MAILS), { workers: 2 })
  const handler = unlocked(zk)
  t.teardown(() => handler.close())
  const read = async (route: string) => JSON.parse((await ask(handler, `/api/${route}`)).body)
  const figures = { workers: 2, counts: { waiting: 0, running: 0, delayed: 0, dead: 0 } }
  t.like((await read('overview')).queues.rows, [{ name: 'mails', problems: [], ...figures }])
  t.like(await read(`queue?path=${MAILS}`), figures)
  t.like((await read('recipes?all=1')).recipes, [{ kind: 'queue', ...figures }])
  for (const pages of [unlocked(zk), unlocked(two)]) {
    t.teardown(() => pages.close())
    const lines = (await ask(pages, '/metrics')).body.split('\n')
    t.true(lines.includes(`vivarium_queue_workers{queue="${MAILS}"} 2`))
    t.true(lines.includes(`vivarium_queue_items{queue="${MAILS}",state="waiting"} 0`))
  }
})

inBoth(
  test,
  'an idle worker stays visible without writes, also after a retry',
  async (t, scene) => {
    const { world, one, zk } = scene
    one.queue('mails').work((_, { attempt }) => attempt > 1 || Promise.reject(new Error('once')))
    for (const jobs of [0, 1]) {
      if (jobs > 0) await one.queue('mails').put('a')
      await world.advance(120_000)
      t.is(await txnsInAMinute(world, zk), 0)
      t.deepEqual(await fetchExtras(zk, MAILS), { workers: 1 })
    }
  },
)

inBoth(test, 'a worker is visible after an expiry, and gone after its stop', async (t, scene) => {
  const { world, one, zk, expire } = scene
  const worker = one.queue('mails').work(idle)
  await world.advance(1000)
  await expire(one)
  await world.advance(1000)
  t.deepEqual(await fetchExtras(zk, MAILS), { workers: 1 })
  await worker.stop()
  await world.advance(1000)
  t.deepEqual([await fetchExtras(zk, MAILS), await fetchQueueNames(zk, '/queues')], [{}, []])
  await world.advance(120_000)
  t.is(zk.existsSync(WORKERS), null)
})

inBoth(test, 'an idle worker has no znode among those of the program', async (t, scene) => {
  const { world, one, zk } = scene
  one.queue('a/b 100%').work(idle)
  new Queue(zk, '/jobs').consume(idle, { attempts: 5 }).catch(idle)
  await world.advance(10_000)
  t.deepEqual(zk.getChildrenSync('/').children, ['zookeeper'])
  t.deepEqual(zk.getChildrenSync(WORKERS).children, ['%2Fqueues%2Fa%252Fb 100%2525'])
  t.deepEqual(await fetchQueueNames(one.zk, '/queues'), [encodeName('a/b 100%')])
})

test('a namespace lists only its own workers', async (t) => {
  const { world, zk: first } = await oneVoter(t)
  const zk = await first.replica.openSession({ resume: true })
  const shop = zk.namespace('/shop')
  ;(await open({ session: shop })).queue('mails').work(idle)
  await world.advance(1000)
  t.deepEqual(await fetchQueueNames(shop, '/queues'), ['mails'])
  t.deepEqual(await fetchExtras(shop, MAILS), { workers: 1 })
  t.deepEqual(await fetchQueueNames(zk, '/queues'), [])
})

inBoth(test, 'a worker that may not write waits for the permission', async (t, scene) => {
  const { world, one, zk, errors } = scene
  await zk.create(WORKERS, '', { acl: acl.world(PERMS.READ | PERMS.ADMIN) })
  await one.zk.sync('/')
  one.queue('mails').work(idle)
  await world.advance(1000)
  t.is(await txnsInAMinute(world, zk), 0)
  await zk.setACL(WORKERS, acl.world(PERMS.ALL))
  await world.advance(ACL_NOTICE_MS)
  t.deepEqual([await fetchExtras(zk, MAILS), errors], [{ workers: 1 }, []])
})

inBoth(test, 'a worker that a quota refuses waits for space or a new limit', async (t, scene) => {
  const { world, one, zk } = scene
  // ZooKeeper's tools can set this quota, although `setQuota` refuses it.
  const limits = `/zookeeper/quota${WORKERS}/zookeeper_limits`
  await zk.createPath(`${WORKERS}/other`)
  await zk.createPath(limits, dataOfLimits({ hardCount: 3 }))
  await zk.create(`/zookeeper/quota${WORKERS}/zookeeper_stats`)
  await one.zk.sync('/')
  for (let made = 0; made < 2; made++) one.queue('mails').work(idle)
  await world.advance(180_000)
  t.is(await txnsInAMinute(world, zk), 0)
  t.deepEqual(await fetchExtras(zk, MAILS), {})
  await zk.delete(`${WORKERS}/other`)
  await world.advance(NOTICE_MS)
  t.deepEqual(await fetchExtras(zk, MAILS), { workers: 1 })
  await zk.setData(limits, dataOfLimits({ hardCount: 4 }))
  await world.advance(NOTICE_MS)
  t.deepEqual(await fetchExtras(zk, MAILS), { workers: 2 })
})

for (const ancestor of ['/', '/shop', '/shop/eu', '/shop/eu/queues'])
  inBoth(
    test,
    `a worker shows its queue's name only while everybody may list ${ancestor}`,
    async (t, { world, one, two, zk }) => {
      const names = (): string[] =>
        zk.existsSync(WORKERS) ? zk.getChildrenSync(WORKERS).children : []
      const permit = async (perms: number): Promise<void> => {
        await zk.setACL(ancestor, acl.world(perms))
        await world.advance(ACL_NOTICE_MS)
      }
      await zk.createPath('/shop/eu/queues')
      await permit(PERMS.ALL & ~PERMS.READ)
      const events: unknown[] = []
      await zk.addWatch(WORKERS, 'persistentRecursive', (event) => void events.push(event))
      for (const shared of [one, two])
        (await open({ session: shared.zk.namespace('/shop/eu'), onError: idle }))
          .queue('mails')
          .work(idle)
      await world.advance(10_000)
      t.deepEqual(events, [])
      await permit(PERMS.ALL)
      t.deepEqual(await fetchExtras(zk, `/shop/eu${MAILS}`), { workers: 2 })
      await permit(PERMS.ALL & ~PERMS.READ)
      t.deepEqual(names(), [])
      await world.advance(120_000)
      t.is(await txnsInAMinute(world, zk), 0)
    },
    1,
  )

inBoth(test, 'a private root hides no worker of a queue in an open /queues', async (t, scene) => {
  const { world, one, zk } = scene
  await zk.create('/queues')
  await zk.setACL('/', acl.world(PERMS.ALL & ~PERMS.READ))
  one.queue('mails').work(idle)
  await world.advance(NOTICE_MS)
  t.deepEqual(await fetchExtras(zk, MAILS), { workers: 1 })
  await zk.setACL('/queues', acl.world(PERMS.ALL & ~PERMS.READ))
  await world.advance(ACL_NOTICE_MS)
  t.is(zk.existsSync(WORKERS), null)
})

inBoth(test, 'one process shows 100 workers, and another when one stops', async (t, scene) => {
  const { world, one, zk } = scene
  const workers = Array.from({ length: 120 }, (_, user) => one.queue(`user-${user}`).work(idle))
  await world.advance(10_000)
  t.is(zk.getChildrenSync(WORKERS).children.length, 100)
  for (const worker of workers.slice(0, 5)) await worker.stop()
  await world.advance(1000)
  const names = await fetchQueueNames(zk, '/queues')
  t.deepEqual([names.length, names.includes('user-104')], [100, true])
})

inBoth(
  test.serial,
  "an idle worker is in no trace and no caller's context",
  async (t, scene) => {
    const { world, one, zk } = scene
    const caller = new AsyncLocalStorage<string>()
    const seen: unknown[] = []
    const record = (context: unknown): void =>
      void seen.push([(context as RequestContext).path, caller.getStore()])
    const starts = channel('tracing:vivarium:request:start')
    starts.subscribe(record)
    t.teardown(() => starts.unsubscribe(record))
    t.teardown(() => caller.disable())
    caller.run('request', () => one.queue('mails').work(idle))
    await world.advance(10_000)
    const folder = `${WORKERS}/%2Fqueues%2Fmails`
    const path = `${folder}/${zk.getChildrenSync(folder).children[0]}`
    t.deepEqual(
      seen.findLast((each) => String(each).startsWith(path)),
      [path, undefined],
    )
    seen.length = 0
    await world.advance(180_000)
    // `open` looks for expired keys and unused queues also without a worker.
    t.deepEqual(
      seen.filter((each) => !/^\/(adapters|limits|queues|stores),/.test(String(each))),
      [],
    )
  },
  1,
)

for (const state of ['shown', 'private', 'refused'] as const)
  test.serial(`a client reads each path once a minute for idle ${state} workers`, async (t) => {
    const { world, one, zk } = await services(t, 'clients', { size: 1 })
    if (state === 'refused') await zk.create(WORKERS, '', { acl: acl.world(PERMS.READ) })
    for (let user = 0; user < 150; user++) {
      await zk.createPath(`/shop/${user}/queues`)
      const session = one.zk.namespace(`/shop/${user}`)
      ;(await open({ session, onError: idle })).queue('mails').work(idle)
    }
    if (state === 'private') await zk.setACL('/shop', acl.world(PERMS.ALL & ~PERMS.READ))
    await world.advance(ACL_NOTICE_MS)
    const spies = (['getACL', 'getQuota', 'getAllChildrenNumber'] as const).map((name) =>
      mock.method(Client.prototype, name),
    )
    t.teardown(() => mock.reset())
    await world.advance(59_000)
    const reads = spies.flatMap((spy, at) =>
      spy.mock.calls.map((call) => `${at} ${call.arguments[0]}`),
    )
    t.is(reads.length, new Set(reads).size)
    t.true(reads.length <= { shown: 202, private: 2, refused: 307 }[state], `${reads.length}`)
  })

test('an idle worker takes no space while the state is nearly full', async (t) => {
  const { world, zk: first } = await oneVoter(t)
  const zk = await first.replica.openSession({ resume: true })
  await zk.create('/large', Buffer.alloc(0.8 * LIMIT_BYTES))
  ;(await open({ session: zk })).queue('mails').work(idle)
  await world.advance(10_000)
  t.is(zk.existsSync(WORKERS), null)
  await zk.delete('/large')
  await world.advance(NOTICE_MS)
  t.deepEqual(await fetchExtras(zk, MAILS), { workers: 1 })
})

test('the worker of a client that a full state has refused waits for space', async (t) => {
  const { world, zk } = await oneVoter(t)
  const gateways = new Gateways(world)
  const machine = new ClientMachine(gateways, 'one')
  const session = await connectFrom(machine, gateways.connectString, { resume: true })
  await session.create('/filler')
  const options = { sequential: true, ephemeral: true }
  for (const bytes of [200_000, 30_000, 4000, 0])
    while (await zk.create('/filler/n', Buffer.alloc(bytes), options).catch(() => false));
  ;(await open({ session })).queue('mails').work(idle)
  await world.advance(10_000)
  t.is(await txnsInAMinute(world, zk), 0)
  t.deepEqual(await fetchExtras(zk, MAILS), {})
  await zk.deleteRecursive('/filler')
  await world.advance(NOTICE_MS)
  t.deepEqual(await fetchExtras(zk, MAILS), { workers: 1 })
})

test('a worker that starts on a backlog needs fewer txns than jobs', async (t) => {
  await using world = await ensemble()
  const zk = await world.join(1)
  await using shared = await open({ session: zk })
  const queue = shared.queue('mails')
  for (let made = 0; made < 200; made++) await queue.put(made)
  const before = zk.replica.status().lastZxid
  let runs = 0
  queue.work(() => void (runs += 1), { concurrency: 20 })
  await world.advance(1000)
  t.is(runs, 200)
  t.true(zk.replica.status().lastZxid - before < 100)
})

inBoth(
  test,
  'a process that closes right after its last job leaves no znode of the queue',
  async (t, { world, one, zk }) => {
    await one.queue('kept').put('waits')
    await one.queue('mails').put('a')
    await new Promise((resolve) => one.queue('mails').work(resolve))
    await world.advance(100)
    await one.zk.close()
    await world.advance(150_000)
    t.deepEqual(zk.getChildrenSync('/queues').children, ['kept'])
    t.is(await txnsInAMinute(world, zk), 0)
    t.is((await new Queue(zk, '/queues/kept').counts()).waiting, 1)
  },
  1,
)
