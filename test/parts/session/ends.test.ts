/**
 * The end of a session and concurrent requests. What comes first in the order of txns takes effect.
 */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { openScene, scene, tick } from './fake-replica.js'
import type { OpenScene } from './fake-replica.js'

/** The number of the session's requests that come before its end. */
for (const place of [0, 1, 2, 3]) {
  test(`if a session expires after ${place} of three pipelined creates, only the earlier ones succeed, and no ephemeral remains`, async (t) => {
    // ZOOKEEPER-1208, 1496: an ephemeral that was created after the end of its session was never
    // deleted.
    const { replica, session } = await openScene()
    replica.holdsRequests = true
    replica.holdsTxns = true
    const ephemeral = { ephemeral: true }
    const outcomes = Promise.allSettled([
      session.create('/e1', '', ephemeral),
      session.create('/p'),
      session.create('/e2', '', ephemeral),
    ])
    await tick()
    replica.commit(place)
    replica.expire(session.id)
    replica.commit()
    replica.deliver()
    t.deepEqual((await outcomes).map(resultOf), [
      place > 0 ? '/e1' : 'SESSION_EXPIRED',
      place > 1 ? '/p' : 'SESSION_EXPIRED',
      place > 2 ? '/e2' : 'SESSION_EXPIRED',
    ])
    t.is(replica.tree.get('/e1'), undefined)
    t.is(replica.tree.get('/e2'), undefined)
    t.is(replica.tree.get('/p') !== undefined, place > 1, 'what is persistent stays')
  })
}

test('a session that ends as soon as it begins is still reported as begun, so it is not requested again', async (t) => {
  const { replica, handle } = scene()
  replica.lead()
  replica.holdsTxns = true
  const opening = handle.openSession()
  await tick()
  replica.expire(replica.tree.lastZxid)
  const before = replica.outputs.length
  replica.deliver()
  await opening
  const [credit] = replica.outputs.slice(before)
  t.like(credit, { kind: 'credit', lastZxid: replica.tree.lastZxid })
})

test('requests after the close of their session are refused at once, and earlier ones are answered', async (t) => {
  const { replica, session } = await openScene()
  const before = session.create('/e', '', { ephemeral: true })
  const closing = session.close()
  await t.throwsAsync(session.create('/late', '', { ephemeral: true }), { code: 'SESSION_CLOSED' })
  await closing
  t.is(await before, '/e')
  t.is(replica.tree.get('/e'), undefined)
  t.is(replica.tree.get('/late'), undefined)
})

// ZOOKEEPER-1382: the watch of a read was registered after the connection's watches were removed.
const ENDS: Readonly<Record<string, (scene: OpenScene) => void>> = {
  expires: ({ replica, session }) => {
    replica.expire(session.id)
    replica.deliver()
  },
  'is closed': ({ session }) => void session.close({ timeout: 0 }),
  fails: ({ replica }) => replica.give({ kind: 'failed', reason: 'gone', code: 'STORAGE' }),
}

for (const [how, end] of Object.entries(ENDS)) {
  test(`a read that still waits when its session ${how} leaves no watch behind`, async (t) => {
    const scene = await openScene()
    const { replica, session, view } = scene
    await session.create('/a')
    replica.holdsRequests = true
    const write = session.setData('/a', 'x')
    const watch = (): void => t.fail('nobody is there to be told')
    const reads = [
      session.getData('/a', { watch }),
      session.exists('/missing', { watch }),
      session.getChildren('/', { watch: true }),
      session.addWatch('/', 'persistentRecursive', watch),
    ]
    await tick()
    end(scene)
    scene.clock.advance(1)
    replica.commit()
    replica.deliver()
    await Promise.allSettled([write, ...reads])
    t.is(view.localState.watches.size, 0)
    replica.commitAsOther(replica.otherSession(), 1, { kind: 'delete', path: '/a', version: -1 })
    replica.deliver()
    t.is(view.localState.watches.size, 0)
  })
}

test('an expired session object keeps its id and refuses all calls', async (t) => {
  const { replica, session, handle } = await openScene()
  const { id } = session
  await session.create('/mine', '', { ephemeral: true })
  replica.expire(id)
  replica.deliver()
  for (let attempt = 0; attempt < 3; attempt++) {
    await t.throwsAsync(session.create('/mine', '', { ephemeral: true }), {
      code: 'SESSION_EXPIRED',
    })
    replica.look()
    replica.lead()
    await tick()
  }
  t.is(session.id, id)
  t.is(replica.tree.sessions.size, 0, 'nor does it ask for one behind the scenes')
  const next = await handle.openSession()
  t.not(next.id, id)
  t.is(await next.create('/mine', '', { ephemeral: true }), '/mine')
})

test('ephemeralOwner distinguishes a process from its predecessor', async (t) => {
  const { replica, session, handle } = await openScene()
  await session.create('/lock', '', { ephemeral: true })
  // As after a reconnect, the same process opens another session while the old one has not ended
  // yet.
  const successor = await handle.openSession()
  await t.throwsAsync(successor.create('/lock', '', { ephemeral: true }), { code: 'NODE_EXISTS' })
  t.is((await successor.exists('/lock'))?.ephemeralOwner, session.id)
  t.not(session.id, successor.id)
  replica.expire(session.id)
  replica.deliver()
  t.is(await successor.exists('/lock'), null)
})

function resultOf(result: PromiseSettledResult<string>): string {
  return result.status === 'fulfilled'
    ? result.value
    : (result.reason as { readonly code: string }).code
}

test('a session that ends while it is pipelining leaves every promise settled', async (t) => {
  await settlesAll(t, 0)
  await settlesAll(t, 7)
})

async function settlesAll(t: ExecutionContext, committed: number): Promise<void> {
  const { replica, session } = await openScene()
  replica.holdsRequests = true
  const promises = Array.from({ length: 20 }, (_, n) =>
    n % 3 === 0 ? session.exists('/') : session.create(`/${n}`),
  )
  await tick()
  replica.commit(committed)
  replica.expire(session.id)
  replica.deliver()
  const results = await Promise.allSettled<unknown>(promises)
  const created = results.filter(({ status }, n) => n % 3 !== 0 && status === 'fulfilled').length
  t.is(created, committed)
}
