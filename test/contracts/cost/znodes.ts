/**
 * The rows of the cost table for the znode API, and for the recipes that keep their state in znodes
 * side by side.
 */
import { strict as assert } from 'node:assert'
import { Server } from 'socket.io'
import { createAdapter } from '../../../lib/adapters/socket.io.js'
import { Deferred } from '../../../lib/app/api/deferred.js'
import { acl, op, open, Session } from '../../../lib/index.js'
import type { Coordinator } from '../../../lib/index.js'
import * as recipes from '../../../lib/recipes/index.js'
import type { Bench } from './scenario.js'
import { schema } from '../../schema.js'

const ignore = (): void => undefined
const validate = (value: unknown): unknown => value

export async function znodes({ zk, other, names, fill, one, all }: Bench): Promise<void> {
  const path = `/app/${names[0]}`
  await other.createPath('/app')
  await fill((name) => other.create(`/app/${name}`, '0'))
  await zk.create('/own')
  await fill((name) => zk.create(`/own/${name}`, '', { ephemeral: true }))
  await fill((name) => zk.addWatch(`/app/${name}`, 'persistent', ignore))
  const calls = {
    create: () => zk.create('/app/new-', '', { sequential: true, ephemeral: true }),
    createPath: () => zk.createPath('/app/a/b'),
    setData: () => zk.setData(path, '1'),
    setACL: () => zk.setACL('/app', acl.world()),
    multi: () => zk.multi([op.check(path, -1), op.create('/app/c')]),
    delete: () => zk.delete('/app/c'),
    deleteRecursive: () => zk.deleteRecursive('/app/a'),
    sync: () => zk.sync('/app'),
    exists: () => zk.exists('/app'),
    getData: () => zk.getData('/app'),
    getChildren: () => zk.getChildren(path),
    getACL: () => zk.getACL('/app'),
    multiRead: () => zk.multiRead([op.getData(path), op.getChildren(path)]),
    addWatch: () => zk.addWatch('/app', 'persistentRecursive', ignore),
    removeWatches: () => zk.removeWatches(path),
    watch: () => zk.watch('/app', { recursive: true }).return?.(),
    setQuota: () => zk.setQuota(path, { count: 10 }),
    getQuota: () => zk.getQuota(path),
    removeQuota: () => zk.removeQuota(path),
    addAuth: () => zk.addAuth('digest', 'user:password'),
    whoAmI: () => zk.whoAmI(),
    namespace: () => zk.namespace('/app').exists('/'),
  }
  for (const [name, call] of Object.entries<() => unknown>(calls))
    await one(`Coordinator.${name}`, call)
  await one('Coordinator.transaction Transaction.{create,setData,check,delete,commit}', () =>
    zk
      .transaction()
      .create('/app/d')
      .setData('/app/d', '')
      .check(path, -1)
      .delete('/app/d')
      .commit(),
  )
  if (zk instanceof Session) {
    await one('Coordinator.{existsSync,getDataSync}', () => [
      zk.existsSync('/app'),
      zk.getDataSync(path),
    ])
    await all('Coordinator.getChildrenSync', () => zk.getChildrenSync('/app'))
  }
  await all('Coordinator.getChildren: of their parent', () => zk.getChildren('/app'))
  await all('Coordinator.getEphemerals', () => zk.getEphemerals())
  await all('Coordinator.getAllChildrenNumber', () => zk.getAllChildrenNumber('/app'))
  await all('Coordinator.deleteRecursive: of their parent', () => zk.deleteRecursive('/app'))
  await all('Coordinator.{close,[Symbol.asyncDispose]}', () => zk[Symbol.asyncDispose]())
}

export async function copies({ zk, other, names, fill, one, all }: Bench): Promise<void> {
  const name = names[0]!
  await other.createPath('/app')
  await fill((each) => other.create(`/app/${each}`, '0'))
  const cache = await all('Cache.{constructor,ready}', () => new recipes.Cache(zk, '/app').ready())
  await one('LiveObject.{on,off}', () => cache.on('change', ignore).off('change', ignore))
  cache.on('change', () => cache.size)
  await one('Cache.{get,has,size}: after each kind of change', async () => {
    for (const change of [
      op.create('/app/new'),
      op.setData('/app/new', '1'),
      op.delete('/app/new'),
    ]) {
      await other.multi([change])
      await zk.sync()
      assert(cache.has(`/app/${name}`) && cache.get('/app') && cache.size > names.length)
    }
  })
  await all('Cache.{keys,values,entries,forEach,[Symbol.iterator]}', () => {
    cache.forEach(ignore)
    return [...cache.keys(), ...cache.values(), ...cache.entries(), ...cache]
  })
  await all('Cache.close LiveObject.{close,[Symbol.asyncDispose]}', () =>
    cache[Symbol.asyncDispose](),
  )

  const set = await all('ConfigSet.{constructor,ready}', async () => {
    const made = new recipes.ConfigSet<Coordinator>(zk, '/app')
    await made.ready()
    return made
  })
  await one('ConfigSet.change: an existing value', () => set.change({ [name]: 1 }))
  await one('ConfigSet.change: a new value', () => set.change({ added: 1 }))
  await one('ConfigSet.change: a removal', () => set.change({ added: undefined }))
  await all('ConfigSet.{values,[Symbol.asyncIterator]}', async () => {
    assert.equal(set.values?.[name], 1)
    for await (const values of set) return values
    return undefined
  })
  const whole = new recipes.ConfigSet<Coordinator>(zk, '/app', { ready: true })
  await all('ConfigSet.replace', () =>
    whole.replace(Object.fromEntries(names.map((each) => [each, 2]))),
  )
}

export async function groups({ zk, other, names, fill, one, all }: Bench): Promise<void> {
  const crowd = new recipes.GroupMembership(other, '/group')
  await fill((name) => crowd.join(0, { name }))
  const group = await all('GroupMembership.{constructor,ready}', () =>
    new recipes.GroupMembership<Coordinator>(zk, '/group').ready(),
  )
  await one('GroupMembership.{on,off}', () => group.on('join', ignore).off('join', ignore))
  const member = await one('GroupMembership.join', () => group.join(0))
  await one('Membership.update', () => member.update(1))
  await one('Membership.{leave,[Symbol.asyncDispose]}', () => member[Symbol.asyncDispose]())
  await all('GroupMembership.members', () => assert.equal(group.members.size, names.length))
  await all('GroupMembership.{close,[Symbol.asyncDispose]}', () => group[Symbol.asyncDispose]())
}

/** The others are the locks with other names, which both processes hold. */
export async function namedLocks({
  zk,
  shared,
  other,
  names,
  fill,
  one,
  all,
}: Bench): Promise<void> {
  const hold = (take: (run: () => Promise<never>) => Promise<unknown>): Promise<void> =>
    new Promise((resolve) => void take(() => (resolve(), new Promise(ignore))).catch(ignore))
  const [theirs, locks] = [other, zk].map(
    (session) => new recipes.Locks<Coordinator>(session, '/web'),
  )
  await fill((name) => hold((run) => theirs!.request(name, run)), 0.2)
  await fill((name) => hold((run) => shared.lock(name, run)), 0.1)
  await one('Shared.lock', () => shared.lock('free', ignore))
  await one('Locks.{constructor,request}', () => locks!.request('free', ignore))
  await one('Locks.request: held', () => locks!.request(names[0]!, { ifAvailable: true }, ignore))
  await all('Locks.query', () => locks!.query())
}

/** The others wait for the lock, behind the session under test. */
export async function contenders({ zk, other, fill, one, all }: Bench): Promise<void> {
  // Copies of the holder's znode stand for them, which takes a fraction of the time of real calls.
  const queueUp = (path: string): Promise<unknown> => {
    const prefix = `${path}/${other.getChildrenSync(path).children[0]!.replace(/\d{10}$/, '')}`
    return fill(() => other.create(prefix, '', { ephemeral: true, sequential: true }))
  }
  const lockables = {
    Lock: (session: Coordinator) => new recipes.Lock<Coordinator>(session, '/Lock'),
    Semaphore: (session: Coordinator) =>
      new recipes.Semaphore<Coordinator>(session, '/Semaphore', 1),
    ReadWriteLock: (session: Coordinator) =>
      new recipes.ReadWriteLock<Coordinator>(session, '/ReadWriteLock').write,
  }
  for (const [name, lockOf] of Object.entries(lockables)) {
    const handle = await lockOf(zk).acquire()
    await queueUp(`/${name}`)
    if (name === 'ReadWriteLock')
      await one('WriteHandle.downgrade', () => (handle as recipes.WriteHandle).downgrade())
    await one(`LockHandle.release: ${name} with waiters`, () => handle.release())
    await one(`${name}.constructor LockBase.tryAcquire: ${name} with waiters`, () =>
      lockOf(zk).tryAcquire(),
    )
    await one(
      `LockBase.acquire: ${name} with waiters`,
      () => void lockOf(zk).acquire().catch(ignore),
    )
    await one(
      `LockBase.acquire: ${name}, behind a call of this process`,
      () => void lockOf(zk).acquire().catch(ignore),
    )
  }
  const election = new recipes.LeaderElection<Coordinator>(zk, '/leader')
  const leadership = await election.campaign()
  await queueUp('/leader')
  await all('LeaderElection.{constructor,ready}', () => election.ready())
  await all('LeaderElection.leader: after a change of the candidates', () => election.leader())
  await one('LeaderElection.leader', () => assert(election.leader()))
  const leaders = await all('LeaderElection.observe', async () => {
    const iterator = election.observe()
    await iterator.next()
    return iterator
  })
  await one('Leadership.resign', () => Promise.all([leadership.resign(), leaders.next()]))
  const first = other.getChildrenSync('/leader').children[0]!
  await one('LeaderElection.observe: the next leader', () =>
    Promise.all([other.delete(`/leader/${first}`), leaders.next()]),
  )
  await one('LeaderElection.campaign', () => void election.campaign().catch(ignore))
  await all('LeaderElection.{close,[Symbol.dispose]}', () => election.close())
}

/** The others are the messages that a topic still keeps, and the rooms of a socket.io server. */
export async function topics({ world, zk, shared, other, fill, one }: Bench): Promise<void> {
  const theirs = new recipes.Topic(other, '/topics/news')
  void theirs.subscribe().ready()
  await fill((name) => theirs.publish(name))
  const [topic, named] = [new recipes.Topic(zk, '/topics/news'), shared.topic('news')]
  const messages = await one('Topic.{constructor,subscribe} Subscription.ready', async () => {
    const subscription = topic.subscribe()
    await subscription.ready()
    return subscription
  })
  await one('Topic.publish', () => Promise.all([topic.publish(0), messages.next()]))
  await one('Subscription.return', () => messages.return())
  await one('Shared.topic SharedTopic.subscribe RunningSubscription.ready', () =>
    named.subscribe(ignore).ready(),
  )
  await one('SharedTopic.publish', () => named.publish(0))

  const servers = [other, zk].map(
    (session) => new Server({ adapter: createAdapter(session, '/io', { onError: ignore }) }),
  )
  for (const io of servers) await fill((name) => io.sockets.adapter.addAll(name, new Set([name])))
  await world.advance(1000)
  await one('createAdapter: a broadcast to one room', () => servers[1]!.to('room').emit('news'))
  await one('createAdapter: a request', () => servers[1]!.in('room').fetchSockets())
  await Promise.all(servers.map(async (io) => io.sockets.adapter.close()))
}

/** These recipes have one value or one job. The others are those with other names, beside it. */
export async function singles({ zk, shared, other, fill, one, all }: Bench): Promise<void> {
  for (const folder of ['/app', '/settings', '/schedules', '/singletons', '/shards', '/queues']) {
    await other.create(folder)
    await fill((name) => other.create(`${folder}/${name}`), 0.2)
  }
  await one('open Shared.queue Queue.constructor', async () =>
    (await open({ session: await zk.origin.openSession() })).queue('new').put(0),
  )
  const settings = await one('Shared.settings', () => shared.settings('new', { initial: 0 }))
  await one('SharedSettings.{onChange,set,update,value}', async () => {
    settings.onChange(ignore)
    await settings.set(1)
    await settings.update(() => settings.value + 1)
  })
  await one('Config.{constructor,ready,set,update,value,[Symbol.asyncIterator]}', async () => {
    const config = new recipes.Config<unknown, Coordinator>(zk, '/app/config', {
      validate: schema(validate),
      initial: 0,
    })
    await config.ready()
    await config.set(1)
    await config.update(() => [config.value])
    await config[Symbol.asyncIterator]().next()
  })
  await one('Counter.{constructor,ready,set,add,value,close,[Symbol.asyncDispose]}', async () => {
    await using counter = new recipes.Counter(zk, '/app/counter')
    await counter.ready()
    await counter.set(1)
    await counter.add(counter.value)
  })
  await one('Barrier.{constructor,close,wait,open}', async () => {
    const barrier = new recipes.Barrier(zk, '/app/barrier')
    await barrier.close()
    await Promise.all([barrier.wait(), barrier.open()])
  })
  await one('DoubleBarrier.{constructor,enter,leave,[Symbol.asyncDispose]}', async () => {
    await using barrier = new recipes.DoubleBarrier(zk, '/app/round', 1)
    await barrier.enter()
    await barrier.leave()
  })
  await one('Rendezvous.{constructor,offer,wait}', () => {
    const place = new recipes.Rendezvous(zk, '/app/meeting')
    return Promise.all([place.wait(), place.offer('here')])
  })
  await one(
    'PersistentEphemeral.{constructor,ready,update,close,[Symbol.asyncDispose]}',
    async () => {
      await using znode = new recipes.PersistentEphemeral<Coordinator>(zk, '/app/alive', '')
      await znode.ready()
      await znode.update('new')
    },
  )
  await one('SimpleLock.constructor LockBase.{with,[Symbol.asyncDispose]}', async () => {
    await using lock = new recipes.SimpleLock<Coordinator>(zk, '/app/simple')
    await lock.with(ignore)
  })
  await one('Lockable.{acquire,tryAcquire,with} ReadWriteLock.[Symbol.asyncDispose]', async () => {
    await using lock = new recipes.ReadWriteLock<Coordinator>(zk, '/app/shared')
    await lock.write.with(ignore)
    await Promise.all([lock.read.acquire(), lock.read.tryAcquire()])
  })
  const started = (start: (job: () => void) => unknown) => (): Promise<void> => {
    const running = new Deferred<void>()
    Promise.resolve(start(() => running.resolve())).catch(ignore)
    return running.promise
  }
  const never = (job: () => void) => (signal: AbortSignal) => (
    job(),
    new Promise((resolve) => signal.addEventListener('abort', resolve))
  )
  await one(
    'singleton',
    started((job) => recipes.singleton(zk, 'a', job)),
  )
  await one(
    'shards',
    started((job) => recipes.shards<Coordinator>(zk, 'a', 1, never(job))),
  )
  await one(
    'Shared.singleton',
    started((job) => shared.singleton('b', job)),
  )
  await one(
    'Shared.shards',
    started((job) => shared.shards('b', 1, never(job))),
  )
  await one(
    'schedule',
    () => void recipes.schedule<Coordinator>(zk, 'a', '0 0 1 1 *', ignore).catch(ignore),
  )
  const yearly = await one('Shared.schedule', () => shared.schedule('b', '0 0 1 1 *', ignore))
  await one('requestRun', () => recipes.requestRun(zk, '/schedules/a'))
  await one('fetchScheduleState', () => recipes.fetchScheduleState(zk, '/schedules/a'))
  await one('Shared.requestRun', () => shared.requestRun('b'))
  await one('Shared.scheduleState', () => shared.scheduleState('b'))
  await one('Running.stop', () => yearly.stop())
  await all('Shared.drain Coordinator.drain', () => shared.drain())
  await all('Shared.{close,[Symbol.asyncDispose]}', () => shared[Symbol.asyncDispose]())
}
