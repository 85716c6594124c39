/** Faults of the direct links between Views and their leader. */
import type { Inject } from './context.js'

/** Breaks a link instead of one of its next messages, or fills its buffer for a while. */
export const disturbDirectLink: Inject = (context) => {
  const { world, random, silenceMs } = context
  const links = [...world.directLinks.open.values()]
  if (links.length === 0) return
  const link = random.pick(links)
  if (random.chance(0.3)) {
    const ms = random.integer(100)
    context.tell(`the buffer of direct link ${link.id} is full for ${ms} ms`)
    link.beforeMessage = () => {
      link.beforeMessage = undefined
      link.isWritable = false
      world.scheduler.after(ms, () => (link.isWritable = true))
    }
    return
  }
  let left = random.integer(6)
  const silentMs = random.pick([0, 0, silenceMs / 4])
  context.tell(`direct link ${link.id} will break after ${left} messages`)
  link.beforeMessage = () => (left-- === 0 ? link.break(silentMs) : undefined)
}
