/** Tells a client's index which names the folders of a queue have. The client copies no item, because items may be large. */
import { joinPath, nameOf, parentOf } from '../../core/protocol/path.js'
import { codeOf } from '../../core/base/kind.js'
import { microtask } from '../../app/api/microtask.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { observe } from '../common/persistent-watch.js'
import type { WatchEvent } from '../common/persistent-watch.js'
import { childrenOf } from '../common/requests.js'
import { ITEMS, LOCKS, MARKS, TEMPORARY_ITEMS } from '../common/znode-names.js'

const FOLDERS = [LOCKS, ITEMS, TEMPORARY_ITEMS, MARKS]

export interface NamesListener {
  /** Called for each name that exists at first, and then for each change. */
  readonly onName: (folder: string, name: string, exists: boolean) => void
  /** Called after all names of one update of the copy. Their order within it says nothing. */
  readonly onUpdate: () => void
  /** The session has ended, or it may not list a folder. */
  readonly onEnd: (error: Error) => void
}

/** Calls no listener before it has returned. Returns the function that removes the watches. */
export function followNames(
  session: Coordinator,
  queue: string,
  { onName, onUpdate, onEnd }: NamesListener,
): () => void {
  let [isOpen, isLoaded, isUpdateDue] = [true, false, false]
  const load = (): void => {
    if (isLoaded || !isOpen) return
    let listings
    try {
      listings = FOLDERS.map((folder) => childrenOf(session, joinPath(queue, folder)))
    } catch (error) {
      // CONNECTION_LOSS: a folder is still being loaded.
      return codeOf(error) === 'CONNECTION_LOSS' ? undefined : onEnd(error as Error)
    }
    isLoaded = true
    for (const [index, folder] of FOLDERS.entries())
      for (const name of listings[index] ?? []) onName(folder, name, true)
    onUpdate()
  }
  const onEvent = ({ type, path }: WatchEvent): void => {
    const isName = type === 'NodeCreated' || type === 'NodeDeleted'
    if (!isLoaded || !isName || parentOf(path) === queue) return
    onName(nameOf(parentOf(path)), nameOf(path), type === 'NodeCreated')
    if (isUpdateDue) return
    isUpdateDue = true
    microtask(() => {
      isUpdateDue = false
      if (isOpen) onUpdate()
    })
  }
  const callbacks = { onEvent, onState: load, onEnd }
  const stops = FOLDERS.map((folder) =>
    observe(session, joinPath(queue, folder), 'persistent', callbacks, 'children'),
  )
  // The client may have the copies already.
  microtask(load)
  return () => {
    isOpen = false
    for (const stop of stops) stop()
  }
}
