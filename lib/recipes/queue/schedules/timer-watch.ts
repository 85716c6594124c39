/** Reports the names of a queue's timers: first all that exist, and then each change. */
import { codeOf } from '../../../core/base/kind.js'
import { joinPath, nameOf, parentOf } from '../../../core/protocol/path.js'
import { microtask } from '../../../app/api/microtask.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { persistentWatch } from '../../common/persistent-watch.js'
import type { WatchEvent } from '../../common/persistent-watch.js'
import { childrenOf } from '../../common/reads.js'
import { inSlices } from '../../common/slices.js'
import { TIMERS } from './schedule-format.js'

export interface TimerListener {
  /** Returns the names that it has, so that a reload can detect deletions. */
  readonly known: () => Iterable<string>
  readonly onName: (name: string, isThere: boolean) => void
  /** The session has ended, or it cannot list the timers. */
  readonly onEnd: (error: unknown) => void
}

/** The listener is never called synchronously. Returns the function that ends the watch. */
export function watchTimers(
  session: Coordinator,
  queue: string,
  { known, onName, onEnd }: TimerListener,
): () => void {
  const folder = joinPath(queue, TIMERS)
  /** The repair of a replica starts a new generation, and can change names without an event. */
  let generation: number | undefined
  /** During a load: the names that events have reported since the listing. */
  let changed: Set<string> | undefined
  let isOpen = true
  const load = async (): Promise<void> => {
    if (!isOpen || generation === session.scope.state.generation) return
    const names = childrenOf(session, folder)
    const skipped = (changed = new Set())
    generation = session.scope.state.generation
    for (const name of Array.from(known())) onName(name, false)
    await inSlices(session, names, (name) => {
      if (isOpen && changed === skipped && !skipped.has(name)) onName(name, true)
    })
    if (changed === skipped) changed = undefined
  }
  // A state event follows when a client has loaded the folder, or a replica is repaired.
  const onState = (): void =>
    void load().catch((error: unknown) => codeOf(error) === 'CONNECTION_LOSS' || onEnd(error))
  const onEvent = ({ type, path }: WatchEvent): void => {
    if (parentOf(path) !== folder || generation === undefined) return
    if (type !== 'NodeCreated' && type !== 'NodeDeleted') return
    changed?.add(nameOf(path))
    onName(nameOf(path), type === 'NodeCreated')
  }
  const stop = persistentWatch(session, folder, session.hasWholeTree ? 'subtree' : 'children', {
    onEvent,
    onState,
    onEnd,
  })
  microtask(onState)
  return () => {
    isOpen = false
    stop()
  }
}
