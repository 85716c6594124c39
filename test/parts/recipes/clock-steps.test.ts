/** What a step of the wall clock does to the owners of locks and jobs, on replicas and clients. */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Coordinator } from '../../../lib/app/session/coordinator.js'
import { Lock, Queue, Semaphore } from '../../../lib/recipes/index.js'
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
}

async function rivals(t: ExecutionContext, kind: 'replica' | 'client'): Promise<Rivals> {
  const { world, sessions } = await scene(t)
  const [first, rival] = sessions
  if (kind === 'replica') return { world, holder: first, rival, cutOff: () => world.partition([1]) }
  const machine = new ClientMachine(new Gateways(world), 'holder')
  const holder = await machine.connect({ sessionTimeout: TIMEOUT_MS })
  t.teardown(() => holder.close({ timeout: 0 }))
  return { world, holder, rival, cutOff: () => machine.isolate() }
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
