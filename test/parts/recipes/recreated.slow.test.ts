// Programs that open the next session themselves and create their objects again. No object may
// exist twice.
import test from 'ava'
import type { Session } from '../../../lib/index.js'
import { Cache, Config, GroupMembership, singleton } from '../../../lib/recipes/index.js'
import type { Membership } from '../../../lib/recipes/index.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { codeOf, scene } from './support.js'
import { schema } from '../../schema.js'

const ROUNDS = 3

function metadataIn(group: GroupMembership): string[] {
  return [...group.members.values()].map(({ metadata }) => String(metadata)).toSorted()
}

/** Expires the sessions of that process, and gives the program time to react. */
async function expireAll(world: Ensemble, id: number): Promise<void> {
  await world.blockMainThread(id, 9000)
  await world.advance(3000)
}

/**
 * Calls `enter` with the first session, and after each expiry with one that the program opens
 * itself.
 */
function inEach(
  first: Session,
  enter: (session: Session) => void,
  pause?: () => Promise<void>,
): void {
  first.on('state', (state) => {
    if (state !== 'expired') return
    const next = async (): Promise<void> => {
      await pause?.()
      inEach(await first.replica.openSession({ timeout: 4000 }), enter, pause)
    }
    next().catch(() => undefined)
  })
  enter(first)
}

for (const [when, delayMs] of Object.entries({ 'at once': 0, 'a second later': 1000 })) {
  test(`a process that rejoins its group ${when} in a session that it opens itself is listed once`, async (t) => {
    const { world, sessions } = await scene(t)
    const [one, two] = sessions
    const pause = delayMs === 0 ? undefined : () => world.advance(delayMs)
    for (const name of [undefined, 'chair']) {
      const enter = (session: Session): void => {
        const joining = new GroupMembership(session, '/group').join({ pid: 1 }, { name })
        joining.catch((error: unknown) => t.fail(String(error)))
      }
      inEach(one, enter, pause)
    }
    const group = new GroupMembership(two, '/group')
    await world.until(() => group.members.size === 2)
    for (let round = 0; round < ROUNDS; round += 1) {
      await expireAll(world, 1)
      t.is(group.members.size, 2)
      t.true(group.members.has('chair'))
    }
  })
}

test('a program that rejoins after losing its membership is listed once', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two, three] = sessions
  const heeding = new GroupMembership(one, '/group')
  const join = async (): Promise<void> => {
    const { lost } = await heeding.join('heeds')
    lost.addEventListener('abort', () => void join())
  }
  await join()
  const updating = new GroupMembership(two, '/group')
  let membership: Membership = await updating.join(0)
  const observer = new GroupMembership(three, '/group')
  for (let round = 1; round <= ROUNDS; round += 1) {
    // Without a quorum no session can be ended, so the same sessions continue.
    await world.partition([1], [2], [3])
    await world.until(() => !membership.held)
    await world.heal()
    await world.advance(3000)
    await membership.update(round).catch(async () => {
      membership = await updating.join(round)
    })
    await observer.ready()
    t.deepEqual(metadataIn(observer), [String(round), 'heeds'])
  }
})

test('a second membership of a process does not replace the first one, which was renewed by itself', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const group = new GroupMembership(one, '/group')
  await group.join('first')
  await expireAll(world, 1)
  await group.join('second')
  const other = await one.replica.openSession()
  await new GroupMembership(other, '/group').join('third')
  const observer = await new GroupMembership(two, '/group').ready()
  t.deepEqual(metadataIn(observer), ['first', 'second', 'third'])
})

test('if a program creates an object again after each expiry, only the newest reports changes', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const told: string[] = []
  inEach(one, (session) => {
    new Cache(session, '/app').on('change', ({ path }) => told.push(path))
  })
  const follow = (session: Session): void => {
    const config = new Config(session, '/app', { validate: schema(Number) })
    config.on('change', (value) => told.push(`config ${value}`))
    config.on('end', () => {
      const next = async (): Promise<void> => {
        await world.advance(1000)
        follow(await session.replica.openSession({ timeout: 4000 }))
      }
      next().catch(() => undefined)
    })
  }
  follow(one)
  await two.create('/app', '0')
  for (let round = 1; round <= ROUNDS; round += 1) {
    await expireAll(world, 1)
    told.length = 0
    await two.setData('/app', String(round))
    await world.advance(100)
    t.deepEqual(told.toSorted(), ['/app', `config ${round}`])
  }
})

test('a config that is created later for another purpose does not end the earlier one', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const config = new Config(one, '/app', { validate: schema(Number), initial: 0 })
  // A program may listen to the end without creating a new object.
  config.on('end', () => undefined)
  await config.ready()
  await expireAll(world, 1)
  await using other = await one.replica.openSession()
  await new Config(other, '/app', { validate: schema(Number) }).set(1)
  t.is(config.value, 1)
  await two.setData('/app', '2')
  await world.until(() => config.value === 2)
  t.true(config.live)
})

test('a program that calls `singleton` again after SESSION_EXPIRED has one job at a time', async (t) => {
  const { world, sessions } = await scene(t)
  let running = 0
  let runs = 0
  const work = async (first: Session): Promise<void> => {
    for (let session = first; ;) {
      const ended = singleton(session, 'job', async (signal) => {
        running += 1
        runs += 1
        t.is(running, 1)
        await new Promise((resolve) => signal.addEventListener('abort', resolve))
        running -= 1
      })
      if ((await codeOf(ended)) !== 'SESSION_EXPIRED') return
      session = await session.replica.openSession({ timeout: 4000 })
    }
  }
  for (const session of sessions) work(session).catch(() => undefined)
  for (let round = 1; round <= ROUNDS; round += 1) {
    await world.until(() => runs === round)
    await Promise.all([1, 2, 3].map((id) => world.blockMainThread(id, 9000)))
  }
  await world.until(() => runs === ROUNDS + 1)
})

test('a program that joins under its name again succeeds at every moment of the automatic rejoining', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  let session = one
  for (let delayMs = 0; delayMs < 16; delayMs += 1) {
    await new GroupMembership(session, '/group').join({}, { name: 'me' })
    await world.expire(session)
    session = await one.replica.openSession({ timeout: 1000 })
    await world.advance(delayMs)
  }
  await world.advance(100)
  t.not(two.existsSync('/group/me'), null)
})
