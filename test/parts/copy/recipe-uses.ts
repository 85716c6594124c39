/**
 * Uses of the state and group recipes by two clients. They run in the simulator and at real
 * servers.
 */
import type { ExecutionContext } from 'ava'
import { acl, op, PERMS } from '../../../lib/client/index.js'
import type { Client } from '../../../lib/client/index.js'
import {
  Barrier,
  Cache,
  Config,
  ConfigSet,
  DoubleBarrier,
  GroupMembership,
  PersistentEphemeral,
  Rendezvous,
  shards,
} from '../../../lib/recipes/index.js'
import { schema } from '../../schema.js'

export interface Pair {
  /** Both have the same chroot, which is empty. */
  readonly one: Client
  readonly two: Client
  /** Waits until the condition holds. */
  readonly until: (condition: () => boolean) => Promise<void>
  /** Breaks the connection of `one`. */
  readonly cut: () => void
}

export type Use = (t: ExecutionContext, pair: Pair) => Promise<void>

const NOT_READY = { code: 'CONNECTION_LOSS', message: /await ready\(\) first/ }

/** True once the promise has resolved. */
function track(promise: Promise<unknown>): () => boolean {
  let isDone = false
  void promise.then(() => (isDone = true))
  return () => isDone
}

const config: Use = async (t, { one, two, until, cut }) => {
  const options = { validate: schema(Number), initial: 0 }
  const shown = new Config(one, '/deep/number', options)
  const other = new Config(two, '/deep/number', options)
  const changes: number[] = []
  t.throws(() => shown.value, NOT_READY)
  const first = shown[Symbol.asyncIterator]().next()
  t.is(await shown.ready(), 0)
  t.is((await first).value, 0)
  shown.on('change', (value) => changes.push(value))
  const add = (each: Config<number, Client>): Promise<number> => each.update((value) => value + 1)
  const adding = Promise.all([shown, other, shown, other, shown, other].map(add))
  cut()
  const sums = (await adding).sort((left, right) => left - right)
  t.deepEqual(sums, [1, 2, 3, 4, 5, 6])
  await until(() => changes.at(-1) === 6)
  for (const each of [shown, other]) each.close()
  t.is(await add(shown), 7)
  t.is(shown.value, 6)
}

const hiddenConfig: Use = async (t, { one, two }) => {
  const shown = new Config(one, '/secret', { validate: schema(Number), initial: 0 })
  await one.patient.sync()
  await two.create('/secret', '1', { acl: acl.world(PERMS.WRITE) })
  await t.throwsAsync(
    shown.update((value) => value + 1),
    { code: 'NO_AUTH' },
  )
  shown.close()
}

const configSet: Use = async (t, { one, two, until, cut }) => {
  const shown = new ConfigSet(one, '/set', { ready: true })
  const writer = new ConfigSet(two, '/set', { ready: true })
  t.throws(() => shown.values, NOT_READY)
  await writer.replace({ a: 0, b: 0 })
  t.deepEqual(await shown.ready(), { a: 0, b: 0 })
  shown.on('change', ({ a, b }) => t.is(a, b))
  for (let value = 1; value <= 10; value++) {
    await writer[value % 3 === 0 ? 'replace' : 'change']({ a: value, b: value })
    if (value === 5) cut()
  }
  await until(() => shown.values?.['a'] === 10)
  for (const each of [shown, writer]) each.close()
}

const cache: Use = async (t, { one, two, until, cut }) => {
  await two.multi(['', '/same', '/anew', '/gone'].map((name) => op.create(`/tree${name}`, 'old')))
  const shown = new Cache(one, '/tree', { encoding: 'utf8' })
  const changes: string[] = []
  shown.on('change', ({ kind, path }) => changes.push(`${kind} ${path}`))
  t.throws(() => shown.get('/tree'), NOT_READY)
  t.throws(() => shown.size, NOT_READY)
  const same = (await shown.ready()).get('/tree/same')
  t.is(same?.data, 'old')
  cut()
  await two.multi([
    op.delete('/tree/gone'),
    op.delete('/tree/anew'),
    op.create('/tree/anew', 'new'),
  ])
  await until(() => changes.length >= 3)
  t.deepEqual(changes.sort(), ['created /tree/anew', 'deleted /tree/anew', 'deleted /tree/gone'])
  t.is(shown.get('/tree/same'), same)
  t.deepEqual(new Map(await shown.ready()).get('/tree')?.stat, await two.exists('/tree'))
  shown.close()
}

const barrier: Use = async (t, { one, two, until }) => {
  const gate = new Barrier(two, '/gates/start')
  await gate.close({ ephemeral: true })
  const hasPassed = track(new Barrier(one, gate.path).wait())
  await one.patient.sync()
  await gate.close()
  await one.patient.sync()
  await one.patient.sync()
  t.false(hasPassed())
  // The barrier is open for less time than the waiting client needs to read it.
  await Promise.all([two.delete(gate.path), two.create(gate.path)])
  await until(hasPassed)
}

const doubleBarrier: Use = async (t, { one, two, cut }) => {
  const first = new DoubleBarrier(one, '/rounds/a', 2)
  const second = new DoubleBarrier(two, '/rounds/a', 2)
  for (let round = 0; round < 2; round++) {
    await Promise.all([first.enter(), second.enter()])
    const leaving = first.leave()
    const hasLeft = track(leaving)
    cut()
    await one.patient.sync()
    t.false(hasLeft())
    await Promise.all([leaving, second.leave()])
  }
}

const rendezvous: Use = async (t, { one, two, cut }) => {
  const waiting = new Rendezvous(one, '/meet/here').wait()
  const offering = [one, two].map((client, index) =>
    new Rendezvous(client, '/meet/here').offer(`${index}`),
  )
  cut()
  const offers = await Promise.all(offering)
  const winner = offers.findIndex(({ isMine }) => isMine)
  t.is(offers.filter(({ isMine }) => isMine).length, 1)
  for (const { data } of [...offers, await waiting]) t.is(String(data), String(winner))
}

const group: Use = async (t, { one, two, until }) => {
  const mine = new GroupMembership(one, '/teams/red')
  const theirs = new GroupMembership(two, '/teams/red')
  const events: string[] = []
  for (const name of ['join', 'leave'] as const)
    mine.on(name, (member) => events.push(`${name} ${member.name}`))
  t.throws(() => mine.members, NOT_READY)
  const own = await mine.join({}, { name: 'one' })
  t.is(mine.members.get('one')?.session, one.id)
  const other = await theirs.join({}, { name: 'two' })
  await until(() => mine.members.size === 2)
  await one.delete(other.path)
  await until(() => other.lost.aborted)
  await own.leave()
  t.deepEqual(events, ['join one', 'join two', 'leave two', 'leave one'])
  for (const each of [mine, theirs]) each.close()
}

const persistentEphemeral: Use = async (t, { one, two, until }) => {
  const kept = new PersistentEphemeral(one, '/services/a', 'here')
  const first = await kept.ready()
  await two.delete(kept.path)
  await until(() => (kept.token ?? 0) > first)
  await two.sync()
  t.is((await two.exists(kept.path))?.ephemeralOwner, kept.session?.id)
  await kept.close()
  await two.sync()
  t.is(await two.exists(kept.path), null)
}

const sharding: Use = async (t, { one, two, until }) => {
  const owners = new Map<number, Client>()
  const start = (client: Client): (() => Promise<unknown>) => {
    const ending = new AbortController()
    const job = async (signal: AbortSignal, { shard }: { shard: number }): Promise<void> => {
      t.false(owners.has(shard))
      owners.set(shard, client)
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
      owners.delete(shard)
    }
    const running = shards(client, 'work', 6, job, { signal: ending.signal })
    return () => {
      ending.abort('enough')
      return running.catch((reason: unknown) => t.is(reason, 'enough'))
    }
  }
  const countOf = (client: Client): number =>
    [...owners.values()].filter((each) => each === client).length
  const stopOne = start(one)
  await until(() => countOf(one) === 6)
  const stopTwo = start(two)
  await until(() => countOf(one) === 3 && countOf(two) === 3)
  await stopOne()
  await until(() => countOf(two) === 6)
  await stopTwo()
}

export const USES: Readonly<Record<string, Use>> = {
  'a Config loses no update, and throws before ready()': config,
  'a Config that an ACL hides refuses an update': hiddenConfig,
  'a ConfigSet shows only whole changes': configSet,
  'a Cache reports what has changed during a move': cache,
  'a Barrier lets a client pass that has missed the open moment': barrier,
  'a DoubleBarrier lets no member leave early': doubleBarrier,
  'a Rendezvous accepts one offer': rendezvous,
  'a GroupMembership reports each member': group,
  'a PersistentEphemeral comes again': persistentEphemeral,
  'shards move between clients': sharding,
}
