/** Observers that come and go. They are not configured, and their disks may contain anything. */
import { Disk } from '../../../../lib/testing/disk.js'
import { hasPresentList, listsIn } from '../electorates.js'
import type { Inject } from './context.js'

const BRINGS = ['its own', 'an empty', 'an old', 'another’s'] as const

/**
 * An observer leaves, and returns with its own database, an empty one, an old copy, or a copy of
 * another member's.
 */
export const visit: Inject = (context) => {
  const { random, world } = context
  const [guest] = context.shuffled(world.observers)
  const brings = random.pick(BRINGS)
  const owner = brings === 'another’s' ? context.machine() : guest
  const [lingersMs, awayMs] = [random.integer(800), random.integer(3000)]
  if (guest === undefined || owner === undefined) return
  const copy =
    brings === 'an empty' ? new Disk(random.fork('disk')) : owner.disk.copy(random.fork('disk'))
  context.after(lingersMs, () => {
    // It may have become a voter meanwhile.
    if (listsIn(world).some((list) => list.includes(guest.id))) return
    const isEmpty = brings === 'an empty'
    const isSafe = isEmpty ? context.budget.mayLose(guest) : hasPresentList(copy, world)
    if ((brings !== 'its own' && !isSafe) || !context.kill(guest)) return
    if (brings !== 'its own') guest.disk = copy
    context.tell(`observer ${guest.id} goes, to come back with ${brings} database`)
    context.startAfter(guest, awayMs)
  })
}
