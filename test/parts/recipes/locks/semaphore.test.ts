// `Semaphore`: a limited number of permits, in the order of the calls.
import test from 'ava'
import { Semaphore } from '../../../../lib/recipes/index.js'
import { codeOf, namesIn, scene, watchesOf } from '../support.js'

test('there are as many holders as permits, and the next process gets a permit when any holder releases one', async (t) => {
  for (const goes of [0, 1, 2]) {
    const { world, sessions } = await scene(t)
    const [one, two, three] = sessions.map((session) => new Semaphore(session, '/s', 3))
    const held = [await one!.acquire(), await two!.acquire(), await three!.acquire()]
    t.true(held.every((handle) => handle.held))
    t.is(await one!.tryAcquire(), undefined)
    const waiting = two!.acquire()
    await world.advance(1000)
    await held[goes]?.release()
    t.true((await waiting).held)
    t.is(await one!.tryAcquire(), undefined)
  }
})

test('the release of any permit lets the first waiting call proceed, and all of them share one watch', async (t) => {
  const { world, sessions } = await scene(t)
  const semaphore = new Semaphore(sessions[0], '/s', 3)
  const waiters = new Semaphore(sessions[1], '/s', 3)
  const held = [await semaphore.acquire(), await semaphore.acquire(), await semaphore.acquire()]
  const got: number[] = []
  for (let index = 0; index < 20; index += 1) {
    void waiters.acquire().then(
      () => got.push(index),
      () => undefined,
    )
  }
  await world.advance(100)
  t.is(watchesOf(sessions[1]), 1)
  await held[2]?.release()
  await held[0]?.release()
  await world.advance(100)
  t.deepEqual(got, [0, 1])
})

test('all processes must use the same number of permits while the semaphore is used', async (t) => {
  const { world, sessions } = await scene(t)
  const three = new Semaphore(sessions[0], '/s', 3)
  const two = new Semaphore(sessions[1], '/s', 2)
  const handle = await three.acquire()
  t.is(await codeOf(two.acquire()), 'BAD_ARGUMENTS')
  t.is(await codeOf(two.tryAcquire()), 'BAD_ARGUMENTS')
  await sessions[1].sync()
  t.is(namesIn(sessions[1], '/s').length, 1)
  t.is(watchesOf(sessions[1]), 0)
  await handle.release()
  await world.until(() => sessions[1].existsSync('/s') === null, { timeout: 10_000 })
  t.true((await two.acquire()).held)
})

test('a permit is lost with the lease, and an aborted call leaves no znode', async (t) => {
  const { world, sessions } = await scene(t)
  const semaphore = new Semaphore(sessions[0], '/s', 2)
  const held = [await semaphore.acquire(), await semaphore.acquire()]
  const abort = new AbortController()
  const waiting = codeOf(new Semaphore(sessions[1], '/s', 2).acquire({ signal: abort.signal }))
  await world.until(() => watchesOf(sessions[1]) === 1)
  abort.abort('enough')
  t.is(await waiting, 'enough')
  t.is(watchesOf(sessions[1]), 0)
  await world.blockMainThread(1, 9000)
  t.deepEqual(
    held.map((handle) => handle.held),
    [false, false],
  )
})

test('the number of permits must be a positive integer', async (t) => {
  const { sessions } = await scene(t)
  for (const permits of [0, -1, 1.5, NaN, '3' as never]) {
    t.throws(() => new Semaphore(sessions[0], '/s', permits), { code: 'BAD_ARGUMENTS' })
  }
})
