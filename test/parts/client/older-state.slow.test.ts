// A client whose servers have lost their state, under virtual time.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Client } from '../../../lib/client/index.js'
import { Lock } from '../../../lib/recipes/index.js'
import { Disk } from '../../../lib/testing/disk.js'
import { insideOf } from '../../../lib/testing/ensemble.js'
import { backupOf, restore } from '../../simulation/clients/restore.js'
import { simulated, TIMEOUT_MS } from './simulated.js'
import type { Scene } from './simulated.js'

const OLDER = { code: 'DAMAGED', message: /servers have older data/ }

function tokenOf(client: Client): Promise<number> {
  return new Lock(client, '/lock').with(({ token }) => token)
}

async function used(t: ExecutionContext, resume: boolean): Promise<Scene> {
  const scene = await simulated(t, { resume })
  for (let count = 0; count < 30; count += 1) await tokenOf(scene.client)
  return scene
}

async function restart({ world }: Scene): Promise<void> {
  await Promise.all([1, 2, 3].map((id) => world.restart(id)))
  await world.advance(3 * TIMEOUT_MS)
}

async function empty(scene: Scene): Promise<void> {
  const { world } = insideOf(scene.world)
  await Promise.all(scene.world.running.map((id) => scene.world.kill(id)))
  for (const machine of world.machines)
    machine.disk = new Disk(world.random(`empty disk ${machine.id} at ${world.now}`))
  await restart(scene)
}

test.serial('all sessions of a client fail in an emptied ensemble', async (t) => {
  const scene = await used(t, true)
  const { client } = scene
  const second = (await client.origin.openSession({ resume: true })) as Client
  await empty(scene)
  for (const each of [client, second]) {
    t.is(each.state, 'failed')
    await t.throwsAsync(tokenOf(each), OLDER)
  }
})

test.serial('`nextSession` rejects in an emptied ensemble', async (t) => {
  const scene = await used(t, false)
  await empty(scene)
  t.is(scene.client.state, 'expired')
  await t.throwsAsync(scene.client.nextSession(), OLDER)
})

test.serial('a client continues after an expiry or a restore', async (t) => {
  const scene = await used(t, true)
  const { client, machine, world } = scene
  const backup = backupOf(world)
  machine.isolate()
  await world.advance(2 * TIMEOUT_MS)
  machine.heal()
  const [before] = await Promise.all([
    tokenOf(client),
    client.origin.openSession({}),
    tokenOf(client),
  ])
  await restore(world, backup)
  await restart(scene)
  t.true((await tokenOf(client)) > before)
})
