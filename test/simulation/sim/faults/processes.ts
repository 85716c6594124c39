/**
 * Ends and restarts processes: single kills, crash loops, power cuts and graceful shutdowns. Also
 * ends threads of a running process.
 */
import type { Machine } from '../../../../lib/testing/machine.js'
import type { Process } from '../../../../lib/testing/process.js'
import type { Inject, FaultContext } from './context.js'

export const crash: Inject = (context) => {
  const machine = context.machine()
  const ms = context.random.integer(1500)
  if (!context.kill(machine)) return
  context.tell(`crash ${machine.id}`)
  context.startAfter(machine, ms)
}

/** Kills a process between two effects of one step. */
export const crashInside: Inject = (context) => {
  const machine = context.machine()
  const steps = context.random.integer(30)
  const part = context.random.next()
  const ms = context.random.integer(1500)
  const { process } = machine
  if (process === undefined || process.plannedCrash !== undefined) return
  const strike = (after: number, of: number): void => {
    process.plannedCrash = undefined
    if (!context.kill(machine)) return
    context.tell(`crash ${machine.id} (after effect ${after} of ${of})`)
    context.startAfter(machine, ms)
  }
  process.plannedCrash = { steps, part, strike }
}

/** Kills a process repeatedly, soon after each start. */
export const crashLoop: Inject = (context) => {
  const machine = context.machine()
  const times = context.random.range(3, 6)
  const waits = Array.from({ length: times * 2 }, () => context.random.integer(120))
  if (!context.kill(machine)) return
  context.tell(`crash ${machine.id}, ${times} times`)
  const again = (left: number): void => {
    context.after(waits[left * 2] ?? 0, () => {
      if (machine.process === undefined) context.world.start(machine)
      if (left === 0) return
      context.after(waits[left * 2 + 1] ?? 0, () => {
        if (context.kill(machine)) again(left - 1)
      })
    })
  }
  again(times - 1)
}

/** Every process ends at the same instant; they come back in any order. */
export const powerCut: Inject = (context) => {
  const { machines } = context.world
  const waits = machines.map(() => context.random.integer(800))
  if (!machines.every((machine) => context.mayKill(machine))) return
  context.tell('power cut')
  for (const machine of machines) context.kill(machine)
  for (const [index, machine] of machines.entries()) context.startAfter(machine, waits[index] ?? 0)
}

/**
 * Processes that wait for their Views to close. Ending a View's thread would stop its timers and
 * hang the process.
 */
const closingProcesses = new WeakSet<Process>()

/**
 * Shuts down like an application: first the sessions, within a time limit, then the replica and
 * those that it hosts. A hosted replica is closed, and a new process opens it.
 */
export const close: Inject = (context) => {
  const machine = context.machine()
  const timeoutMs = context.random.pick([50, 2000])
  const ms = context.random.integer(1000)
  const { process } = machine
  if (process === undefined || !process.isAlive || !context.mayKill(machine)) return
  context.tell(`close ${machine.id}`)
  closingProcesses.add(process)
  const closing = process.views.map((view) => context.experiment.quit(view, timeoutMs))
  void Promise.all(closing).then(() => end(context, machine, process, ms))
}

/** This runs also after healing, because a closing process must end and restart. */
function end({ world }: FaultContext, machine: Machine, process: Process, ms: number): void {
  // It crashed first.
  if (machine.process !== process) return
  const closed = process.isAdopted ? [machine] : world.sharing(machine)
  for (const each of closed) world.close(each)
  world.scheduler.after(ms, () => {
    for (const each of closed) if (each.process === undefined) world.start(each)
  })
}

/** Ends the thread of a View, like a terminated worker. Another View attaches later. */
export const endView: Inject = (context) => {
  const machine = context.machine()
  const ms = context.random.integer(500)
  const { process } = machine
  const view = process?.views.at(-1)
  if (process === undefined || view === undefined || !process.isAlive) return
  // A View with direct links is that of the main thread, which ends only with its process.
  if (closingProcesses.has(process) || view.mayDial) return
  context.tell(`the thread of ${view.name} ends`)
  process.endView(view)
  // This runs also after healing, because the workload needs a View.
  context.world.scheduler.after(ms, () => {
    if (machine.process === process && process.isAlive) process.addView()
  })
}
