/**
 * The session after an expired one. All callers get the same one, and it is closed together with
 * the first.
 */
import test from 'ava'
import type { Session } from '../../../lib/app/session/session.js'
import { openScene, tick } from './fake-replica.js'
import type { OpenScene } from './fake-replica.js'

function expire({ replica }: OpenScene, session: Session): void {
  replica.expire(session.id)
  replica.deliver()
}

test('all callers get the same next session, which is opened only after the expiry', async (t) => {
  const scene = await openScene()
  const { session, replica } = scene
  const asked = [session.nextSession(), session.nextSession()]
  await tick()
  t.is(replica.tree.sessions.size, 1)
  expire(scene, session)
  asked.push(session.nextSession())
  const [next, ...others] = await Promise.all(asked)
  t.deepEqual(
    others.map((other) => other === next),
    [true, true],
  )
  t.is(replica.tree.sessions.size, 1)
  t.not(next?.id, session.id)
  t.is(session.state, 'expired')
  expire(scene, next!)
  const third = await session.nextSession().then((known) => known.nextSession())
  t.is(third.state, 'connected')
})

test('the next session has the timeout, the identities and the namespace of the one before', async (t) => {
  const { handle, ...scene } = await openScene()
  const session = await handle.openSession({ timeout: 3000 })
  await session.addAuth('digest', 'ann:secret')
  await session.create('/app')
  const part = session.namespace('/app')
  expire({ ...scene, handle }, session)
  const next = await part.nextSession()
  t.is(next.timeout, 3000)
  t.deepEqual(await next.whoAmI(), [{ scheme: 'digest', id: 'ann' }])
  await next.create('/a')
  t.not((await session.nextSession()).existsSync('/app/a'), null)
})

for (const which of ['first', 'second'] as const) {
  test(`closing the ${which} of two sessions that follow one another closes both, and no other follows`, async (t) => {
    const scene = await openScene()
    const { session, replica } = scene
    expire(scene, session)
    const next = await session.nextSession()
    const closed = which === 'first' ? session : next
    const waiting = next.nextSession()
    await closed.close()
    t.is(next.state, 'closed')
    t.is(replica.tree.sessions.size, 0)
    for (const one of [waiting, session.nextSession(), next.nextSession()]) {
      await t.throwsAsync(one, { code: 'SESSION_CLOSED' })
    }
  })
}

test('closing a session while the next one is being opened leaves no session open', async (t) => {
  const scene = await openScene()
  const { session, replica } = scene
  expire(scene, session)
  replica.holdsRequests = true
  const asked = session.nextSession()
  await tick()
  await session.close()
  await t.throwsAsync(asked, { code: 'SESSION_CLOSED' })
  replica.holdsRequests = false
  replica.commit()
  replica.deliver()
  await tick()
  t.is(replica.tree.sessions.size, 0)
})

test('a session that did not expire has no next one, and dropped promises cause no unhandled rejection', async (t) => {
  const closed = await openScene()
  void closed.session.nextSession()
  await closed.session.close()
  await t.throwsAsync(closed.session.nextSession(), { code: 'SESSION_CLOSED' })
  const failed = await openScene()
  void failed.session.nextSession()
  failed.replica.give({ kind: 'failed', reason: 'gone', code: 'STORAGE' })
  await t.throwsAsync(failed.session.nextSession(), { code: 'REPLICA_FAILED' })
})

test('one caller can stop waiting for the next session without affecting the others', async (t) => {
  const scene = await openScene()
  const { session } = scene
  const abort = new AbortController()
  const [one, two] = [session.nextSession({ signal: abort.signal }), session.nextSession()]
  abort.abort(new Error('enough'))
  await t.throwsAsync(one, { message: 'enough' })
  await t.throwsAsync(session.nextSession({ signal: abort.signal }), { message: 'enough' })
  expire(scene, session)
  t.is((await two).state, 'connected')
  await t.throwsAsync(session.nextSession({ timeout: 1 } as object), { code: 'BAD_ARGUMENTS' })
})
