/** Pauses the replica's thread, a View's thread, or both. Their messages and timers wait. */
import type { TimerOrder } from '../../../../lib/testing/actor.js'
import type { Machine } from '../../../../lib/testing/machine.js'
import type { ViewHost } from '../../../../lib/testing/view-host.js'
import type { Inject, FaultContext } from './context.js'

const ORDERS: readonly TimerOrder[] = ['asDue', 'timersFirst', 'timersLast']

/**
 * After the pause the replica handles all waiting inputs before its deadline, as its contract
 * requires.
 */
export function pauseReplicaFor(context: FaultContext, machine: Machine, ms: number): boolean {
  const { process } = machine
  if (process === undefined || process.actor.isPaused) return false
  process.actor.pause()
  context.after(ms, () => process.resume())
  return true
}

function pauseViewFor(context: FaultContext, view: ViewHost | undefined, ms: number): boolean {
  const order = context.random.pick(ORDERS)
  if (view === undefined || view.actor.isPaused) return false
  view.actor.pause()
  // In runs with faults of clocks, every second pause is a sleep of the machine.
  const { faults } = context.experiment.options
  const isSleep = Number.isFinite(faults.wallJump) && context.random.chance(0.5)
  context.after(ms, () => {
    if (isSleep) view.slept(ms)
    view.resume(order)
  })
  return true
}

export const pauseReplica: Inject = (context) => {
  const machine = context.machine()
  const ms = context.pauseMs()
  if (pauseReplicaFor(context, machine, ms))
    context.tell(`the replica of ${machine.id} stands still for ${ms} ms`)
}

export const pauseView: Inject = (context) => {
  const machine = context.machine()
  const ms = context.pauseMs()
  if (pauseViewFor(context, machine.process?.views[0], ms))
    context.tell(`the View of ${machine.id} stands still for ${ms} ms`)
}

/** Pauses the whole process. Its threads resume at different times. */
export const pauseProcess: Inject = (context) => {
  const machine = context.machine()
  const ms = context.pauseMs()
  const viewsMs = ms + context.random.integer(50)
  const paused = [
    pauseReplicaFor(context, machine, ms),
    ...(machine.process?.views ?? []).map((view) => pauseViewFor(context, view, viewsMs)),
  ]
  if (paused.some(Boolean)) context.tell(`process ${machine.id} stands still for ${ms} ms`)
}

/** Pauses a View until the log is trimmed past its position, so that it needs a snapshot. */
export const lagView: Inject = (context) => {
  const machine = context.machine()
  const { process } = machine
  const order = context.random.pick(ORDERS)
  const until = context.world.now + context.silenceMs * 20
  const view = process?.views.at(-1)
  if (process === undefined || view === undefined || view.actor.isPaused) return
  context.tell(`a View of ${machine.id} sleeps until the log is trimmed past it`)
  view.actor.pause()
  const wakeLater = (): void => {
    context.after(50, () => {
      const { loaded } = process.replica
      const isPast = (loaded?.history.base ?? 0) > view.position
      if (isPast || !process.isAlive || context.world.now > until) view.resume(order)
      else wakeLater()
    })
  }
  wakeLater()
}
