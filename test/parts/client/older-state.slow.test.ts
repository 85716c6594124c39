// A client whose servers have lost their state, under virtual time.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Client } from '../../../lib/client/index.js'
import { Lock } from '../../../lib/recipes/index.js'
import { Disk } from '../../../lib/testing/disk.js'
import { insideOf } from '../../../lib/testing/ensemble.js'
import { backupOf, restore } from '../../simulation/clients/restore.js'
import { warningsLike } from '../../support.js'
import { simulated, TIMEOUT_MS } from './simulated.js'
import type { Scene } from './simulated.js'

const OLDER = /older state/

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

test.serial('a client that goes on in an emptied ensemble warns, once for each loss', async (t) => {
  const warnings = warningsLike(t, OLDER)
  const scene = await used(t, true)
  const { client, machine, world } = scene
  const second = (await client.origin.openSession({ resume: true })) as Client
  const before = await tokenOf(second)
  await empty(scene)
  t.true((await tokenOf(client)) < before)
  t.true((await tokenOf(second)) < before)
  t.regex((await warnings()).join(), /fencing tokens/)

  machine.isolate()
  await world.advance(2 * TIMEOUT_MS)
  machine.heal()
  for (let count = 0; count < 30; count += 1) await tokenOf(client)
  t.is((await warnings()).length, 1)
  await empty(scene)
  t.is((await warnings()).length, 2)
})

test.serial('`nextSession` warns of an older state too', async (t) => {
  const warnings = warningsLike(t, OLDER)
  const scene = await used(t, false)
  await empty(scene)
  t.is(scene.client.state, 'expired')
  await scene.client.nextSession()
  t.is((await warnings()).length, 1)
})

test.serial('an expiry or a restore causes no warning of an older state', async (t) => {
  const warnings = warningsLike(t, OLDER)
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
  t.deepEqual(await warnings(), [])
})
