// What `open` does with a new session: credentials, sweeps and names.
import test from 'ava'
import { PERMS } from '../../../lib/core/protocol/acl.js'
import { untilAborted } from '../../../lib/open/background.js'
import { start } from '../../../lib/open/start.js'
import { RateLimiter, Store } from '../../../lib/recipes/index.js'
import { temporaryDirectory } from '../../support.js'
import { oneVoter } from '../recipes/one-voter.js'
import { namesIn } from '../recipes/support.js'

test.serial(
  'a replica of open has each identity of `auth`, and fails if one is refused',
  async (t) => {
    const options = { dir: temporaryDirectory(t), size: 1, timeout: 60_000 }
    await using shared = await start(
      { ...options, auth: ['ada:a', { scheme: 'digest', auth: 'bob:b' }] },
      {},
    )
    const { zk } = shared
    await zk.create('/own', '', { acl: [{ scheme: 'auth', id: '', perms: PERMS.ALL }] })
    t.deepEqual(
      (await zk.getACL('/own')).acl.map(({ id }) => id.split(':')[0]),
      ['ada', 'bob'],
    )
    await using bob = await start(options, { VIVARIUM_AUTH: 'bob:b' })
    await bob.zk.setData('/own', 'b')
    await using nobody = await start(options, {})
    await t.throwsAsync(nobody.zk.setData('/own', 'n'), { code: 'NO_AUTH' })
    await t.throwsAsync(start({ ...options, auth: { scheme: 'none', auth: 'x' } }, {}), {
      code: 'AUTH_FAILED',
    })
  },
)

test('open removes the expired keys of stores, adapters and limits that it never uses', async (t) => {
  const { world, zk, other } = await oneVoter(t)
  const paths = ['/stores/a', '/adapters/a', '/others/a']
  for (const path of paths) await new Store(zk, path).set('k', 1, { ttl: 100 })
  await new RateLimiter(zk, '/limits/a', { limit: 1, interval: 100 }).consume('k')
  await zk.close()
  await start({ session: other }, {})
  await world.until(() => namesIn(other, '/limits/a').length === 0, { timeout: 600_000 })
  await world.advance(10_000)
  t.deepEqual(
    paths.map((path) => namesIn(other, path).length),
    [0, 0, 1],
  )
})

test('open refuses a name that is no text, and settings that it may not read', async (t) => {
  const { other } = await oneVoter(t)
  const shared = await start({ session: other }, {})
  t.throws(() => shared.store(1 as never), { code: 'BAD_ARGUMENTS', message: /^a name must/ })
  await other.createPath('/settings/a', '1')
  await other.setACL('/settings/a', [{ scheme: 'world', id: 'anyone', perms: PERMS.WRITE }])
  await t.throwsAsync(shared.settings('a', { initial: 0 }), { code: 'NO_AUTH' })
})

test('background work that begins after its abort ends at once', async (t) => {
  t.is(await untilAborted(AbortSignal.abort(), () => 'ended'), 'ended')
  t.is(await untilAborted(AbortSignal.abort()), undefined)
})
