// Recipes on clients over real sockets, at a gateway and at Apache ZooKeeper.
import test from 'ava'
import { setTimeout } from 'node:timers/promises'
import { connect } from '../../../lib/client/index.js'
import { acl } from '../../../lib/index.js'
import { Topic } from '../../../lib/recipes/index.js'
import { linkOf } from '../../parts/client/simulated.js'
import { USES } from '../../parts/copy/recipe-uses.js'
import { WORK_USES } from '../../parts/copy/work-uses.js'
import { SHARING_USES } from '../../parts/copy/sharing-uses.js'
import { LOCK_USES } from '../../parts/recipes/locks/client-uses.js'
import { targets } from './targets.js'

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await setTimeout(5, undefined, { ref: false })
}

for (const target of targets(test)) {
  const run = target.missing === undefined ? test.serial : test.serial.skip
  for (const [index, [name, use]] of Object.entries({
    ...USES,
    ...SHARING_USES,
    ...WORK_USES,
    ...LOCK_USES,
  }).entries()) {
    run(`${target.name}: ${name}`, async (t) => {
      const { port } = await target.server()
      const open = (): ReturnType<typeof connect> =>
        connect(`127.0.0.1:${port}/use-${index}`, { sessionTimeout: 60_000 })
      const [one, two] = await Promise.all([open(), open()])
      t.teardown(async () => void (await Promise.all([one.close(), two.close()])))
      await one.create('/')
      await use(t, { one, two, until, cut: () => linkOf(one).move() })
    })
  }

  run(`${target.name}: a client that may only read a topic reaches no subscriber`, async (t) => {
    const { port } = await target.server()
    await using owner = await connect(`127.0.0.1:${port}`, { sessionTimeout: 60_000 })
    await using reader = await connect(`127.0.0.1:${port}`, { sessionTimeout: 60_000 })
    await owner.addAuth('digest', 'owner:password')
    await owner.create('/news', '', { acl: [...acl.digest('owner', 'password'), ...acl.readOnly] })
    const publish = () => new Topic(reader, '/news').publish('forbidden')
    if (reader.origin.isZooKeeper()) await publish()
    else await t.throwsAsync(publish(), { code: 'NO_AUTH' })
    t.deepEqual((await owner.getChildren('/news')).children, [])

    const topic = new Topic(owner, '/news')
    await using messages = topic.subscribe()
    await topic.publish('first')
    await t.throwsAsync(publish(), { code: 'NO_AUTH' })
    await topic.publish('second')
    t.is((await messages.next()).value, 'first')
    t.is((await messages.next()).value, 'second')
  })
}
