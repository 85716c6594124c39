/**
 * Pipelines the `put` calls of one session for one queue, so that they take effect in the order of
 * the calls.
 *
 * A session's requests keep their order, but a put whose parent znode (its *folder*) is missing
 * must be sent again, and later puts could overtake it. So all puts wait here until the folder
 * exists. There are two folders:
 *
 * - The leader may delete the folder of temporary items whenever it is empty. An ephemeral child,
 *   the *keep-alive node*, prevents that until the puts are answered. Its czxid also makes the
 *   names of the items unique. Markers, the index entries for ids and keys, are in that folder too,
 *   so every item with an id, a key or job metadata needs the keep-alive node.
 * - A client does not know whether the folder of persistent items exists. So after its first
 *   persistent put, further puts wait until that put has succeeded or the client has read the
 *   folder's stat.
 */
import { assert } from '../../../core/base/assert.js'
import { codeOf } from '../../../core/base/kind.js'
import { joinPath, nameOf } from '../../../core/protocol/path.js'
import { nextNumberOf } from '../../../core/protocol/sequence.js'
import { onAbort, throwIfAborted } from '../../../app/api/abort.js'
import { withoutContext } from '../../../app/api/caller-context.js'
import { op } from '../../../app/api/op.js'
import { INTERRUPTED, ignoring } from '../../../app/api/ignored-errors.js'
import { errorName } from '../../../app/api/log.js'
import type { Coordinator, Data } from '../../../app/session/coordinator.js'
import { deleteOwn } from '../../common/contender-znodes.js'
import { failedOp } from '../../common/multis.js'
import { Users, perPath } from '../../common/per-path.js'
import { fetchStat, peekStat } from '../../common/reads.js'
import { multiInFolders } from '../znodes/queue-folders.js'
import {
  ITEMS,
  SEQUENCE_MAX,
  TEMPORARY_ITEMS,
  decodeMarker,
  folderOf,
  itemNamePrefix,
  syntheticIdMarker,
  newKeepAlivePath,
  parseItemName,
  pathIn,
  markerCreations,
} from '../znodes/queue-format.js'
import type { JobMetadata, Markers } from '../znodes/queue-format.js'
import { checkCapacity, countPut } from './capacity.js'
import { createParent } from '../../common/parents.js'
import { log, logJob, logQueue } from '../queue-log.js'

/** The checked arguments of a `put`. */
export interface NewItem {
  readonly priority: number
  /** False without the option `priority`. A replacement then accepts that of the item. */
  readonly hasPriority: boolean
  readonly delayMs: number
  /** False without the option `delay`. A replacement then keeps the due time of a delayed item. */
  readonly hasDelay: boolean
  readonly idMarker: string | undefined
  /** The result of `keyPrefixOf`. */
  readonly keyPrefix: string | undefined
  readonly data: Data
  readonly metadata: JobMetadata | undefined
  readonly isTemporary: boolean
  readonly signal: AbortSignal | undefined
}

/**
 * A put's position among the unsettled puts of its key. The put takes effect only if the previous
 * put's key marker exists.
 */
export interface KeyOrder {
  readonly previous: KeyOrder | undefined
  /** Set when the put is sent. */
  keyMarker: string | undefined
}

/**
 * The result of a put that must be resent, because the previous put of its key has not taken
 * effect. No path has this form.
 */
export const TOO_EARLY = 'too early'

interface Put {
  readonly item: NewItem
  readonly order: KeyOrder | undefined
  readonly number: number
  readonly resolve: (path: string | undefined) => void
  readonly reject: (error: unknown) => void
}

/**
 * The keep-alive node stays this long after the last put, so that a steady producer creates it only
 * once.
 */
const KEEP_ALIVE_MS = 1000

/**
 * For each ensemble, the folders whose sequence numbers have passed `SEQUENCE_MAX`, as paths
 * without a namespace.
 */
class ExhaustedFolders {
  readonly paths = new Set<string>()
}

/** @returns The path of the item; `undefined` if an item with its id is in the queue. */
export function putItem(
  session: Coordinator,
  queue: string,
  item: NewItem,
  order?: KeyOrder,
): Promise<string | undefined> {
  throwIfAborted(item.signal)
  checkCapacity(session, queue)
  const make = (forget: () => void): PutPipeline => new PutPipeline(session, queue, forget)
  return perPath(session, PutPipeline, 'namespace').ensure(queue, make).add(item, order)
}

function isExhausted(session: Coordinator, folder: string): boolean {
  const { paths } = session.origin.context.of(ExhaustedFolders)
  return paths.size > 0 && paths.has(session.scope.toTreePath(folder))
}

/**
 * Remembers a folder that is running out of Apache ZooKeeper's sequence numbers. Later puts into it
 * become temporary.
 */
function trackSequence(session: Coordinator, folder: string, sequence: number): void {
  if (sequence <= SEQUENCE_MAX || !session.origin.isZooKeeper()) return
  session.origin.context.of(ExhaustedFolders).paths.add(session.scope.toTreePath(folder))
}

function needsKeepAlive({ isTemporary, idMarker, keyPrefix, metadata }: NewItem): boolean {
  return isTemporary || (idMarker ?? keyPrefix ?? metadata) !== undefined
}

interface KeepAliveNode {
  readonly path: string
  readonly czxid: number
}

class PutPipeline {
  readonly #session: Coordinator
  readonly #queue: string
  /** The folder of the persistent items. */
  readonly #folder: string
  readonly #users: Users
  /** Set while a put is waiting or unanswered. */
  #endBusy: (() => void) | undefined
  #calls = 0
  #inFlight = 0
  #persistentInFlight = 0
  #isFolderKnown = false
  #keepAlive: KeepAliveNode | undefined
  /**
   * The puts that wait for the folder, each with the function that stops listening to its signal.
   */
  #waiting: Map<Put, (() => void) | undefined> | undefined

  constructor(session: Coordinator, queue: string, forget: () => void) {
    this.#session = session.patient
    this.#queue = queue
    this.#folder = joinPath(queue, ITEMS)
    this.#users = new Users(session, () => {
      forget()
      session.off('state', this.#onState)
      this.#dropKeepAlive()
    })
    withoutContext(() => session.on('state', this.#onState))
  }

  add(item: NewItem, order: KeyOrder | undefined): Promise<string | undefined> {
    return new Promise((resolve, reject) => {
      this.#endBusy ??= this.#beginBusy(item)
      this.#calls += 1
      this.#sendOrHold({ item, order, number: this.#calls, resolve, reject })
    })
  }

  readonly #onState = (): void => {
    if (this.#session.endReason !== undefined) this.#users.end()
  }

  #beginBusy(item: NewItem): () => void {
    const endUse = this.#users.add()
    const endJob = this.#session.jobs.begin({
      name: `a put into ${this.#folderOf(item)}`,
      isPipeline: true,
      isWrite: true,
    })
    return () => {
      const lingers = this.#keepAlive !== undefined && this.#session.endReason === undefined
      this.#users.lingerMs = lingers ? KEEP_ALIVE_MS : 0
      endUse()
      endJob()
    }
  }

  #folderOf(item: NewItem): string {
    return item.isTemporary ? joinPath(this.#queue, folderOf(item)) : this.#folder
  }

  #sendOrHold(original: Put): void {
    const mustChange = !original.item.isTemporary && isExhausted(this.#session, this.#folder)
    const put = mustChange
      ? { ...original, item: { ...original.item, isTemporary: true } }
      : original
    if (this.#waiting === undefined && this.#hasFolders(put.item)) void this.#send(put)
    else this.#hold(put)
  }

  /**
   * True if the put can be sent now: its folders are known to exist, or no put is in flight that it
   * could overtake.
   */
  #hasFolders(item: NewItem): boolean {
    if (this.#keepAlive === undefined && needsKeepAlive(item)) return false
    if (this.#isFolderKnown) return true
    if (item.isTemporary) return this.#persistentInFlight === 0
    const stat = peekStat(this.#session, this.#folder)
    return stat === undefined ? this.#inFlight === 0 : stat !== null
  }

  async #send(put: Put): Promise<void> {
    const isPersistent = !put.item.isTemporary
    this.#inFlight += 1
    if (isPersistent) this.#persistentInFlight += 1
    try {
      const path = await this.#create(put)
      if (path !== TOO_EARLY) this.#onCreated(path, isPersistent)
      put.resolve(path)
    } catch (error) {
      const code = codeOf(error)
      if (code === 'NO_NODE') this.#hold(put)
      else if (code === 'NODE_EXISTS' && put.item.idMarker !== undefined) {
        if (log.isEnabled)
          logQueue(
            this.#session,
            this.#queue,
            "a put has found job '%s' in the queue already",
            decodeMarker(put.item.idMarker).text,
          )
        put.resolve(undefined)
      } else if (isPersistent && code === 'NODE_EXISTS' && this.#session.origin.isZooKeeper()) {
        // Apache ZooKeeper has run out of sequence numbers, and has repeated its last one.
        trackSequence(this.#session, this.#folder, Infinity)
        this.#hold(put)
      } else this.#fail(put, error)
    }
    this.#inFlight -= 1
    if (isPersistent) this.#persistentInFlight -= 1
    this.#endIfIdle()
  }

  #fail(put: Put, error: unknown): void {
    logQueue(this.#session, this.#queue, 'a put has failed: %s', errorName(error))
    put.reject(error)
  }

  #onCreated(path: string, isPersistent: boolean): void {
    this.#isFolderKnown ||= isPersistent
    if (isPersistent)
      trackSequence(this.#session, this.#folder, parseItemName(nameOf(path))?.sequence ?? 0)
    countPut(this.#session, this.#queue, path)
    const item = log.isEnabled ? parseItemName(nameOf(path)) : undefined
    if (item === undefined) return
    const job = { session: this.#session, queue: this.#queue, item }
    if (item.delayMs > 0) logJob(job, 'was put with a delay of %d ms', item.delayMs)
    else logJob(job, 'was put')
  }

  async #create({ item, order, number }: Put): Promise<string> {
    const { priority, delayMs, keyPrefix, data, metadata, isTemporary, signal } = item
    const keepAlive = this.#keepAlive
    const unique = `${keepAlive?.czxid}.${number}`
    const idMarker =
      item.idMarker ?? (metadata && !keyPrefix ? syntheticIdMarker(unique) : undefined)
    const markers: Markers = { idMarker, keyMarker: keyPrefix && `${keyPrefix}${unique},` }
    const stem = `${this.#folderOf(item)}/${itemNamePrefix(priority, delayMs, markers)}`
    if (keepAlive === undefined)
      return this.#session.create(stem, data, { sequential: true, signal })
    if (order) order.keyMarker = markers.keyMarker
    // If the previous put has no key marker yet, the check must fail.
    const previousMarker = order?.previous && (order.previous.keyMarker ?? 'unsent')
    const check = previousMarker && op.check(pathIn(this.#queue, TEMPORARY_ITEMS, previousMarker))
    // After a session expiry the keep-alive node is gone, and other processes may delete and
    // recreate the folder. Checking that node makes all puts in flight fail, so that a later put
    // cannot succeed while an earlier one must be resent.
    const ops = [
      op.check(keepAlive.path),
      ...markerCreations(this.#queue, markers, metadata),
      // After the markers, so that a duplicate id is reported first. Such a put creates nothing,
      // and need not be resent.
      ...(check ? [check] : []),
      op.create(isTemporary ? stem + unique : stem, data, { sequential: !isTemporary }),
    ]
    try {
      const made = (await this.#session.multi(ops, { signal })).at(-1)
      assert(made?.kind === 'create', 'the result of a create must have its kind')
      return made.path
    } catch (error) {
      // A put that is too large may fit later, without the check.
      const isTheCheck =
        codeOf(error) === 'DATA_TOO_LARGE' ||
        (codeOf(error) === 'NO_NODE' && failedOp(ops, error) === check)
      if (check && isTheCheck) return TOO_EARLY
      throw error
    }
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
    if (isFirst) void this.#prepareFolders(waiting)
  }

  /**
   * Creates the missing folder and the keep-alive node, and then sends the waiting puts in the
   * order of their calls.
   */
  async #prepareFolders(waiting: ReadonlyMap<Put, (() => void) | undefined>): Promise<void> {
    let proceed = (put: Put): void => this.#sendOrHold(put)
    const isWaiting = (test: (item: NewItem) => boolean): boolean =>
      [...waiting.keys()].some(({ item }) => test(item))
    try {
      const needsFolder = this.#persistentInFlight > 0 || isWaiting((item) => !item.isTemporary)
      if (needsFolder && (await this.#isFolderMissing()))
        await Promise.all(createParent(this.#session, this.#folder, { lifetime: 'persistent' }))
      const areTemporary = isExhausted(this.#session, this.#folder)
      // The puts that are still in flight fail, and join `waiting`, before the new keep-alive node
      // is confirmed.
      if (this.#keepAlive !== undefined || areTemporary || isWaiting(needsKeepAlive))
        await this.#createKeepAlive()
      this.#isFolderKnown ||= needsFolder
    } catch (error) {
      proceed = (put) => this.#fail(put, error)
    }
    this.#waiting = undefined
    for (const put of [...waiting.keys()].sort((left, right) => left.number - right.number)) {
      waiting.get(put)?.()
      proceed(put)
    }
    this.#endIfIdle()
  }

  /**
   * Returns false after an error: the folder may not be read, or the session has ended. The puts
   * will then report any problem.
   */
  async #isFolderMissing(): Promise<boolean> {
    const stat = await fetchStat(this.#session, this.#folder).catch(
      ignoring('read the folder of jobs', 'NO_AUTH', INTERRUPTED),
    )
    if (stat) trackSequence(this.#session, this.#folder, nextNumberOf(stat))
    return stat === null
  }

  async #createKeepAlive(): Promise<void> {
    this.#dropKeepAlive()
    const path = newKeepAlivePath(this.#session, this.#queue)
    const ops = [op.create(path, '', { ephemeral: true })]
    const [made] = await multiInFolders(this.#session, ops, true)
    if (made?.kind === 'create') this.#keepAlive = { path: made.path, czxid: made.stat.czxid }
  }

  #dropKeepAlive(): void {
    if (this.#keepAlive !== undefined)
      deleteOwn(this.#session, this.#keepAlive.path).catch(
        ignoring('delete a keep-alive node', INTERRUPTED),
      )
    this.#keepAlive = undefined
  }

  #endIfIdle(): void {
    if (this.#inFlight > 0 || this.#waiting !== undefined) return
    const endBusy = this.#endBusy
    this.#endBusy = undefined
    endBusy?.()
  }
}
