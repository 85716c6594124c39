/**
 * The watches that the application has set on a client. This table tells the link which watches the
 * server must have, and turns the server's events into those of the watchers.
 *
 * Apache ZooKeeper does not repeat what a persistent watch has missed between two connections, and
 * no server does so between two sessions. So the client reads the watched znodes, and reports their
 * changes with `missed: true`. It does not search a subtree: a recursive watch always gets one such
 * `NodeChildrenChanged` for its root.
 */
import { WATCH_BYTES_MAX } from '../../core/base/limits.js'
import type { Stat } from '../../core/protocol/stat.js'
import type { WatchEventType, WatchKind } from '../../core/protocol/watch-event.js'
import { WatchTable } from '../../core/tree/watches.js'
import type { Firing } from '../../core/tree/watches.js'
import { warn } from '../../app/api/warning.js'
import { notifyWatchers } from '../../app/session/watches/session-watches.js'
import type { Watcher, WatchMode } from '../../app/session/watches/session-watches.js'
import { WIRE_ERROR } from '../../shell/jute/opcodes.js'
import type { Notification } from '../../shell/jute/replies.js'
import type { Link } from '../link/link.js'
import type { InFlightRequests } from './in-flight.js'
import { sendWithRetry, serverError, statIn } from './wire.js'

const KINDS: readonly WatchKind[] = ['data', 'child', 'persistent', 'persistentRecursive']

/** The parts of the current session that the watches use. */
interface PresentSession {
  readonly link: Link
  readonly inFlight: InFlightRequests
}

/** A period without a connection, whose changes have not been reported to the watchers yet. */
interface Gap {
  /** All events up to this zxid were delivered. */
  readonly since: number
  /** True if the server has never had the watches. */
  isNewSession: boolean
}

/** A persistent watch of one watcher that the server has not confirmed. */
interface Unconfirmed {
  isRefused: boolean
}

export class ClientWatches extends WatchTable<Watcher> {
  #session: PresentSession | undefined
  #gap: Gap | undefined
  /** The watched paths that had no znode when the client last looked. */
  readonly #absent = new Set<string>()
  /** Those of the current session, by their mode and path. */
  #unconfirmed = new WeakMap<Watcher, Map<string, Unconfirmed>>()

  constructor() {
    super(() => WATCH_BYTES_MAX)
  }

  /** Moves the watches that resume to a new session. */
  attach(session: PresentSession): void {
    this.#session = session
    this.#unconfirmed = new WeakMap()
    if (this.#gap !== undefined) this.#gap.isNewSession = true
    for (const path of this.paths()) {
      for (const mode of ['persistent', 'persistentRecursive'] as const)
        for (const watcher of this.watchersOf(path, mode)) this.#addPersistent(path, mode, watcher)
    }
  }

  override add(path: string, kind: WatchKind, watcher: Watcher): void {
    if (this.has(path, kind, watcher)) return
    super.add(path, kind, watcher)
    if (kind === 'data' || kind === 'child') return
    this.#addPersistent(path, kind, watcher)
    const { link, inFlight } = this.#session!
    if (kind === 'persistentRecursive' || !link.isConnected) return
    sendWithRetry(link, { kind: 'exists', path, watch: false }, (reply) => {
      if (reply === undefined) return
      inFlight.inOrder(() => this.noteAbsent(path, reply.err === WIRE_ERROR.NO_NODE))
    })
  }

  override remove(path: string, kind: WatchKind | 'any', watcher: Watcher): boolean {
    const kinds = KINDS.filter(
      (one) => (kind === 'any' || kind === one) && this.has(path, one, watcher),
    )
    super.remove(path, kind, watcher)
    for (const one of kinds) {
      // The link stops counting a refused watch by itself. An accepted one is removed then.
      if (this.#unconfirmed.get(watcher)?.delete(one + path) === true) continue
      // While an event is on its way to this table, the link's one-shot watch may already be that
      // of a later read.
      const isPersistent = one !== 'data' && one !== 'child'
      if (isPersistent || this.#session?.inFlight.isCaughtUp === true)
        this.#session?.link.watches.remove(path, one)
    }
    this.noteAbsent(path, this.#absent.has(path))
    return kinds.length > 0
  }

  /** Resolves with 0 when the server has the watcher's watch, or with the server's error. */
  confirmed(path: string, mode: WatchMode, watcher: Watcher): Promise<number> {
    const { watches } = this.#session!.link
    return new Promise((resolve) => {
      watches.add(path, mode, (err) => {
        resolve(err)
        if (err !== 0) return
        if (this.#unconfirmed.get(watcher)?.get(mode + path)?.isRefused === true)
          this.#addPersistent(path, mode, watcher)
        watches.remove(path, mode)
      })
    })
  }

  noteAbsent(path: string, isAbsent: boolean): void {
    const isWatched = (kind: WatchKind): boolean => this.watchersOf(path, kind).length > 0
    if (isAbsent && (isWatched('data') || isWatched('persistent'))) this.#absent.add(path)
    else this.#absent.delete(path)
  }

  onEvent({ type, path, zxid: told }: Notification): void {
    const { link, inFlight } = this.#session!
    const zxid = Number(told < 0 ? link.lastZxid : told)
    // After a reconnection, a gateway reports a deletion for each missing znode that may have
    // existed.
    const isGuess = type === 'NodeDeleted' && !link.isConnected
    inFlight.inOrder(() => {
      if (isGuess && this.#absent.has(path) && this.watchersOf(path, 'data').length === 0) return
      const firings: Firing<Watcher>[] = []
      if (type === 'NodeDeleted') this.fireDeleted(path, zxid, undefined, firings)
      else if (type === 'NodeChildrenChanged') this.fireChildren(path, zxid, undefined, firings)
      else if (type === 'NodeCreated' || type === 'NodeDataChanged')
        this.fireData(type, path, zxid, undefined, firings)
      if (firings.length === 0) return
      this.noteAbsent(path, type === 'NodeDeleted')
      notifyWatchers(firings)
    })
  }

  onDisconnected(): void {
    this.#gap ??= { since: Number(this.#session!.link.lastZxid), isNewSession: false }
  }

  /**
   * Reports the missed changes. Call this before the session's requests are sent. The events then
   * come before their answers.
   */
  onConnected(): void {
    const { link, inFlight } = this.#session!
    const gap = this.#gap
    if (gap === undefined) return
    // After a restore the zxids may begin again.
    const since = gap.since > link.lastZxid ? 0 : gap.since
    const kinds: WatchKind[] = gap.isNewSession ? ['data', 'child', 'persistent'] : ['persistent']
    let awaited = 1
    const onRead = (): void => {
      awaited -= 1
      if (awaited === 0) this.#gap = undefined
    }
    for (const path of gap.isNewSession || !link.server.isGateway ? this.paths() : []) {
      for (const kind of kinds.filter((one) => this.watchersOf(path, one).length > 0)) {
        awaited += 1
        const watch = kind !== 'persistent'
        const read = { kind: kind === 'child' ? 'getChildren2' : 'exists', path, watch } as const
        sendWithRetry(link, read, (reply) => {
          if (reply === undefined) return
          onRead()
          if (reply.err !== 0 && reply.err !== WIRE_ERROR.NO_NODE) return
          inFlight.inOrder(() => this.#compare(path, kind, statIn(reply), since))
        })
      }
    }
    onRead()
    const roots = [...this.recursivePaths()]
    inFlight.inOrder(() => {
      for (const path of roots) this.#report(path, 'persistentRecursive', 'NodeChildrenChanged')
    })
  }

  #addPersistent(path: string, mode: WatchMode, watcher: Watcher): void {
    const link = this.#session?.link
    const [key, own]: [string, Unconfirmed] = [mode + path, { isRefused: false }]
    const all = this.#unconfirmed.get(watcher) ?? new Map<string, Unconfirmed>()
    this.#unconfirmed.set(watcher, all.set(key, own))
    link?.watches.add(path, mode, (err) => {
      const isRemoved = all.get(key) !== own
      if (err === 0 && isRemoved) link.watches.remove(path, mode)
      else if (err === 0) all.delete(key)
      if (err === 0 || err === WIRE_ERROR.CONNECTION_LOSS) return
      own.isRefused = true
      if (err !== WIRE_ERROR.THROTTLED_OP || link.server.isGateway)
        return warn(`${serverError(`the watch on ${path}`, err).message}, so it gets no events`)
      if (isRemoved) return
      // Later requests have overtaken the watch. A forced reconnection reports the changes that the
      // watch has missed.
      this.#addPersistent(path, mode, watcher)
      link.move()
    })
  }

  #compare(path: string, kind: WatchKind, stat: Stat | undefined, since: number): void {
    const wasAbsent = kind !== 'child' && this.#absent.has(path)
    const types: WatchEventType[] = []
    const isNew = stat !== undefined && (wasAbsent || stat.czxid > since)
    if (!wasAbsent && (stat === undefined || isNew)) types.push('NodeDeleted')
    if (isNew) types.push('NodeCreated')
    else if (stat !== undefined && kind !== 'child' && stat.mzxid > since)
      types.push('NodeDataChanged')
    if (stat !== undefined && kind !== 'data' && stat.pzxid > Math.max(since, stat.czxid))
      types.push('NodeChildrenChanged')
    for (const type of types) this.#report(path, kind, type)
    if (kind === 'persistent') this.noteAbsent(path, stat === undefined)
  }

  #report(path: string, kind: WatchKind, type: WatchEventType): void {
    const zxid = Number(this.#session!.link.lastZxid)
    const event = Object.freeze({ type, path, zxid, missed: true } as const)
    const watchers = this.watchersOf(path, kind)
    if (kind === 'data' || kind === 'child')
      for (const watcher of watchers) this.remove(path, kind, watcher)
    notifyWatchers(watchers.map((watcher) => [watcher, event]))
  }
}
