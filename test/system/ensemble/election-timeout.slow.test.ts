/** The option `electionTimeout`, and the warning of a session timeout that is too short for it. */
import test from 'ava'
import { join, open } from 'vivarium'
import { connect } from 'vivarium/client'
import { serve } from 'vivarium/gateway'
import { eventually, pause, temporaryDirectory, warningsLike } from '../../support.js'
import { listed } from '../listed.js'
import { Remote, sorted } from '../remote.js'

test('an invalid election timeout is refused', async (t) => {
  const dir = temporaryDirectory(t)
  for (const electionTimeout of [999, 60_001, NaN, '3000'] as number[]) {
    const expected = {
      code: 'BAD_ARGUMENTS',
      message: /'electionTimeout' must be a number of ms from 1000 to 60000/,
    }
    await t.throwsAsync(join({ dir, electionTimeout }), expected)
    await t.throwsAsync(
      open({ connect: '127.0.0.1:1', sessionTimeout: 5000, electionTimeout }),
      expected,
    )
  }
})

test('a longer election timeout raises the default session timeouts, and all joins must agree on it', async (t) => {
  const dir = temporaryDirectory(t)
  await using shared = await open({ dir, electionTimeout: 12_000 })
  await using zk = await join({ dir, electionTimeout: 12_000 })
  await using further = await zk.replica.openSession()
  await using gateway = await serve(zk.replica, { port: 0, tickTime: 1000 })
  await using client = await open({ connect: `127.0.0.1:${gateway.port}`, electionTimeout: 12_000 })
  t.deepEqual(
    [shared.zk, zk, further, client.zk].map(({ timeout }) => timeout),
    [40_000, 40_000, 40_000, 40_000],
  )
  await t.throwsAsync(join({ dir }), { code: 'SLOT_TAKEN', message: /'electionTimeout'/ })
  t.false('electionTimeoutMs' in zk.replica.status())
})

test('a replica and a client warn of a session timeout that a failover would outlast', async (t) => {
  const warnings = warningsLike(t, /too short for a failover/)
  const root = temporaryDirectory(t)
  const options = (id: number, sessionTimeout: number) => ({
    ...listed(root, id),
    electionTimeout: 20_000,
    sessionTimeout,
  })
  const [zk, enough, short] = await Promise.all([
    join(options(1, 60_000)),
    Remote.join(t, options(2, 45_000)),
    Remote.join(t, options(3, 39_000)),
  ])
  t.teardown(() => zk.close())
  await eventually('it warns', () =>
    /timeout of 39000 ms .* electionTimeout of 20000 ms/.test(short.output),
  )
  t.notRegex(enough.output, /too short/)

  await using gateway = await serve(zk.replica, { port: 0, maxSessionTimeout: 60_000 })
  await using alone = await join({ dir: temporaryDirectory(t), sessionTimeout: 4000 })
  await using ofAlone = await serve(alone.replica, { port: 0 })
  for (const [{ port }, sessionTimeout] of [
    [gateway, 45_000],
    [ofAlone, 4000],
    [gateway, 10_000],
  ] as const)
    await (await connect(`127.0.0.1:${port}`, { sessionTimeout })).close()
  t.regex((await warnings()).join('\n'), /^a session timeout of 10000 ms .*$/)
})

test('members with a long election timeout wait for a stopped leader beyond the default times', async (t) => {
  const root = temporaryDirectory(t)
  const start = (id: number): Promise<Remote> =>
    Remote.join(t, { ...listed(root, id), electionTimeout: 60_000 })
  const [leader, follower] = await sorted(await Promise.all([1, 2, 3].map(start)))
  const { epoch } = await follower!.call('status')
  leader.stop()
  // By default, a link is closed after at most 12 s of silence.
  await pause(14_000)
  leader.continue()
  await follower!.call('create', '/a', '')
  t.like(await follower!.call('status'), { leader: leader.id, epoch })
})
