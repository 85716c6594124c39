/** Faults during a change of the voters, after which only some members know the new list. */
import type { Ambush } from './ambush.js'
import { partition } from './partitions.js'
import type { Inject } from './context.js'

export const divideAtChange: Inject = (context) => {
  const { random, experiment } = context
  const ms = random.pick([0, 0.5, 5]) * random.next()
  const spring: Ambush = ({ replica: { loaded } }) => {
    const history = loaded?.history
    if (history?.registry.isChangedAfter(history.committed) !== true) return
    experiment.ambushes.delete(spring)
    context.after(ms, () => partition(context))
  }
  experiment.ambushes.add(spring)
}

/**
 * Kills the only voter when a second one has got the txn that adds it, which the leader's own disk
 * may still lose.
 */
export const crashAtGrowth: Inject = (context) => {
  const { random, experiment, world } = context
  const downMs = random.integer(300)
  const spring: Ambush = ({ id, replica: { loaded } }) => {
    if (loaded === undefined || loaded.proposer !== undefined) return
    const [leader, ...others] = loaded.zab.voterIds.filter((each) => each !== id)
    if (leader === undefined || others.length > 0 || !loaded.zab.isConfiguredVoter) return
    const machine = world.machine(leader)
    if (!loaded.history.registry.isChangedAfter(machine.disk.lastZxid)) return
    experiment.ambushes.delete(spring)
    context.after(0, () => {
      if (!context.kill(machine)) return
      context.tell(`crash ${leader} while it adds a second voter`)
      context.startAfter(machine, downMs)
    })
  }
  experiment.ambushes.add(spring)
}
