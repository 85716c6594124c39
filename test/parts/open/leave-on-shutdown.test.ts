// The members of a group leave when a shutdown begins.
import test from 'ava'
import { stayAtShutdown } from '../../../lib/recipes/groups/group-membership.js'
import { GroupMembership } from '../../../lib/recipes/index.js'
import { namesIn } from '../recipes/support.js'
import { inBoth } from './support.js'

const FIRST_PHASE = { needsListeners: () => true }

for (const scope of ['session', 'thread']) {
  inBoth(
    test,
    `a member leaves for good when the shutdown of its ${scope} begins`,
    async (t, scene) => {
      const { world, one, zk, expire } = scene
      const group = new GroupMembership(one.zk, '/group')
      await group.join(1)
      const internal = new GroupMembership(one.zk, '/group')
      stayAtShutdown(internal)
      await internal.join(2, { name: 'stays' })
      await expire(one)
      await world.advance(2000)
      t.is(namesIn(zk, '/group').length, 2)
      const jobs = scope === 'session' ? one.zk.jobs : one.zk.jobs.all
      jobs.shutdown = FIRST_PHASE
      t.false((await group.join(3)).held)
      await world.advance(2000)
      t.deepEqual(namesIn(zk, '/group'), ['stays'])
      await expire(one)
      await world.advance(2000)
      t.deepEqual(namesIn(zk, '/group'), ['stays'])
    },
  )
}

inBoth(test, 'a member that is lost when a shutdown begins does not return', async (t, scene) => {
  const { world, one, zk, expire } = scene
  const { lost } = await new GroupMembership(one.zk, '/group').join(1)
  lost.addEventListener('abort', () => (one.zk.jobs.shutdown = FIRST_PHASE))
  const observer = await new GroupMembership(zk, '/group').ready()
  observer.on('join', () => t.fail('it has returned'))
  await expire(one)
  await world.advance(2000)
  t.is(observer.members.size, 0)
})

inBoth(
  test,
  'a member leaves before a drain waits, even if its group is closed',
  async (t, scene) => {
    const { world, one, zk } = scene
    const group = new GroupMembership(one.zk, '/group')
    await group.join(1)
    group.close()
    const endJob = one.zk.jobs.begin({ name: 'a job' })
    const draining = one.drain()
    await world.advance(1000)
    t.deepEqual(namesIn(zk, '/group'), [])
    endJob()
    t.true(await draining)
  },
)

inBoth(test, 'a dropped update does not end a process that shuts down', async (t, scene) => {
  const { world, one } = scene
  const member = await new GroupMembership(one.zk, '/group').join(1)
  one.zk.jobs.shutdown = FIRST_PHASE
  // An unhandled rejection would fail this file.
  void member.update(2)
  await world.advance(1000)
  await t.throwsAsync(member.update(3))
})
