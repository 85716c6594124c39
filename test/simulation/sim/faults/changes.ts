/** Partitions the members during a change of the voters, so that only some know the new list. */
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
