/**
 * A fault beyond the guarantees: a majority of the voting databases is lost at once. Then there
 * must be no leader and no new cluster, and the status must name the missing members.
 */
import { Disk } from '../../../../lib/testing/disk.js'
import type { Machine } from '../../../../lib/testing/machine.js'
import type { Process } from '../../../../lib/testing/process.js'
import { majorityOf } from '../../../../lib/core/zab/election.js'
import type { Experiment } from '../experiment.js'
import type { FaultContext } from './context.js'

/**
 * Selects the machines that lose their disks. Selects none if they would be no majority, or no
 * survivor would notice.
 */
function victimsOf({ world, random }: FaultContext): readonly Machine[] {
  const { voters, options } = world
  // A voter with data must survive. Otherwise the ensemble is new, and may bootstrap.
  const witnesses = voters.filter(({ isVoting, disk }) => isVoting && disk.lastZxid > 0)
  const witness = witnesses[random.integer(Math.max(1, witnesses.length))]
  if (witness === undefined || !voters.every(({ isVoting }) => isVoting)) return []
  const others = voters.filter((machine) => machine !== witness)
  return others.length < majorityOf(options.size) ? [] : others.slice(0, majorityOf(options.size))
}

/** Returns true if a majority was lost. */
export function loseMajority(context: FaultContext): boolean {
  const { budget, random } = context
  const lost = victimsOf(context)
  if (lost.length === 0 || !lost.every((machine) => context.mayKill(machine))) return false
  budget.spend()
  for (const machine of lost) {
    context.kill(machine)
    machine.disk = new Disk(random.fork(`disk ${machine.id}`))
    context.startAfter(machine, random.integer(1500))
  }
  context.tell(`the disks of ${lost.map(({ id }) => id).join(', ')} are lost: a majority`)
  return true
}

/** Describes any wrong behaviour after the loss of a majority; `undefined` if there is none. */
export function unrefused(experiment: Experiment): string | undefined {
  const { machines, voters, processes } = experiment.world
  if (processes.length !== machines.length) return 'a process is not running'
  const lost = voters.filter(({ isVoting }) => !isVoting).map(({ id }) => id)
  for (const process of processes) {
    const reason = unrefusedBy(process, lost)
    if (reason !== undefined) return reason
  }
  return undefined
}

function unrefusedBy({ id, replica }: Process, lost: readonly number[]): string | undefined {
  const { status } = replica
  if (status === undefined) return `replica ${id} is loading`
  if (status.established) return `replica ${id} serves, and a majority's data is lost`
  const waitingFor = status.waitingFor ?? ''
  const unnamed = lost.filter((each) => !waitingFor.includes(`replica ${each} (its data is lost`))
  if (unnamed.length === 0) return undefined
  return `replica ${id} waits for "${waitingFor}" and does not name ${unnamed.join(', ')}`
}
