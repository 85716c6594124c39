/**
 * Wall clocks that jump or stand still. Monotonic clocks only differ in their rates, drawn with the
 * options.
 */
import type { Inject } from './context.js'

const DAY_MS = 86_400_000

export const wallJump: Inject = (context) => {
  const machine = context.machine()
  const ms = context.random.pick([-DAY_MS, -60_000, -700, -50, 70, 400, 3000, DAY_MS])
  const { experiment } = context
  const leases = experiment.clients
    .flatMap(({ host, sessions }) => (host.process.machine === machine ? sessions : []))
    .filter(({ alive }) => alive)
    .map((owner) => ({ owner, leftMs: owner.scope.core.leaseUntil - owner.clock.mono() }))
  machine.wallOffset += ms
  context.tell(`the wall clock of ${machine.id} jumps by ${ms} ms`)
  for (const { owner, leftMs } of leases)
    experiment.observe({ kind: 'wallStep', session: owner.id, ms, leftMs, alive: owner.alive })
}

export const wallFreeze: Inject = (context) => {
  const { world, random } = context
  const machine = context.machine()
  const ms = random.integer(3000)
  if (machine.frozenWall !== undefined) return
  machine.frozenWall = machine.wall(world.now)
  context.tell(`the wall clock of ${machine.id} stands still for ${ms} ms`)
  context.after(ms, () => {
    machine.frozenWall = undefined
  })
}
