/** The debug log of configs, groups, barriers and owned znodes. */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Coordinator } from '../../../lib/index.js'
import { sessionName } from '../../../lib/app/api/session-name.js'
import { Barrier, Config, GroupMembership, Lock } from '../../../lib/recipes/index.js'
import { connectFrom, simulated } from '../client/simulated.js'
import { logged } from './support.js'
import { schema } from '../../schema.js'

async function sessions(t: ExecutionContext, kind: 'replica' | 'client') {
  const { world, gateways, machine, other } = await simulated(t)
  const zk: Coordinator = await (kind === 'client'
    ? connectFrom(machine, gateways.connectString)
    : world.join(2))
  return { world, zk, other }
}

function refuse(value: unknown): never {
  throw new RangeError(`${String(value)} is refused`)
}

for (const kind of ['replica', 'client'] as const) {
  test.serial(`a config logs why it has no value, but not the value (${kind})`, async (t) => {
    const lines = logged(t, 'vivarium:config,vivarium:unexpected')
    const { zk, other, world } = await sessions(t, kind)
    void new Config(zk, '/config', { validate: schema(refuse) })
      .on('invalid', () => undefined)
      .ready()
    await world.advance(500)
    await other.create('/config', '"hunter2"')
    await world.advance(500)
    t.deepEqual(lines, [
      'vivarium:config /config: the stored value is missing (NO_NODE)',
      'vivarium:config /config has no value, so ready() waits until one is written',
      'vivarium:config /config: the stored value is invalid, and is not used (RangeError)',
    ])
  })

  test.serial(`a barrier and a join log the session that they wait for (${kind})`, async (t) => {
    const lines = logged(t, 'vivarium:group,vivarium:unexpected')
    const { zk, other, world } = await sessions(t, kind)
    await new Barrier(other, '/gate').close({ ephemeral: true })
    await new GroupMembership(other, '/group').join('hunter2', { name: 'a' })
    await world.advance(500)
    void new Barrier(zk, '/gate').wait()
    await world.advance(500)
    void new GroupMembership(zk, '/group').join('hunter2', { name: 'a' })
    await world.advance(500)
    t.deepEqual(lines, [
      'vivarium:group /group/a has joined the group',
      `vivarium:group /gate: the barrier is closed, so a call waits for open(), or for the end of ${sessionName(other.id)}`,
      `vivarium:group /group/a: a join waits, because ${sessionName(other.id)} has this name`,
    ])
  })

  test.serial(`a held lock logs once how it has ended (${kind})`, async (t) => {
    const lines = logged(t, 'vivarium:lock')
    const { zk, other, world } = await sessions(t, kind)
    await new Lock(zk, '/lock').with(() => undefined)
    const handle = await new Lock(zk, '/lock').acquire()
    await other.sync()
    await other.deleteRecursive('/lock')
    await world.advance(500)
    await handle.release()
    t.deepEqual(
      lines.flatMap((line) => /\/lock\/\S+ is (released|lost.*)/.exec(line)?.[1] ?? []),
      ['released', 'lost: the znode was deleted'],
    )
  })
}
