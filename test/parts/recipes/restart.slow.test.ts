// A process that is killed and restarted at once, while the session of its predecessor has not
// ended yet.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Coordinator, Session } from '../../../lib/index.js'
import {
  Barrier,
  GroupMembership,
  LeaderElection,
  Lock,
  PersistentEphemeral,
  Queue,
  ReadWriteLock,
  Semaphore,
  SimpleLock,
  shards,
  singleton,
} from '../../../lib/recipes/index.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { ClientMachine } from '../../simulation/clients/client-machine.js'
import { TIMEOUT_MS, simulated } from '../client/simulated.js'
import { codeOf, reasonOf, watchesOf } from './support.js'

const NAME = { name: 'a:80' }
const SESSION = { sessionTimeout: TIMEOUT_MS, resume: true }

interface Scene {
  readonly world: Ensemble
  /** A session of a process that is never killed. */
  readonly other: Session
  /** Starts the process. If it is running, kills it first. */
  readonly start: () => Promise<Coordinator>
}

/**
 * A replica is restarted on another machine. With its old database, it would end its old sessions
 * at once.
 */
function inBoth(title: string, run: (t: ExecutionContext, scene: Scene) => Promise<void>): void {
  test(`${title} (replica)`, async (t) => {
    const { world, other } = await simulated(t)
    let id = 1
    const start = async () => {
      if (id > 1) await world.kill(id)
      return world.join(++id, SESSION)
    }
    await run(t, { world, other, start })
  })
  test(`${title} (client)`, async (t) => {
    const { world, other, gateways } = await simulated(t)
    const machines: ClientMachine[] = []
    const start = () => {
      machines.at(-1)?.kill()
      machines.push(new ClientMachine(gateways, `start ${machines.length}`))
      return machines.at(-1)!.connect(SESSION)
    }
    await run(t, { world, other, start })
  })
}

const groupOf = (session: Coordinator) => new GroupMembership<Coordinator>(session, '/g')
const jobThatCalls = (onStart: (signal: AbortSignal) => void) => (signal: AbortSignal) => {
  onStart(signal)
  return new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()))
}

/** Each resolves when the process owns its name. */
const OWNERS: Record<string, (session: Coordinator) => Promise<unknown>> = {
  GroupMembership: (session) => groupOf(session).join({}, NAME),
  Lock: (session) => new Lock<Coordinator>(session, '/x').acquire(),
  SimpleLock: (session) => new SimpleLock<Coordinator>(session, '/x').acquire(),
  singleton: (session) =>
    new Promise((resolve, reject) => {
      singleton(session, 'x', jobThatCalls(resolve)).catch(reject)
    }),
  shards: (session) =>
    new Promise((resolve, reject) => {
      shards<Coordinator>(session, 'x', 1, jobThatCalls(resolve)).catch(reject)
    }),
  ReadWriteLock: (session) => new ReadWriteLock<Coordinator>(session, '/x').write.acquire(),
  Semaphore: (session) => new Semaphore<Coordinator>(session, '/x', 1).acquire(),
  LeaderElection: (session) => new LeaderElection<Coordinator>(session, '/x').campaign(),
  PersistentEphemeral: (session) =>
    new PersistentEphemeral((session as Session).replica ?? session, '/x', 'a:80', {
      sessionTimeout: TIMEOUT_MS,
    }).ready(),
  Queue: async (session) => {
    const queue = new Queue<Coordinator>(session, '/x')
    await queue.put('job', { id: 'one' })
    return queue.takeLocked()
  },
  Barrier: async (session) => {
    const barrier = new Barrier(session, '/x')
    await barrier.wait()
    await barrier.close({ ephemeral: true })
  },
}

for (const [recipe, own] of Object.entries(OWNERS)) {
  inBoth(`${recipe}: a restarted process follows its killed predecessor`, async (t, scene) => {
    const { world, start } = scene
    await own(await start())
    const killedAt = world.now
    let ownedAt = Infinity
    const owning = own(await start()).then(() => (ownedAt = world.now))
    await world.advance(3 * TIMEOUT_MS)
    t.true(ownedAt - killedAt > TIMEOUT_MS / 2 && ownedAt < Infinity, `${ownedAt - killedAt} ms`)
    await owning
  })
}

inBoth('a living member keeps its name until it leaves', async (t, { world, other, start }) => {
  const holder = await groupOf(other).join('holder', NAME)
  const groups = [groupOf(await start()), groupOf(await other.replica.openSession())]
  const joined: { leave(): Promise<void> }[] = []
  for (const group of groups) void group.join('heir', NAME).then((one) => joined.push(one))
  await world.advance(10 * TIMEOUT_MS)
  t.deepEqual([joined.length, holder.held], [0, true])
  await holder.leave()
  await world.advance(TIMEOUT_MS)
  t.is(joined.length, 1)
  await joined[0]!.leave()
  await world.until(() => joined.length === 2)
})

inBoth('a join goes on waiting after its own session has expired', async (t, scene) => {
  const { world, other, start } = scene
  const holder = await groupOf(other).join('holder', NAME)
  const session = await start()
  const first = session.id
  const joining = groupOf(session).join('heir', NAME)
  await world.advance(1000)
  if (session.clock instanceof ClientMachine) session.clock.isolate()
  else await world.partition([2])
  await world.advance(3 * TIMEOUT_MS)
  if (session.clock instanceof ClientMachine) session.clock.heal()
  else await world.heal()
  await world.until(() => session.id !== first && session.alive)
  await holder.leave()
  t.is((await joining).session.id, session.id)
})

test('an abort or close ends the waiting, and leaves no member and no watch', async (t) => {
  const { world, other } = await simulated(t)
  const zk = await world.join(2)
  const holder = await groupOf(other).join('holder', NAME)
  const [group, stop] = [groupOf(zk), new AbortController()]
  const watches = watchesOf(zk)
  const aborted = reasonOf(group.join(1, { ...NAME, signal: stop.signal }))
  await world.advance(1000)
  stop.abort('enough')
  t.is(await aborted, 'enough')
  await world.advance(10)
  t.is(watchesOf(zk), watches)
  const closed = codeOf(group.join(2, NAME))
  await world.advance(1000)
  group.close()
  await holder.leave()
  t.is(await closed, 'SESSION_CLOSED')
  await world.advance(1000)
  t.is(other.existsSync('/g/a:80'), null)
})

inBoth('join does not wait for a persistent znode', async (t, scene) => {
  await scene.other.createPath('/g/a:80')
  const group = groupOf(await scene.start())
  await t.throwsAsync(group.join({}, NAME), { code: 'NODE_EXISTS', message: /exists$/ })
})
