// `PersistentEphemeral`: an ephemeral znode that is created again after an expiry.
import test from 'ava'
import { PersistentEphemeral } from '../../../../lib/recipes/index.js'
import { codeOf, scene } from '../support.js'

const OPTIONS = { sessionTimeout: 2000 }

test('the znode exists, is created again after an expiry, and is deleted by `close`', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const node = new PersistentEphemeral(one.replica, '/a/here', 'x', OPTIONS)
  const token = await node.ready()
  t.is(node.token, token)
  const first = node.session!
  t.is(one.existsSync('/a/here')?.ephemeralOwner, first.id)
  await world.expire(first)
  await world.until(() => node.token !== undefined && node.token > token)
  t.not(node.session, first)
  await node.update('y')
  t.is(one.getDataSync('/a/here', { encoding: 'utf8' }).data, 'y')
  await node.close()
  await node.close()
  await two.sync()
  t.is(two.existsSync('/a/here'), null)
  t.is(await codeOf(node.ready()), 'SESSION_CLOSED')
})

test('the znode of an earlier session is not deleted, and a znode that another client deletes is created again', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const tokens: number[] = []
  const node = new PersistentEphemeral(one.replica, '/here', 'x', OPTIONS)
  node.on('created', (token) => tokens.push(token))
  await node.ready()
  await two.delete('/here')
  await world.until(() => tokens.length === 2)
  await world.kill(1)
  await world.restart(1)
  const again = new PersistentEphemeral((await world.join(1)).replica, '/here', 'z', OPTIONS)
  const token = await again.ready()
  t.true(token > tokens[1]!)
  await two.sync()
  t.is(two.getDataSync('/here', { encoding: 'utf8' }).data, 'z')
  t.is(node.token, undefined)
})

test('a second object on the same path waits until the first is closed, and `close` during a create leaves no znode', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two, three] = sessions
  const first = new PersistentEphemeral(one.replica, '/here', '1', OPTIONS)
  await first.ready()
  const second = new PersistentEphemeral(two.replica, '/here', '2', OPTIONS)
  await second.update('3')
  await world.advance(5000)
  t.is(second.token, undefined)
  await first.close()
  await second.ready()
  t.is(three.getDataSync('/here', { encoding: 'utf8' }).data, '3')
  await second.close()
  for (let ms = 0; ms < 12; ms += 1) {
    const node = new PersistentEphemeral(one.replica, '/pending', 'x', OPTIONS)
    await world.advance(ms)
    await node.close()
    await world.advance(50)
    t.is(one.existsSync('/pending'), null)
  }
})

test('a persistent znode at the path and a stopped replica are reported by `failed`', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  await two.create('/here')
  const node = new PersistentEphemeral(one.replica, '/here', 'x', OPTIONS)
  const failures: unknown[] = []
  node.on('failed', (error) => failures.push(error))
  t.is(await codeOf(node.ready()), 'NODE_EXISTS')
  t.is(failures.length, 1)
  const other = new PersistentEphemeral(one.replica, '/there', 'x', OPTIONS)
  await other.ready()
  other.on('failed', (error) => failures.push(error))
  await world.kill(1)
  await world.until(() => failures.length === 2)
  t.like(failures[1], { code: 'REPLICA_FAILED' })
  t.throws(() => new PersistentEphemeral(two.replica, 'here', 'x'), { code: 'BAD_ARGUMENTS' })
})

test('`ready` can be aborted', async (t) => {
  const { sessions } = await scene(t)
  await using held = new PersistentEphemeral(sessions[0].replica, '/here', 'x', OPTIONS)
  await held.ready()
  await using waiting = new PersistentEphemeral(sessions[1].replica, '/here', 'x', OPTIONS)
  const abort = new AbortController()
  const ready = waiting.ready({ signal: abort.signal })
  abort.abort('enough')
  t.is(await codeOf(ready), 'enough')
})

test('`ready` resolves when a lapsed lease is confirmed again', async (t) => {
  const { world, sessions } = await scene(t)
  await using node = new PersistentEphemeral(sessions[0].replica, '/here', 'x', OPTIONS)
  const token = await node.ready()
  // Without a quorum no session can be ended.
  await world.partition([1], [2], [3])
  await world.until(() => node.token === undefined)
  const ready = node.ready()
  await world.heal()
  t.is(await ready, token)
})
