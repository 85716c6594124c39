// `Lock`: one holder at a time, in the order of the calls. A holder learns that it has lost before
// another process can have the lock.
import { setImmediate } from 'node:timers/promises'
import test from 'ava'
import { acl } from '../../../../lib/index.js'
import { Lock } from '../../../../lib/recipes/index.js'
import type { LockHandle } from '../../../../lib/recipes/index.js'
import { codeOf, countReads, namesIn, reasonOf, scene, watchesOf } from '../support.js'

test('the lock has one holder at a time, in the order of the calls, and tokens grow', async (t) => {
  const { world, sessions } = await scene(t)
  const held: LockHandle[] = []
  const locks = sessions.map((session) => new Lock(session, '/locks/a'))
  const first = await locks[0]!.acquire()
  t.true(first.held)
  for (const index of [1, 2, 0]) {
    void locks[index]!.acquire().then((handle) => held.push(handle))
    await world.advance(50)
  }
  t.deepEqual(held, [])
  await first.release()
  t.false(first.held)
  for (const count of [1, 2, 3]) {
    await world.until(() => held.length === count)
    const tokens = [first, ...held].map(({ token }) => token)
    t.deepEqual(
      tokens,
      [...new Set(tokens)].sort((left, right) => left - right),
    )
    t.true(held.at(-1)?.held)
    await held.at(-1)?.release()
  }
  t.deepEqual(namesIn(sessions[0], '/locks/a'), [])
})

test('two calls of one session wait for each other: the lock is not re-entrant', async (t) => {
  const { world, sessions } = await scene(t)
  const lock = new Lock(sessions[0], '/a')
  const first = await lock.acquire()
  t.is(await lock.tryAcquire(), undefined)
  const second = lock.acquire()
  await world.advance(1000)
  t.is(namesIn(sessions[0], '/a').length, 2)
  await first.release()
  t.true((await second).held)
})

test('after a thread was blocked for too long, `held` is false before any event', async (t) => {
  const { world, sessions } = await scene(t)
  const handle = await new Lock(sessions[0], '/a').acquire()
  const other = new Lock(sessions[1], '/a').acquire()
  const told: string[] = []
  sessions[0].on('state', (state) => told.push(state))
  sessions[0].on('lapse', () => told.push('lapse'))
  handle.lost.addEventListener('abort', () => told.push('lost'))
  await world.blockMainThread(1, 9000)
  t.deepEqual(told, [])
  t.false(handle.held)
  // Reading `held` has also aborted the signal.
  t.true(handle.lost.aborted)
  t.true((await other).held)
})

test('a holder without a connection loses the lock before the next process holds it', async (t) => {
  const { world, sessions } = await scene(t)
  const handle = await new Lock(sessions[0], '/a').acquire()
  const order: string[] = []
  handle.lost.addEventListener('abort', () => order.push('lost'))
  const next = new Lock(sessions[1], '/a').acquire().then((other) => {
    order.push('next')
    return other
  })
  await world.partition([1])
  const other = await next
  t.deepEqual(order, ['lost', 'next'])
  t.is((handle.lost.reason as { code?: unknown }).code, 'CONNECTION_LOSS')
  await world.heal()
  await world.until(() => sessions[0].state === 'expired')
  t.false(handle.held)
  t.true(other.held)
  await handle.release()
  await other.release()
})

test('a lost lock stays lost while the session lives: its znode is deleted, and the next process gets the lock', async (t) => {
  const { world, sessions } = await scene(t)
  const handle = await new Lock(sessions[0], '/a').acquire()
  // No member reaches another one. Leases lapse, but without a quorum no session can be ended.
  await world.partition([1], [2], [3])
  await world.until(() => handle.lost.aborted)
  await world.heal()
  await world.until(() => sessions[0].alive)
  t.false(handle.held)
  await sessions[0].sync()
  t.deepEqual(namesIn(sessions[0], '/a'), [])
  t.true((await new Lock(sessions[0], '/a').acquire()).held)
})

test('a holder loses the lock when another client deletes its znode', async (t) => {
  const { world, sessions } = await scene(t)
  const handle = await new Lock(sessions[0], '/a').acquire()
  await sessions[1].deleteRecursive('/a')
  await world.until(() => handle.lost.aborted)
  t.false(handle.held)
  t.is((handle.lost.reason as { code?: unknown }).code, 'NO_NODE')
  t.is(watchesOf(sessions[0]), 0)
})

test('a waiting process enters again at the end when another client deletes its znode', async (t) => {
  const { world, sessions } = await scene(t)
  const first = await new Lock(sessions[0], '/a').acquire()
  const waiting = new Lock(sessions[1], '/a').acquire()
  await world.advance(100)
  const name = namesIn(sessions[1], '/a')[1]
  await sessions[2].delete(`/a/${name}`)
  await first.release()
  t.true((await waiting).held)
})

test('a holder keeps the lock when another client changes the data of its znode', async (t) => {
  const { world, sessions } = await scene(t)
  const handle = await new Lock(sessions[0], '/a').acquire()
  const [name] = namesIn(sessions[0], '/a')
  await sessions[1].setData(`/a/${name}`, 'x')
  await world.advance(100)
  t.true(handle.held)
  await sessions[1].delete(`/a/${name}`)
  await world.until(() => handle.lost.aborted)
})

test('an abort ends the waiting at once, and leaves neither znode nor watch', async (t) => {
  const { world, sessions } = await scene(t)
  const first = await new Lock(sessions[0], '/a').acquire()
  const lock = new Lock(sessions[1], '/a')
  const gone = new AbortController()
  gone.abort('gone')
  t.is(await reasonOf(lock.acquire({ signal: gone.signal })), 'gone')
  for (const waitMs of [0, 1, 3, 200]) {
    const abort = new AbortController()
    const acquiring = lock.acquire({ signal: abort.signal })
    if (waitMs > 0) await world.advance(waitMs)
    const at = world.now
    abort.abort('enough')
    t.is(await reasonOf(acquiring), 'enough')
    t.is(world.now, at)
  }
  await world.advance(100)
  t.is(namesIn(sessions[0], '/a').length, 1)
  t.is(watchesOf(sessions[1]), 0)
  await first.release()
})

test('an abort has no effect once the lock is held', async (t) => {
  const { world, sessions } = await scene(t)
  const abort = new AbortController()
  const handle = await new Lock(sessions[0], '/a').acquire({ signal: abort.signal })
  abort.abort()
  await world.advance(100)
  t.true(handle.held)
})

test('the end of the session rejects a waiting call with the reason', async (t) => {
  const { world, sessions } = await scene(t)
  await new Lock(sessions[0], '/a').acquire()
  const expired = codeOf(new Lock(sessions[1], '/a').acquire())
  const closed = codeOf(new Lock(sessions[2], '/a').acquire())
  await world.advance(50)
  await world.expire(sessions[1])
  t.is(await expired, 'SESSION_EXPIRED')
  await sessions[2].close()
  t.is(await closed, 'SESSION_CLOSED')
  t.is(await codeOf(new Lock(sessions[1], '/a').acquire()), 'SESSION_EXPIRED')
})

test('a dropped promise causes no unhandled rejection when the session ends', async (t) => {
  const { world, sessions } = await scene(t)
  await new Lock(sessions[0], '/a').acquire()
  const dropped = new Lock(sessions[1], '/a').acquire()
  await world.advance(50)
  await sessions[1].close()
  await world.advance(50)
  // The promise has no handler until now. An unhandled rejection would make this file fail.
  await setImmediate()
  t.is(await codeOf(dropped), 'SESSION_CLOSED')
})

test('a holder that dies is followed by the next: after its timeout, or at once on one machine', async (t) => {
  for (const sameMachine of [false, true]) {
    const { world, sessions } = await scene(t, { sameMachine })
    const leader = world.leader ?? 0
    const holder = leader % 3
    const other = (leader + 1) % 3
    const handle = await new Lock(sessions[holder]!, '/a').acquire()
    const next = new Lock(sessions[other]!, '/a').acquire()
    await world.advance(50)
    const killed = world.now
    await world.kill(holder + 1)
    t.false(handle.held)
    t.true((await next).held)
    const ms = world.now - killed
    if (sameMachine) t.true(ms < 1000, `${ms} ms`)
    else t.true(ms > 3000 && ms < 6000, `${ms} ms`)
  }
})

test('a release costs the same few reads however many calls wait, and they share one watch', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const readsFor = async (length: number): Promise<number> => {
    const first = await new Lock(one, '/a').acquire()
    const abort = new AbortController()
    const waiting = Array.from({ length }, () =>
      new Lock(two, '/a').acquire({ signal: abort.signal }),
    )
    await world.until(() => namesIn(two, '/a').length > length)
    await two.sync()
    t.is(watchesOf(two), 1)
    const reads = countReads(two)
    await first.release()
    const second = await waiting[0]!
    const count = reads.stop()
    abort.abort()
    await second.release()
    await two.sync()
    t.is(watchesOf(two), 0)
    return count
  }
  t.is(await readsFor(300), await readsFor(3))
})

test('a contender that its ACL hides from the waiting calls still keeps them waiting', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two, three] = sessions
  const first = await new Lock(one, '/a').acquire()
  const early = new Lock(two, '/a').acquire()
  await world.until(() => watchesOf(two) === 1)
  const options = { ephemeral: true, sequential: true, acl: acl.digest('other', 'secret') }
  const hidden = await three.create('/a/other-lock-', '', options)
  let isAcquired = false
  const late = new Lock(two, '/a').acquire().then(() => (isAcquired = true))
  await world.advance(100)
  await first.release()
  await (await early).release()
  await world.advance(100)
  t.false(isAcquired)
  await three.delete(hidden)
  t.true(await late)
})

test('`tryAcquire` gets the lock at once or not at all, and then leaves no znode', async (t) => {
  const { world, sessions } = await scene(t)
  const lock = new Lock(sessions[0], '/a')
  const handle = await lock.tryAcquire()
  t.true(handle?.held)
  t.is(await new Lock(sessions[1], '/a').tryAcquire(), undefined)
  t.is(namesIn(sessions[0], '/a').length, 1)
  await handle?.release()
  // The other process may not know the release yet, so `tryAcquire` syncs.
  t.true((await new Lock(sessions[1], '/a').tryAcquire())?.held)
  await world.advance(100)
  t.is(watchesOf(sessions[0]), 0)
})

test('`with` always releases the lock, and rejects with the first error', async (t) => {
  const { sessions } = await scene(t)
  const lock = new Lock(sessions[0], '/a')
  const seen: LockHandle[] = []
  t.is(
    await lock.with((handle) => {
      seen.push(handle)
      t.true(handle.held)
      return 'result'
    }),
    'result',
  )
  const failure = new Error('of the work')
  t.is(
    await reasonOf(
      lock.with(() => {
        throw failure
      }),
    ),
    failure,
  )
  t.false(seen[0]?.held)
  t.false(seen[0]?.lost.aborted, 'a release is no loss')
  t.deepEqual(namesIn(sessions[0], '/a'), [])
})

test('disposing of a lock releases its handles and rejects its waiting calls', async (t) => {
  const { sessions } = await scene(t)
  const lock = new Lock(sessions[0], '/a')
  const handle = await lock.acquire()
  const waiting = reasonOf(lock.acquire())
  await lock[Symbol.asyncDispose]()
  t.false(handle.held)
  t.is(((await waiting) as Error).name, 'AbortError')
  t.is(((await reasonOf(lock.acquire())) as Error).name, 'AbortError')
  await sessions[0].sync()
  t.deepEqual(namesIn(sessions[0], '/a'), [])
})

test('a lock works in a namespace and at its root, and its queue is created and deleted by itself', async (t) => {
  const { world, sessions } = await scene(t)
  await sessions[0].create('/app')
  const part = sessions[0].namespace('/app')
  const handle = await new Lock(part, '/x/y').acquire()
  t.is(namesIn(sessions[0], '/app/x/y').length, 1)
  const root = await new Lock(part, '/').acquire()
  t.true(root.held)
  await handle.release()
  await root.release()
  await world.until(() => sessions[0].existsSync('/app/x/y') === null, { timeout: 10_000 })
  t.is(watchesOf(sessions[0]), 0)
})

test('if the leader dies during `acquire`, there is still only one znode', async (t) => {
  const { world, sessions } = await scene(t)
  const leader = world.leader ?? 0
  const session = sessions[leader % 3]!
  const acquiring = new Lock(session, '/a').acquire()
  await world.advance(1)
  await world.kill(leader)
  const handle = await acquiring
  t.true(handle.held)
  t.is(namesIn(session, '/a').length, 1)
})

test('wrong arguments are refused before anything is sent', async (t) => {
  const { sessions } = await scene(t)
  t.throws(() => new Lock(sessions[0], 'a'), { code: 'BAD_ARGUMENTS' })
  t.throws(() => new Lock({} as never, '/a'), { code: 'BAD_ARGUMENTS' })
  const lock = new Lock(sessions[0], '/a')
  t.is(await codeOf(lock.acquire({ timeout: 5 } as never)), 'BAD_ARGUMENTS')
  t.is(await codeOf(lock.acquire({ signal: 5 } as never)), 'BAD_ARGUMENTS')
  t.is(await codeOf(lock.with(5 as never)), 'BAD_ARGUMENTS')
  t.is(sessions[0].existsSync('/a'), null)
})
