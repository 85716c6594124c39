/**
 * The unanswered `put` calls of one session for one folder of a queue. They take effect in the order of the calls.
 *
 * A session's requests keep their order, but a put that misses its folder is sent again. So all puts wait here until the
 * folder exists. The leader may delete the folder of temporary items whenever it is empty. An ephemeral child, the
 * anchor, prevents that until the puts are answered. The anchor's czxid also makes the names of the items unique.
 *
 * A client does not know whether the folder exists. So its further puts wait until one has succeeded, or it has asked.
 */
import { codeOf } from '../../core/base/kind.js'
import { joinPath, nameOf } from '../../core/protocol/path.js'
import { onAbort } from '../../app/api/abort.js'
import { op } from '../../app/api/op.js'
import type { Coordinator, Data } from '../../app/session/coordinator.js'
import { leave } from '../common/entry.js'
import { PerPath } from '../common/per-path.js'
import { fetchStat, peekStat } from '../common/reads.js'
import { multiInFolders } from './queue-folders.js'
import { ITEMS, folderOf, parseItemName } from '../common/znode-names.js'

export interface NewItem {
  readonly label: string
  readonly data: Data
  readonly isTemporary: boolean
  readonly signal: AbortSignal | undefined
}

interface Put {
  readonly item: NewItem
  readonly number: number
  readonly resolve: (path: string) => void
  readonly reject: (error: unknown) => void
}

/**
 * Apache ZooKeeper's sequence numbers end at 2³¹. A client that gets one above this limit puts only temporary items from
 * then on, because their names need none. The numbers above it are left for the first put of each later process.
 */
const SEQUENCE_MAX = 2 ** 31 - 2 ** 27

const all = new PerPath<Puts>('namespace')
/** For each origin, the folders that have reached that limit, as paths in the whole tree. */
const usedUp = new WeakMap<object, Set<string>>()

/** @returns The path of the item. */
export function putItem(session: Coordinator, queue: string, item: NewItem): Promise<string> {
  item.signal?.throwIfAborted()
  const isTemporary = item.isTemporary || isUsedUp(session, joinPath(queue, ITEMS))
  const folder = joinPath(queue, folderOf({ isTemporary }))
  const make = (forget: () => void): Puts => new Puts(session, folder, isTemporary, forget)
  return all.ensure(session, folder, make).add(item)
}

function isUsedUp(session: Coordinator, folder: string): boolean {
  return usedUp.get(session.origin.identity)?.has(session.scope.toTreePath(folder)) === true
}

function noteSequence(session: Coordinator, folder: string, path: string): void {
  if ((parseItemName(nameOf(path))?.sequence ?? 0) <= SEQUENCE_MAX) return
  if (!session.origin.isZooKeeper()) return
  const { identity } = session.origin
  const folders = usedUp.get(identity) ?? new Set<string>()
  usedUp.set(identity, folders.add(session.scope.toTreePath(folder)))
}

class Puts {
  readonly #session: Coordinator
  readonly #folder: string
  readonly #isTemporary: boolean
  readonly #forget: () => void
  readonly #endJob: () => void
  #calls = 0
  #unanswered = 0
  #isFolderKnown = false
  #anchor: { readonly path: string; readonly czxid: number } | undefined
  /** The puts that wait for the folder, each with the function that stops listening to its signal. */
  #waiting: Map<Put, (() => void) | undefined> | undefined

  constructor(session: Coordinator, folder: string, isTemporary: boolean, forget: () => void) {
    this.#session = session.patient
    this.#folder = folder
    this.#isTemporary = isTemporary
    this.#forget = forget
    this.#endJob = session.jobs.begin({ name: `a put into ${folder}` })
  }

  add(item: NewItem): Promise<string> {
    return new Promise((resolve, reject) => {
      this.#calls += 1
      const put = { item, number: this.#calls, resolve, reject }
      if (this.#waiting === undefined && this.#hasFolder()) void this.#send(put)
      else this.#hold(put)
    })
  }

  #hasFolder(): boolean {
    if (this.#isTemporary) return this.#anchor !== undefined
    if (this.#isFolderKnown) return true
    const stat = peekStat(this.#session, this.#folder)
    return stat === undefined ? this.#unanswered === 0 : stat !== null
  }

  async #send(put: Put): Promise<void> {
    const { label, data, signal } = put.item
    const id = this.#anchor === undefined ? '' : `${this.#anchor.czxid}.${put.number}`
    const options = { sequential: !this.#isTemporary, signal }
    this.#unanswered += 1
    try {
      const path = await this.#session.create(`${this.#folder}/${label}${id}`, data, options)
      this.#isFolderKnown = true
      noteSequence(this.#session, this.#folder, path)
      put.resolve(path)
    } catch (error) {
      if (codeOf(error) === 'NO_NODE') this.#hold(put)
      else put.reject(error)
    }
    this.#unanswered -= 1
    this.#endIfIdle()
  }

  #hold(put: Put): void {
    const { signal } = put.item
    const isFirst = this.#waiting === undefined
    const waiting = (this.#waiting ??= new Map<Put, (() => void) | undefined>())
    const abort = (): void => {
      waiting.delete(put)
      put.reject(signal?.reason)
    }
    waiting.set(put, signal && onAbort(signal, abort))
    if (isFirst) void this.#open(waiting)
  }

  async #open(waiting: ReadonlyMap<Put, (() => void) | undefined>): Promise<void> {
    let proceed = (put: Put): void => void this.#send(put)
    try {
      if (this.#isTemporary) await this.#createAnchor()
      else if (await this.#isFolderMissing()) await this.#session.createPath(this.#folder, '')
      this.#isFolderKnown = true
    } catch (error) {
      proceed = (put) => put.reject(error)
    }
    this.#waiting = undefined
    for (const put of [...waiting.keys()].sort((left, right) => left.number - right.number)) {
      waiting.get(put)?.()
      proceed(put)
    }
    this.#endIfIdle()
  }

  /** After an error the folder exists but may not be read, or the session has ended. The answers to the puts will tell. */
  async #isFolderMissing(): Promise<boolean> {
    return (await fetchStat(this.#session, this.#folder).catch(() => undefined)) === null
  }

  async #createAnchor(): Promise<void> {
    this.#anchor = undefined
    const stem = `${this.#folder}/anchor-${this.#session.id}-`
    const ops = [op.create(stem, '', { ephemeral: true, sequential: true })]
    const [made] = await multiInFolders(this.#session, ops, true)
    if (made?.kind === 'create') this.#anchor = { path: made.path, czxid: made.stat.czxid }
  }

  #endIfIdle(): void {
    if (this.#unanswered > 0 || this.#waiting !== undefined) return
    if (this.#anchor !== undefined) leave(this.#session, this.#anchor.path).catch(() => undefined)
    this.#forget()
    this.#endJob()
  }
}
