/**
 * Tells an index which names the folders of a queue have. A replica reads them from its tree. A client copies only the
 * names, because items may be large.
 */
import { joinPath, nameOf, parentOf } from '../../core/protocol/path.js'
import { codeOf } from '../../core/base/kind.js'
import { microtask } from '../../app/api/microtask.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { observe } from '../common/persistent-watch.js'
import type { WatchEvent } from '../common/persistent-watch.js'
import { childrenOf } from '../common/reads.js'
import { ITEMS, LOCKS, MARKS, TEMPORARY_ITEMS } from '../common/znode-names.js'
import { pathIn } from './queue-folders.js'

const FOLDERS = [LOCKS, ITEMS, TEMPORARY_ITEMS, MARKS]

/** Stands for the czxid of a znode of which a client has only the name. */
export const UNKNOWN = 0

type FolderAndName = readonly [folder: string, name: string]

export interface NamesListener {
  /** Called for each name that exists at first, and then for each change. A znode that is gone has no czxid. */
  readonly onName: (folder: string, name: string, czxid: number | undefined) => void
  /** Returns the names that the listener knows. */
  readonly known: () => FolderAndName[]
  /** Called after the names of one change. Their order within it says nothing. */
  readonly onUpdate: () => void
  /** The session has ended, or it may not list a folder. */
  readonly onEnd: (error: Error) => void
}

/** @returns The function that removes the watches. */
export function followNames(
  session: Coordinator,
  queue: string,
  listener: NamesListener,
): () => void {
  return (session.hasWholeTree ? followTree : followCopy)(session, queue, listener)
}

function followTree(
  session: Coordinator,
  queue: string,
  { onName, known, onUpdate, onEnd }: NamesListener,
): () => void {
  const update = (names: Iterable<FolderAndName>): void => {
    try {
      for (const [folder, name] of names)
        onName(folder, name, session.local.existsSync(pathIn(queue, folder, name))?.czxid)
      onUpdate()
    } catch {
      // Reads fail while the replica has diverged or the session is ending. A `state` event follows in both cases.
    }
  }
  function* allNames(): Iterable<FolderAndName> {
    yield* known()
    for (const folder of FOLDERS)
      for (const name of childrenOf(session, joinPath(queue, folder))) yield [folder, name]
  }
  // A snapshot that repairs a diverged replica can change the names without an event.
  const load = (): void => update(allNames())
  const onEvent = ({ path }: WatchEvent): void => {
    const parent = parentOf(path)
    if (path !== queue && parent !== queue && parentOf(parent) === queue)
      update([[nameOf(parent), nameOf(path)]])
  }
  load()
  return observe(session, queue, 'subtree', { onEvent, onState: load, onEnd })
}

function followCopy(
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
      for (const name of listings[index] ?? []) onName(folder, name, UNKNOWN)
    onUpdate()
  }
  const onEvent = ({ type, path }: WatchEvent): void => {
    const isName = type === 'NodeCreated' || type === 'NodeDeleted'
    if (!isLoaded || !isName || parentOf(path) === queue) return
    onName(nameOf(parentOf(path)), nameOf(path), type === 'NodeCreated' ? UNKNOWN : undefined)
    if (isUpdateDue) return
    isUpdateDue = true
    microtask(() => {
      isUpdateDue = false
      if (isOpen) onUpdate()
    })
  }
  const callbacks = { onEvent, onState: load, onEnd }
  const stops = FOLDERS.map((folder) =>
    observe(session, joinPath(queue, folder), 'children', callbacks),
  )
  // The client may have the copies already.
  microtask(load)
  return () => {
    isOpen = false
    for (const stop of stops) stop()
  }
}
