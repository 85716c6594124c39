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

/** Kills the only voter when it has proposed a second one. Its own disk may lose the txn that the new voter has got. */
export const crashAtGrowth: Inject = (context) => {
  const { random, experiment } = context
  const ms = random.pick([0, 0.5, 5]) * random.next()
  const downMs = random.integer(300)
  const spring: Ambush = ({ machine, replica: { loaded } }) => {
    if (loaded?.proposer === undefined || loaded.zab.voterIds.length !== 2) return
    const { registry, committed, durableZxid } = loaded.history
    const former = registry.snapshot(committed).voterIds ?? loaded.zab.options.voterIds
    if (former.length > 1 || !registry.isChangedAfter(durableZxid)) return
    experiment.ambushes.delete(spring)
    context.after(ms, () => {
      if (!context.kill(machine)) return
      context.tell(`crash ${machine.id} while it adds a second voter`)
      context.startAfter(machine, downMs)
    })
  }
  experiment.ambushes.add(spring)
}
