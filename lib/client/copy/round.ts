/**
 * One *round*: a batch of reads that refreshes a client's copy (copy.ts). A round reads the znodes
 * that had changed when it began, and every znode of the areas (areas.ts) that are new or stale.
 *
 * An answer shows every change whose event came before it on the wire. So a znode is up to date at
 * its answer, also if it has changed again since the request. A parent is listed again only if the
 * events do not explain its `cversion`.
 */
import { Fifo } from '../../core/base/fifo.js'
import { ERRNO } from '../../core/protocol/error-code.js'
import { joinPath } from '../../core/protocol/path.js'
import type { ReadOperation } from '../../shell/jute/operations.js'
import type { WireStat } from '../../shell/jute/records.js'
import type { Reply } from '../../shell/jute/replies.js'
import type { RequestOf } from '../../shell/jute/requests.js'
import type { OperationResult } from '../../shell/jute/results.js'
import type { Clock, TimerHandle } from '../../app/session/lifecycle/port.js'
import { isBegun, isReading, NEED } from './areas.js'
import type { Areas } from './areas.js'
import type { CopiedTree, Found, FoundZnode } from './copied-tree.js'
import { CHILDREN, SELF } from './pending-changes.js'
import { ZOOKEEPER_SEQUENCE_LAST, nextNumberOf } from '../../core/protocol/sequence.js'
import type { PendingChanges } from './pending-changes.js'

/** This many znodes of 1 MiB fit into one answer. */
const READS_PER_REQUEST = 15
/** The application's requests wait behind at most this many requests of the copy. */
const IN_FLIGHT_MAX = 64
/** The pause after a server has refused a read, as it does when it throttles. */
const RETRY_MS = 250

export type ReadRequest = RequestOf<'multiRead' | 'getData' | 'getChildren2'>

/** The receiver gets `undefined` if the connection ends first. */
export type Send = (request: ReadRequest, receiver: (reply: Reply | undefined) => void) => void

export interface RoundParts {
  readonly send: Send
  readonly clock: Clock
  readonly areas: Areas
  readonly tree: CopiedTree
  /** Collects the events that come during this round. */
  readonly pending: PendingChanges
  /** Called at the last answer, before the next event. */
  readonly onDone: () => void
}

export class Round {
  readonly found: Map<string, Found> = new Map()
  /** The paths whose answers show a change that was made after the round began. */
  readonly ahead: Set<string> = new Set()
  /** The zxid of the latest answer. */
  zxid = 0
  /** The zxid of the first answer. */
  #firstZxid: number | undefined
  readonly #parts: RoundParts
  readonly #asked = new Set<string>()
  /** The paths that this round has read because a listing has named them. */
  readonly #listed = new Set<string>()
  readonly #reads = new Fifo<string>()
  readonly #listings = new Fifo<string>()
  readonly #timers = new Set<TimerHandle>()
  #inFlight = 0
  #isOver = false

  constructor(parts: RoundParts) {
    this.#parts = parts
  }

  read(path: string): void {
    if (this.#asked.has(path)) return
    this.#asked.add(path)
    if (this.#parts.areas.needOf(path, isBegun) >= NEED.znode) this.#reads.push(path)
  }

  list(path: string): void {
    this.#asked.add(path)
    this.#listings.push(path)
  }

  /** Reads the znodes at one moment, unless the server refuses so large an answer. */
  readTogether(paths: readonly string[]): void {
    for (const path of paths) this.#asked.add(path)
    if (paths.length > 0) this.#sendReads(paths)
  }

  /** Sends the next requests, or ends the round. */
  proceed(): void {
    while (this.#inFlight < IN_FLIGHT_MAX && !this.#isOver) {
      const parentPath = this.#listings.shift()
      if (parentPath !== undefined) this.#sendListing(parentPath)
      else if (this.#reads.length > 0) this.#sendReads(this.#takeReads())
      else break
    }
    if (this.#inFlight > 0 || this.#isOver) return
    this.#isOver = true
    this.#parts.onDone()
  }

  /** True if the answer for that path is also right for the moment of the round's first answer. */
  isAsAtFirst(path: string): boolean {
    const found = this.found.get(path)!
    if (typeof found === 'object')
      return Math.max(Number(found.stat.mzxid), Number(found.stat.pzxid)) <= (this.#firstZxid ?? 0)
    if (found === 'missing' && this.#listed.has(path)) return false
    return this.#parts.tree.shows(path, found)
  }

  abandon(): void {
    this.#isOver = true
    for (const timer of this.#timers) this.#parts.clock.clearTimer(timer)
  }

  #takeReads(): string[] {
    const paths: string[] = []
    for (let path; paths.length < READS_PER_REQUEST && (path = this.#reads.shift()) !== undefined;)
      paths.push(path)
    return paths
  }

  #sendReads(paths: readonly string[]): void {
    const operations = paths.map((path): ReadOperation => ({ kind: 'getData', path, watch: false }))
    this.#send({ kind: 'multiRead', operations }, (reply) => {
      const results = resultsOf(reply)
      for (const [index, path] of paths.entries()) {
        if (!this.#onResult(path, results[index], undefined)) this.#readAlone(path, undefined)
      }
    })
  }

  #sendListing(path: string): void {
    const operations: ReadOperation[] = [
      { kind: 'getChildren', path, watch: false },
      { kind: 'getData', path, watch: false },
    ]
    this.#send({ kind: 'multiRead', operations }, (reply) => {
      const [listing, result] = resultsOf(reply)
      const isListed = listing?.kind === 'getChildren' && result?.kind === 'getData'
      if (isListed) this.#parts.tree.counted.set(path, result.stat)
      if (!isListed && result?.kind === 'getData') this.#listAlone(path)
      else if (!this.#onResult(path, result, isListed ? listing.children : undefined))
        this.#listAlone(path)
    })
  }

  /** @param listing The answer that `#listAlone` has received, if any. */
  #readAlone(
    path: string,
    listing: { readonly children: readonly string[]; readonly stat: WireStat } | undefined,
  ): void {
    this.#send({ kind: 'getData', path, watch: false }, ({ body, err }) => {
      const result = body?.kind === 'getData' ? body : ({ kind: 'error', err } as const)
      const isListed = result.kind === 'getData' && result.stat.czxid === listing?.stat.czxid
      if (!this.#onResult(path, result, isListed ? listing.children : undefined))
        this.#retryLater(() => this.#readAlone(path, listing))
    })
  }

  /** A server limits the answer to a multiRead, but not the answer to a single read. */
  #listAlone(path: string): void {
    this.#send({ kind: 'getChildren2', path, watch: false }, ({ body, err }) => {
      if (body?.kind === 'getChildren2') {
        this.#parts.tree.counted.set(path, body.stat)
        this.#readAlone(path, body)
      } else if (!this.#onResult(path, { kind: 'error', err }, undefined)) {
        this.#retryLater(() => this.#listAlone(path))
      }
    })
  }

  #send(request: ReadRequest, use: (reply: Reply) => void): void {
    this.#inFlight += 1
    this.#parts.send(request, (reply) => {
      if (reply === undefined || this.#isOver) return
      this.zxid = Math.max(this.zxid, Number(reply.zxid))
      this.#firstZxid ??= this.zxid
      use(reply)
      this.#inFlight -= 1
      this.proceed()
    })
  }

  #retryLater(retry: () => void): void {
    this.#inFlight += 1
    const timer = this.#parts.clock.setTimer(RETRY_MS, () => {
      this.#timers.delete(timer)
      this.#inFlight -= 1
      retry()
    })
    this.#timers.add(timer)
  }

  /**
   * @returns false if the server has refused the read for another reason than the state of the
   *   znode.
   */
  #onResult(
    path: string,
    result: OperationResult | undefined,
    names: readonly string[] | undefined,
  ): boolean {
    if (result?.kind === 'getData') {
      this.#onZnode(path, { data: result.data, stat: result.stat, names })
      return true
    }
    const err = result?.kind === 'error' ? result.err : 0
    if (err !== ERRNO.NO_NODE && err !== ERRNO.NO_AUTH) return false
    this.#parts.tree.counted.delete(path)
    this.#store(path, err === ERRNO.NO_NODE ? 'missing' : 'hidden', SELF)
    // A hidden znode cannot be listed. The copy has those of its children that events have named.
    if (err === ERRNO.NO_AUTH) {
      for (const name of this.#parts.tree.znodes.get(path)?.names ?? [])
        this.#onChild(joinPath(path, name), true)
    }
    return true
  }

  #onZnode(path: string, found: FoundZnode): void {
    const { areas, tree } = this.#parts
    const { counted } = tree
    if (areas.needOf(path, isBegun) !== NEED.folder) {
      counted.delete(path)
      return this.#store(path, { ...found, names: undefined }, SELF)
    }
    const { stat, names } = found
    const isKnown = tree.get(path)?.stat.czxid === stat.czxid
    if (names !== undefined) {
      this.#store(path, found, SELF | CHILDREN)
      if (areas.needsOnlyNames(path)) return
      for (const name of names) this.#onChild(joinPath(path, name), isKnown)
    } else if (
      isKnown &&
      isExplained(stat, counted.get(path)) &&
      areas.needOf(path, isReading) !== NEED.folder
    ) {
      this.#store(path, found, SELF)
    } else if (stat.numChildren === 0) {
      counted.set(path, stat)
      this.#store(path, { ...found, names: [] }, SELF | CHILDREN)
    } else {
      this.list(path)
    }
  }

  #onChild(path: string, isParentKnown: boolean): void {
    const { areas, tree } = this.#parts
    if (areas.needOf(path, isBegun) < NEED.znode) return
    const isKnown = isParentKnown && tree.znodes.has(path)
    if (isKnown && !areas.isInSubtree(path, isReading)) return
    this.#listed.add(path)
    this.read(path)
  }

  /** @param shown The kinds of changes that `found` shows. */
  #store(path: string, found: Found, shown: number): void {
    const { unread } = this.#parts.pending
    if (((unread.get(path) ?? 0) & shown) !== 0) this.ahead.add(path)
    unread.delete(path)
    this.found.set(path, found)
  }
}

/**
 * True if the events of a parent account for its stat, so that no new listing is needed. Once a
 * parent has used its last sequence number, Apache ZooKeeper counts only the present children.
 */
function isExplained(
  stat: WireStat,
  counts: Pick<WireStat, 'cversion' | 'numChildren'> | undefined,
): boolean {
  if (nextNumberOf(stat) === ZOOKEEPER_SEQUENCE_LAST)
    return counts?.numChildren === stat.numChildren
  return counts?.cversion === stat.cversion
}

function resultsOf({ body }: Reply): readonly OperationResult[] {
  return body?.kind === 'multiRead' ? body.results : []
}
