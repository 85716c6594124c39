// Recipes on clients, under virtual time.
import test from 'ava'
import { Cache, Config, GroupMembership } from '../../../lib/recipes/index.js'
import { ClientMachine } from '../../simulation/clients/client-machine.js'
import { connectFrom, simulated, TIMEOUT_MS } from '../client/simulated.js'
import { USES } from './recipe-uses.js'
import { WORK_USES } from './work-uses.js'
import { schema } from '../../schema.js'

for (const [name, use] of Object.entries({ ...USES, ...WORK_USES })) {
  test(`${name}, and leaves no watch`, async (t) => {
    const { world, gateways, machine, client: one, other } = await simulated(t, { chroot: '/app' })
    const two = await connectFrom(
      new ClientMachine(gateways, 'two'),
      `${gateways.connectString}/app`,
    )
    await other.create('/app')
    await use(t, { one, two, until: (done) => world.until(done), cut: () => machine.cut() })
    await Promise.all([one.patient.sync(), two.patient.sync()])
    // A session follows a queue for half a minute after its last use.
    await world.advance(name.startsWith('a Queue') ? 40_000 : 100)
    for (const replica of gateways.inside.replicas.values()) t.is(replica.status().watches, 0)
  })
}

for (const resume of [false, true]) {
  test(`objects report what has changed between two sessions, with resume: ${resume}`, async (t) => {
    const { world, machine, client, other } = await simulated(t, { resume })
    await other.createPath('/tree/same')
    const config = new Config(client, '/number', { validate: schema(Number), initial: 0 })
    const cache = new Cache(client, '/tree')
    const group = new GroupMembership(client, '/group')
    await Promise.all([config.ready(), cache.ready()])
    const { token } = await group.join({}, { name: 'me' })
    const events: string[] = []
    config.on('change', (value) => events.push(`value ${value}`))
    cache.on('change', ({ kind, path }) => events.push(`${kind} ${path}`))

    machine.isolate()
    await other.setData('/number', '1')
    await other.create('/tree/new')
    await world.advance(2 * TIMEOUT_MS)
    t.is(config.value, 0)
    machine.heal()
    await world.until(() => (group.members.get('me')?.token ?? 0) > token)
    await world.advance(100)
    t.deepEqual(events.sort(), ['created /tree/new', 'value 1'])
    await client.close()
  })
}
