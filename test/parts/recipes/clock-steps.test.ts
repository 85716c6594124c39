/** What a step of the wall clock does to the owners of locks and jobs, on replicas and clients. */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Lease } from '../../../lib/app/api/lease.js'
import type { Coordinator } from '../../../lib/app/session/coordinator.js'
import { Lock, Locks, Queue, Semaphore } from '../../../lib/recipes/index.js'
import type { LockHandle } from '../../../lib/recipes/index.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { ClientMachine } from '../../simulation/clients/client-machine.js'
import { Gateways } from '../../simulation/clients/gateways.js'
import { USES } from './property/functions.js'
import type { Work } from './property/functions.js'
import { scene, stepClock } from './support.js'

const HOUR_MS = 3_600_000
const TIMEOUT_MS = 4000
const NAMES = [
  'job a',
  'lock',
  'schedule',
  'semaphore',
  'shard 0',
  'shard 1',
  'simple lock',
  'singleton',
  'web lock',
  'write lock',
]

interface Rivals {
  readonly world: Ensemble
  readonly holder: Coordinator
  readonly rival: Coordinator
  readonly cutOff: () => unknown
  /** Lets the holder's lease end on the monotonic clock, while no session can expire. */
  readonly outage: (meanwhile?: () => void) => Promise<void>
}

async function rivals(t: ExecutionContext, kind: 'replica' | 'client'): Promise<Rivals> {
  const { world, sessions } = await scene(t)
  const [first, rival] = sessions
  const outage = async (meanwhile?: () => void): Promise<void> => {
    await world.partition([1], [2], [3])
    await world.advance(100)
    meanwhile?.()
    await world.advance(TIMEOUT_MS)
    await world.heal()
    await world.advance(TIMEOUT_MS)
  }
  if (kind === 'replica')
    return { world, holder: first, rival, outage, cutOff: () => world.partition([1]) }
  const machine = new ClientMachine(new Gateways(world), 'holder')
  const holder = await machine.connect({ sessionTimeout: TIMEOUT_MS })
  t.teardown(() => holder.close({ timeout: 0 }))
  return { world, holder, rival, outage, cutOff: () => machine.isolate() }
}

/** Starts all recipes. Their functions ignore their signals, and run until `end` is called. */
function useAll(t: ExecutionContext, session: Coordinator) {
  const owners = new Map<string, { readonly held: boolean }>()
  const [stop, ends] = [new AbortController(), [] as (() => void)[]]
  const work: Work = (name, owner) => {
    owners.set(name, owner)
    return new Promise((resolve) => ends.push(resolve))
  }
  for (const use of USES) use(session, work, stop.signal).catch(() => undefined)
  const end = (): void => {
    stop.abort()
    for (const resolve of ends) resolve()
  }
  t.teardown(end)
  const held = (): string[] => [...owners].flatMap(([name, one]) => (one.held ? name : [])).sort()
  return { owners, held, end }
}

async function contest(t: ExecutionContext, kind: 'replica' | 'client') {
  const { world, holder, rival } = await rivals(t, kind)
  await new Semaphore(rival, '/semaphore', 2).acquire()
  await new Queue(rival, '/queue').put('', { id: 'a' })
  const first = useAll(t, holder)
  await world.advance(2000)
  const second = useAll(t, rival)
  await world.advance(500)
  return { world, holder, first, second }
}

/** Takes the lock with a function that never ends. */
function holdForever(lock: Lock<Coordinator>): Promise<LockHandle<Coordinator>> {
  return new Promise((resolve) => void lock.with((handle) => new Promise(() => resolve(handle))))
}

for (const kind of ['replica', 'client'] as const) {
  test(`on a ${kind}, a short step costs nothing, and after a long one nobody enters until the function ends`, async (t) => {
    const { world, holder, first, second } = await contest(t, kind)
    for (const ms of [-HOUR_MS, 2000, 2000]) {
      stepClock(holder, ms)
      t.deepEqual(first.held(), NAMES)
      await world.advance(2000)
    }
    stepClock(holder, HOUR_MS)
    await world.advance(2 * TIMEOUT_MS)
    t.deepEqual([holder.alive, first.held(), [...second.owners.keys()]], [true, [], []])
    first.end()
    await world.advance(3000)
    t.deepEqual(second.held(), NAMES)
  })

  test(`on a ${kind}, functions that never end after a loss delay neither close nor the next holders`, async (t) => {
    const { world, holder, second } = await contest(t, kind)
    stepClock(holder, HOUR_MS)
    await world.advance(TIMEOUT_MS)
    await holder.close()
    await world.advance(3000)
    t.deepEqual(second.held(), NAMES)
  })

  test(`on a ${kind}, functions that never end keep the others out for only a minute after a step`, async (t) => {
    const { world, holder, second } = await contest(t, kind)
    stepClock(holder, HOUR_MS)
    await world.advance(59_000)
    t.deepEqual([...second.owners.keys()], [])
    await world.advance(10_000)
    // The first process is still a member, and keeps its share of the shards.
    t.deepEqual(second.held(), NAMES.toSpliced(NAMES.indexOf('shard 1'), 1))
  })

  test(`on a ${kind}, a lost lock is free if no function runs, and after a release or a disposal`, async (t) => {
    const { world, holder, rival } = await rivals(t, kind)
    const paths = ['/acquired', '/released', '/disposed']
    const disposed = new Lock(holder, '/disposed')
    await new Lock(holder, '/acquired').acquire()
    const handle = await holdForever(new Lock(holder, '/released'))
    await holdForever(disposed)
    const entered: string[] = []
    for (const path of paths) void new Lock(rival, path).with(() => entered.push(path))
    stepClock(holder, HOUR_MS)
    await world.advance(TIMEOUT_MS)
    t.deepEqual(entered, ['/acquired'])
    await handle.release()
    await disposed[Symbol.asyncDispose]()
    await world.advance(100)
    t.deepEqual(entered, paths)
  })

  for (const [when, beforeMs, duringMs] of [
    ['without a step', 0, 0],
    ['with a short step', 0, 100],
    ['with a long step', 0, HOUR_MS],
    ['that follows a long step', HOUR_MS, 0],
  ] as const)
    test(`on a ${kind}, an outage ${when} frees the lock of a function that never ends`, async (t) => {
      const { world, holder, rival, outage } = await rivals(t, kind)
      await holder.create('/lock')
      const handle = await holdForever(new Lock(holder, '/lock'))
      let marking: Promise<unknown> | undefined
      handle.lost.addEventListener('abort', () => void (marking = holder.patient.create('/after')))
      stepClock(holder, beforeMs)
      await world.advance(TIMEOUT_MS)
      t.is(await new Lock(rival, '/lock').tryAcquire(), undefined)
      await outage(() => stepClock(holder, duringMs))
      await marking
      await rival.sync('/')
      t.deepEqual([holder.alive, handle.held], [true, false])
      // Without a long step, the release precedes every request that follows the loss.
      const [lock, after] = [await rival.exists('/lock'), await rival.exists('/after')]
      t.is(lock!.pzxid < after!.czxid, beforeMs + duringMs < HOUR_MS)
      t.truthy(await new Lock(rival, '/lock').tryAcquire())
    })

  test(`on a ${kind}, a step rejects a request of Locks at once, and a retry waits for its function`, async (t) => {
    const { world, holder } = await rivals(t, kind)
    const ends: (() => void)[] = []
    const request = (): Promise<void> =>
      new Locks(holder, '/web').request('leader', () => new Promise<void>((end) => ends.push(end)))
    const first = t.throwsAsync(request(), { code: 'CONNECTION_LOSS' })
    await world.advance(100)
    stepClock(holder, HOUR_MS)
    await world.advance(TIMEOUT_MS)
    await first
    request().catch(() => undefined)
    await world.advance(TIMEOUT_MS)
    t.is(ends.length, 1)
    ends[0]!()
    await world.advance(100)
    t.is(ends.length, 2)
  })

  test(`on a ${kind}, 'with' settles if its lock is lost between the grant and the call`, async (t) => {
    const { world, holder } = await rivals(t, kind)
    const outcomeAfter = async (fault: (lock: Lock<Coordinator>) => unknown): Promise<unknown> => {
      const second = new Lock(holder, '/second')
      // Both locks are granted by one write, so the first function runs before the second.
      const first = new Lock(holder, '/first').with(() => void fault(second))
      const outcome = second.with(({ held }) => held).catch((error: Error) => error.name)
      await Promise.allSettled([first, world.advance(TIMEOUT_MS)])
      return outcome
    }
    t.is(await outcomeAfter(() => stepClock(holder, HOUR_MS)), true)
    t.is(await outcomeAfter((lock) => lock[Symbol.asyncDispose]()), 'AbortError')
    t.is(await outcomeAfter(() => holder.close()), 'ZooKeeperError')
  })

  test(`on a ${kind} that is cut off, a step forward brings the abort forward by as much`, async (t) => {
    const { world, holder, cutOff } = await rivals(t, kind)
    const { lost } = await new Lock(holder, '/lock').acquire()
    await cutOff()
    await world.advance(100)
    const leftMs = holder.scope.core.leaseUntil - holder.clock.mono()
    stepClock(holder, 1500)
    await world.advance(leftMs - 1500 - 50)
    t.false(lost.aborted)
    await world.advance(100)
    t.true(lost.aborted)
  })
}

test('steps at the gateways cost a client no lock, and let nobody in if its own clock steps too', async (t) => {
  const { world, sessions } = await scene(t)
  const machine = new ClientMachine(new Gateways(world), 'holder')
  const holder = await machine.connect({ sessionTimeout: TIMEOUT_MS })
  t.teardown(() => holder.close({ timeout: 0 }))
  const handle = await holdForever(new Lock(holder, '/lock'))
  for (const stepping of [sessions, [...sessions, holder]]) {
    t.true(handle.held)
    for (const session of stepping) stepClock(session, HOUR_MS)
    await world.advance(2 * TIMEOUT_MS)
    t.is(await new Lock(sessions[0], '/lock').tryAcquire(), undefined)
  }
  t.false(handle.held)
})

test('a step back during a sleep does not keep a lock held', async (t) => {
  const { world } = await scene(t)
  const machine = new ClientMachine(new Gateways(world), 'holder')
  const holder = await machine.connect({ sessionTimeout: TIMEOUT_MS })
  t.teardown(() => holder.close({ timeout: 0 }))
  const handle = await new Lock(holder, '/lock').acquire()
  machine.pause()
  await world.advance(10_000)
  machine.sleptMs += 10_000
  stepClock(holder, -9500)
  t.false(handle.held)
  machine.resume()
})

test('a step that is noticed after the lease has run out anyway is not the only cause', (t) => {
  const lease = new Lease(TIMEOUT_MS)
  lease.confirm({ mono: 0, wall: 0 })
  const isCutShortAt = (mono: number): boolean => lease.isCutShort(mono, mono + HOUR_MS)
  t.deepEqual([lease.until - 1, lease.until].map(isCutShortAt), [true, false])
})
