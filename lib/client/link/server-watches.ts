/**
 * The watches that a session has at its server. They are reference-counted, because several users
 * may want the same watch, and they are set again on each new connection.
 *
 * Before Apache ZooKeeper 3.9, a path has one mode, and each new watch replaces it. So a path only
 * ever gets a stronger mode, which then also serves the weaker watches, and it is removed when
 * nobody wants any watch there. As a result, there may be events that nobody wants.
 */
import { parentOf } from '../../core/protocol/path.js'
import type { Long } from '../../shell/jute/long.js'
import { ADD_WATCH_MODE, WATCHER_TYPE, WIRE_ERROR } from '../../shell/jute/opcodes.js'
import type { WatchingReadRequest } from '../../shell/jute/operations.js'
import type { Notification } from '../../shell/jute/replies.js'
import { IGNORE } from './connection.js'
import type { Connection, Receiver, Sendable } from './connection.js'
import type { SetWatches2Request, SetWatchesRequest } from '../../shell/jute/requests.js'

export type PersistentMode = keyof typeof ADD_WATCH_MODE

/**
 * The interface for the users of a link. Events go to the link's listener, once each, however many
 * users there are.
 */
export interface Watches {
  /**
   * Adds one user of a persistent watch, also while there is no connection. Requests that are sent
   * later find the watch set.
   *
   * @param done Called once, in the order of the answers: with 0 when a server has the watch, with
   *   the server's error, or with `CONNECTION_LOSS` if the link has ended. After an error the user
   *   is not counted.
   */
  add(path: string, mode: PersistentMode, done?: (err: number) => void): void
  /**
   * Removes one user. Each answered read with `watch: true` counts as a user of a one-shot watch,
   * until an event fires that watch. `exists` and `getData` set `data`.
   */
  remove(path: string, mode: PersistentMode | 'data' | 'child'): void
}

/** The numbers of users at one path. */
class Watched {
  data = 0
  child = 0
  persistent = 0
  persistentRecursive = 0
  /** The unanswered requests that set a watch. */
  asked = 0
  /** True if `data` waits for the creation of the znode. */
  isMissing = false
  /** How often each mode was sent on this connection, and not refused. */
  sent: Record<PersistentMode, number> = { persistent: 0, persistentRecursive: 0 }
  /** True if a one-shot watch that nobody wants may be left at the server. */
  hasLeftover = false

  /** The strongest mode that the server has, or is about to have. */
  get mode(): PersistentMode | undefined {
    if (this.sent.persistentRecursive > 0) return 'persistentRecursive'
    return this.sent.persistent > 0 ? 'persistent' : undefined
  }
}

interface Addition {
  readonly path: string
  readonly mode: PersistentMode
  readonly done: ((err: number) => void) | undefined
}

export class ServerWatches implements Watches {
  readonly #paths = new Map<string, Watched>()
  /** The persistent watches that no server has confirmed yet. */
  readonly #additions = new Set<Addition>()
  readonly #requestBytesMax: number
  readonly #onEvent: (event: Notification) => void
  #connection: Connection | undefined
  /**
   * The path of the last event, if that was a `NodeChildrenChanged` that `fire` derived from a
   * child's event.
   */
  #derived: string | undefined
  #isEnded: boolean = false

  constructor(requestBytesMax: number, onEvent: (event: Notification) => void) {
    this.#requestBytesMax = requestBytesMax
    this.#onEvent = onEvent
  }

  add(path: string, mode: PersistentMode, done?: (err: number) => void): void {
    if (this.#isEnded) return done?.(WIRE_ERROR.CONNECTION_LOSS)
    const addition = { path, mode, done }
    this.#at(path)[mode] += 1
    this.#additions.add(addition)
    this.#sendAddition(addition)
  }

  remove(path: string, mode: PersistentMode | 'data' | 'child'): void {
    const watched = this.#paths.get(path)
    if (watched === undefined || watched[mode] === 0) return
    watched[mode] -= 1
    watched.hasLeftover = true
    this.#dropIfUnused(path, watched)
  }

  /** Sends a read that sets a one-shot watch. @returns Its size in bytes. */
  read(connection: Connection, request: WatchingReadRequest, receiver: Receiver): number {
    const { path, kind } = request
    const mode = this.#paths.get(path)?.mode
    const isData = kind === 'exists' || kind === 'getData'
    const isCovered = isData ? mode !== undefined : mode === 'persistent'
    const onReply: Receiver = (reply) => {
      const isMissing = kind === 'exists' && reply?.err === WIRE_ERROR.NO_NODE
      watched.asked -= 1
      if (reply?.err === 0 || isMissing) {
        watched[isData ? 'data' : 'child'] += 1
        if (isData) watched.isMissing = isMissing
      } else this.#dropIfUnused(path, watched)
      receiver(reply)
    }
    const bytes = connection.send(
      isCovered ? { kind, path, watch: false } : request,
      onReply,
      this.#requestBytesMax,
    )
    const watched = this.#at(path)
    watched.asked += 1
    return bytes
  }

  /** Passes the event on. @returns true if no one-shot watch explains it. */
  fire(event: Notification): boolean {
    const { type, path } = event
    const isRepeated = type === 'NodeChildrenChanged' && path === this.#derived
    this.#derived = undefined
    if (isRepeated) return false
    const isPersistent = this.#deliver(event)
    if ((type !== 'NodeCreated' && type !== 'NodeDeleted') || path === '/') return isPersistent
    // The recursive mode has no events about children, but it may have replaced a watch that wants
    // them.
    const parent = parentOf(path)
    const above = this.#paths.get(parent)
    if (above?.mode !== 'persistentRecursive' || above.child + above.persistent === 0)
      return isPersistent
    this.#derived = parent
    this.#deliver({ ...event, type: 'NodeChildrenChanged', path: parent })
    return true
  }

  /**
   * Begins to use a connection. `send` gets the requests that set the known watches again.
   *
   * @param since All events up to this zxid have arrived.
   */
  restore(connection: Connection, since: Long, send: (request: Sendable) => void): void {
    for (const request of setWatchesRequests(this.#lists(), since, this.#requestBytesMax))
      send(request)
    this.#connection = connection
  }

  /**
   * Call this after `restore`, and before any other `add`. Sends the watches that no server has
   * confirmed yet.
   */
  sendAdditions(): void {
    for (const addition of this.#additions) this.#sendAddition(addition)
  }

  onDisconnected(): void {
    this.#connection = undefined
    this.#derived = undefined
  }

  end(): void {
    this.#isEnded = true
    this.#connection = undefined
    this.#paths.clear()
    const additions = [...this.#additions]
    this.#additions.clear()
    for (const { done } of additions) done?.(WIRE_ERROR.CONNECTION_LOSS)
  }

  /** Lists the confirmed watches, and notes the mode that they give each path. */
  #lists(): WatchLists {
    const unconfirmed = new Map<string, number>()
    for (const { path, mode } of this.#additions)
      unconfirmed.set(mode + path, (unconfirmed.get(mode + path) ?? 0) + 1)
    const lists: WatchLists = { data: [], exist: [], child: [], persistent: [], recursive: [] }
    for (const [path, watched] of this.#paths) {
      watched.sent = { persistent: 0, persistentRecursive: 0 }
      watched.hasLeftover = false
      if (watched.data > 0) lists[watched.isMissing ? 'exist' : 'data'].push(path)
      if (watched.child > 0) lists.child.push(path)
      for (const mode of ['persistent', 'persistentRecursive'] as const) {
        if (watched[mode] <= (unconfirmed.get(mode + path) ?? 0)) continue
        lists[mode === 'persistent' ? mode : 'recursive'].push(path)
        watched.sent[mode] = 1
      }
    }
    return lists
  }

  #sendAddition(addition: Addition): void {
    if (this.#connection === undefined) return
    const { path, mode, done } = addition
    const watched = this.#at(path)
    const sentMode = watched.mode === 'persistentRecursive' ? watched.mode : mode
    watched.sent[sentMode] += 1
    watched.asked += 1
    const request = { kind: 'addWatch', path, mode: ADD_WATCH_MODE[sentMode] } as const
    this.#connection.send(request, (reply) => {
      watched.asked -= 1
      if (reply !== undefined && reply.err !== 0) {
        watched[mode] = Math.max(0, watched[mode] - 1)
        watched.sent[sentMode] -= 1
      }
      this.#dropIfUnused(path, watched)
      if (reply !== undefined && this.#additions.delete(addition)) done?.(reply.err)
    })
  }

  #deliver(event: Notification): boolean {
    const { type, path } = event
    const watched = this.#paths.get(path)
    const isPersistent = watched === undefined || watched.mode !== undefined
    if (watched !== undefined) {
      if (type !== 'NodeChildrenChanged') watched.data = 0
      if (type === 'NodeChildrenChanged' || type === 'NodeDeleted') watched.child = 0
      this.#dropIfUnused(path, watched)
    }
    this.#onEvent(event)
    return isPersistent
  }

  #at(path: string): Watched {
    const watched = this.#paths.get(path) ?? new Watched()
    this.#paths.set(path, watched)
    return watched
  }

  #dropIfUnused(path: string, watched: Watched): void {
    const { data, child, persistent, persistentRecursive, asked } = watched
    if (data + child + persistent + persistentRecursive + asked > 0) return
    this.#paths.delete(path)
    if (watched.mode === undefined && !watched.hasLeftover) return
    this.#connection?.send({ kind: 'removeWatches', path, type: WATCHER_TYPE.Any }, IGNORE)
  }
}

/**
 * Before Apache ZooKeeper 3.9, a later watch replaces an earlier one. So the strongest kinds are
 * sent last.
 */
const KINDS = ['data', 'exist', 'child', 'persistent', 'recursive'] as const
/** A server closes the connection if a request is too large. */
const PATHS_BYTES_MAX = 128 * 1024
const LENGTH_BYTES = 4
/** The header, the zxid and the lengths of the lists. */
const FIXED_BYTES = 36

export type WatchLists = Readonly<Record<(typeof KINDS)[number], string[]>>

/**
 * Returns the requests that set a session's watches on a new connection. The server then reports
 * the changes after `since`.
 */
export function setWatchesRequests(
  all: WatchLists,
  since: Long,
  requestBytesMax: number,
): (SetWatchesRequest | SetWatches2Request)[] {
  const bytesMax = Math.min(PATHS_BYTES_MAX, requestBytesMax - FIXED_BYTES)
  const parts: WatchLists[] = []
  let bytes = Infinity
  for (const kind of KINDS) {
    for (const path of all[kind]) {
      const size = LENGTH_BYTES + Buffer.byteLength(path)
      if (bytes + size > bytesMax) {
        parts.push({ data: [], exist: [], child: [], persistent: [], recursive: [] })
        bytes = 0
      }
      parts.at(-1)?.[kind].push(path)
      bytes += size
    }
  }
  return parts.map(({ data, exist, child, persistent, recursive }) => {
    const once = {
      relativeZxid: since,
      dataWatches: data,
      existWatches: exist,
      childWatches: child,
    }
    if (persistent.length + recursive.length === 0) return { kind: 'setWatches', ...once }
    const persistentLists = { persistentWatches: persistent, persistentRecursiveWatches: recursive }
    return { kind: 'setWatches2', ...once, ...persistentLists }
  })
}
