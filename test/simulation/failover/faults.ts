/** The faults of one machine, and of all disks. Each lasts until the end of the run. */
import type { Random } from '../../../lib/core/base/random.js'
import type { World } from '../../../lib/testing/world.js'
import type { ClientMachine } from '../clients/client-machine.js'

export interface FaultScene {
  readonly world: World
  readonly clients: readonly ClientMachine[]
  readonly random: Random
  readonly leader: number
  /** The machine that the fault hits. */
  readonly victim: number
  /** The time of a slow fsync, unless the fault may choose it. */
  readonly fsyncMs: number | undefined
}

export const HANGS_AFTER_MS_MAX = 3000
const HOUR_MS = 3_600_000

/** Loses all packets that the victim sends (`down`), or that it should get (`up`). */
function cut({ world, victim }: FaultScene, direction: 'up' | 'down'): void {
  for (const { id } of world.machines) {
    if (id === victim) continue
    if (direction === 'down') world.network.block(victim, id)
    else world.network.block(id, victim)
  }
}

function cutWithClients(scene: FaultScene, ...directions: ('up' | 'down')[]): void {
  for (const direction of directions) {
    cut(scene, direction)
    for (const client of scene.clients) client.loseServer(scene.victim, direction)
  }
}

function slowAllDisks({ world, random, fsyncMs }: FaultScene): void {
  const ms = fsyncMs ?? random.pick([500, 2000, 3500])
  for (const machine of world.machines) machine.fsyncMs = ms * (0.9 + 0.2 * random.next())
}

export const FAULTS = {
  none: () => undefined,
  vanishes: (scene) => cutWithClients(scene, 'up', 'down'),
  'sends nothing': (scene) => cutWithClients(scene, 'down'),
  'hears nothing': (scene) => cutWithClients(scene, 'up'),
  'reaches only its clients': (scene) => {
    for (const direction of scene.random.pick([['up'], ['down'], ['up', 'down']] as const))
      cut(scene, direction)
  },
  'loses one direction of one link': ({ world, random, leader, victim }) => {
    const other = victim === leader ? (leader % world.machines.length) + 1 : leader
    if (random.chance(0.5)) world.network.block(victim, other)
    else world.network.block(other, victim)
  },
  'has a slow disk': ({ world, random, victim, fsyncMs }) => {
    world.machine(victim).fsyncMs =
      fsyncMs ?? random.pick([200, 600, 1200, 2000, 2900, 3100, 4500, 7000])
  },
  'has a disk that stalls once': ({ world, random, victim }) => {
    const ms = random.chance(0.2) ? HOUR_MS : random.range(1000, 8000)
    world.machine(victim).stalledUntil = world.now + ms
  },
  'has a slow disk that then hangs': ({ world, random, victim }) => {
    const machine = world.machine(victim)
    machine.fsyncMs = 300
    world.scheduler.after(
      random.range(500, HANGS_AFTER_MS_MAX),
      () => (machine.stalledUntil = HOUR_MS),
    )
  },
  'all disks are slow': slowAllDisks,
  'all disks are slow, and the leader vanishes': (scene) => {
    const { world, leader } = scene
    slowAllDisks(scene)
    world.scheduler.after(15_000, () => cutWithClients({ ...scene, victim: leader }, 'up', 'down'))
  },
} satisfies Record<string, (scene: FaultScene) => void>

export type FaultName = keyof typeof FAULTS
