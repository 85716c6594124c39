/**
 * Tracks who leads a `LeaderElection`. The leader is the first candidate in the election's wait
 * queue of ephemeral sequential znodes.
 *
 * A replica has the whole tree in memory, and reads it (`ReplicaLeaderView`). A client must ask its
 * server (`ClientLeaderView`). It watches the leader's znode, or the parent znode while there is no
 * leader, so it gets no event when other candidates come or go.
 */
import { codeOf } from '../../core/base/kind.js'
import { onAbort, throwIfAborted } from '../../app/api/abort.js'
import { withoutContext } from '../../app/api/caller-context.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { joinPath } from '../../core/protocol/path.js'
import { SESSION_ENDED, ignoring } from '../../app/api/ignored-errors.js'
import { contendersAmong } from '../common/contenders.js'
import type { WatchEvent } from '../common/persistent-watch.js'
import { notReady } from '../common/reads.js'
import type { Znode } from '../common/reads.js'
import { abortable } from '../common/requests.js'
import { inSessions, onAliveChange } from '../common/session-lifecycle.js'
import type { AdmissionRule } from './wait-queue.js'
import { ReplicaWaitQueue } from './replica-wait-queue.js'
import { ReadWatches } from './read-watches.js'

/** The first candidate in the wait queue, which is the leader. */
export interface FirstCandidate {
  readonly data: Buffer
  readonly term: number
  readonly session: Coordinator['id']
  readonly path: string
}

/** The subscription of one iterator from `LeaderElection.observe`. */
interface Subscription {
  /** Throws like `LeaderView.first`. */
  readonly read: () => FirstCandidate | undefined
  readonly stop: () => void
}

export interface LeaderView {
  /**
   * @throws ZooKeeperError `CONNECTION_LOSS` while the leader is not known, or the error that has
   *   ended the session.
   */
  first(): FirstCandidate | undefined
  /**
   * Subscribes to the leader. Calls `onChange` when the latest result of the subscription's `read`
   * may be stale.
   */
  subscribe(onChange: () => void): Subscription
  /**
   * Resolves when `first` reflects the state after the sync. `first` then stays current until
   * `close`.
   */
  ready(synced: Promise<void>, signal: AbortSignal | undefined): Promise<void>
  /**
   * Resolves when `first` reflects the session's acknowledged writes. Returns `undefined` if there
   * is nothing to wait for.
   */
  refresh?(): Promise<void> | undefined
  /**
   * Called when a campaign of this object has won. `first` may return that candidate while
   * `isLeader` is true.
   */
  onWon?(first: FirstCandidate, isLeader: () => boolean): void
  close?(): void
}

export function leaderViewOf(session: Coordinator, path: string, rule: AdmissionRule): LeaderView {
  return new (session.hasWholeTree ? ReplicaLeaderView : ClientLeaderView)(session, path, rule)
}

class ReplicaLeaderView implements LeaderView {
  readonly #session: Coordinator
  readonly #path: string
  readonly #rule: AdmissionRule
  /**
   * Caches the name of the first candidate. `state` is the cache key, which changes whenever the
   * candidates do.
   */
  #known: { readonly state: string; readonly name: string | undefined } | undefined

  constructor(session: Coordinator, path: string, rule: AdmissionRule) {
    this.#session = session
    this.#path = path
    this.#rule = rule
  }

  first(): FirstCandidate | undefined {
    const { local, scope } = this.#session
    // The repair of a diverged replica can change the candidates without changing `pzxid`.
    const state = `${scope.state.generation} ${local.existsSync(this.#path)?.pzxid}`
    if (this.#known?.state !== state) this.#known = { state, name: this.#readFirstName() }
    if (this.#known.name === undefined) return undefined
    const path = joinPath(this.#path, this.#known.name)
    return firstAt(path, local.getDataSync(path))
  }

  /**
   * Reads all candidates, unless a campaign or an iterator of this session already keeps the wait
   * queue in memory.
   */
  #readFirstName(): string | undefined {
    const waitQueue = ReplicaWaitQueue.of(this.#session, this.#path, this.#rule)
    const release = waitQueue.users.add()
    try {
      return waitQueue.current().first
    } finally {
      release()
    }
  }

  subscribe(onChange: () => void): Subscription {
    const session = this.#session
    // While the wait queue has a user, it is updated incrementally, so a change of the leader does
    // not read all candidates again.
    const release = ReplicaWaitQueue.of(session, this.#path, this.#rule).users.add()
    const watched = new Set<string>()
    const watch = (event: WatchEvent): void => {
      if (watched.delete(event.path)) onChange()
    }
    const read = (): FirstCandidate | undefined => {
      // Drop the cached name. Otherwise `first` might skip the wait queue, which must be loaded
      // before it can be updated incrementally.
      this.#known = undefined
      const first = this.first()
      const path = first?.path ?? this.#path
      watched.add(path)
      const isEmpty = first === undefined && session.local.existsSync(path) !== null
      if (isEmpty) session.local.getChildrenSync(path, { watch })
      else session.local.existsSync(path, { watch })
      return first
    }
    const stop = (): void => {
      release()
      const paths = [...watched]
      watched.clear()
      for (const path of paths)
        session
          .removeWatches(path, watch)
          .catch(ignoring('remove a watch', 'NO_WATCHER', SESSION_ENDED))
    }
    return { read, stop }
  }

  ready(synced: Promise<void>): Promise<void> {
    return synced
  }
}

class ClientLeaderView implements LeaderView {
  readonly #session: Coordinator
  readonly #path: string
  readonly #rule: AdmissionRule
  /** The cached leader. It is kept current while `ready` or an iterator needs it. */
  #cache: LeaderCache | undefined
  /** Ends the use of the cache by `ready`. */
  #release: (() => void) | undefined
  /** The latest leadership that this object has won. It lets `first` answer without the cache. */
  #won: { readonly first: FirstCandidate; readonly isLeader: () => boolean } | undefined

  constructor(session: Coordinator, path: string, rule: AdmissionRule) {
    this.#session = session
    this.#path = path
    this.#rule = rule
  }

  first(): FirstCandidate | undefined {
    if (this.#cache?.isUnused === false) return this.#cache.first
    if (this.#won?.isLeader() === true) return copyOf(this.#won.first)
    throw this.#session.endReason ?? notReady(this.#path)
  }

  subscribe(onChange: () => void): Subscription {
    const cache = this.#openCache()
    return { read: () => cache.first, stop: cache.use(onChange) }
  }

  async ready(synced: Promise<void>, signal: AbortSignal | undefined): Promise<void> {
    const cache = this.#openCache()
    const earlier = this.#release
    this.#release = cache.use(() => undefined)
    earlier?.()
    await synced
    await abortable(cache.refresh(), signal)
    // Throws the error that has ended the cache, if there is one.
    if (this.#release !== undefined) this.first()
  }

  refresh(): Promise<void> | undefined {
    return this.#cache?.refresh()
  }

  onWon(first: FirstCandidate, isLeader: () => boolean): void {
    this.#won = { first, isLeader }
  }

  close(): void {
    this.#release?.()
    this.#release = undefined
  }

  #openCache(): LeaderCache {
    if (this.#cache?.isOver === false) return this.#cache
    return (this.#cache = withoutContext(
      () => new LeaderCache(this.#session, this.#path, this.#rule.labels),
    ))
  }
}

/**
 * A client's cache of the leader. While it has users, it reads the leader from the server after
 * each watch event.
 */
class LeaderCache {
  readonly #session: Coordinator
  readonly #path: string
  readonly #labels: readonly string[]
  readonly #users = new Set<() => void>()
  readonly #stopping = new AbortController()
  #state: { readonly first: FirstCandidate | undefined } | { readonly error: unknown } | undefined
  /** Resolve the pending calls of `refresh`. */
  readonly #waiting: (() => void)[] = []
  /** Makes the loop read again. */
  #wake: () => void = () => undefined
  #isOver = false

  constructor(session: Coordinator, path: string, labels: readonly string[]) {
    this.#session = session
    this.#path = path
    this.#labels = labels
    const { signal } = this.#stopping
    inSessions(session, { signal }, (current) => this.#watchLoop(current)).catch(
      (error: unknown) => {
        this.#isOver = true
        this.#publish({ error }, this.#waiting.length)
      },
    )
  }

  /** True after the last user has left. */
  get isUnused(): boolean {
    return this.#stopping.signal.aborted
  }

  /** True if the cache is unused, or an error has ended it. */
  get isOver(): boolean {
    return this.#isOver || this.isUnused
  }

  /**
   * @throws ZooKeeperError `CONNECTION_LOSS` before the first read, or the error that has ended the
   *   cache.
   */
  get first(): FirstCandidate | undefined {
    const end = this.#session.endReason
    if (end !== undefined) throw end
    if (this.#state === undefined) throw notReady(this.#path)
    if ('error' in this.#state) throw this.#state.error
    return this.#state.first && copyOf(this.#state.first)
  }

  /** @returns The function that removes the user. The cache ends with its last user. */
  use(onChange: () => void): () => void {
    const user = (): void => onChange()
    this.#users.add(user)
    return () => {
      if (this.#users.delete(user) && this.#users.size === 0) this.#stopping.abort()
    }
  }

  /** Resolves when the cache reflects a read that started after this call, or has ended. */
  refresh(): Promise<void> {
    if (this.#isOver) return Promise.resolve()
    this.#wake()
    return new Promise((resolve) => this.#waiting.push(resolve))
  }

  async #watchLoop(session: Coordinator): Promise<never> {
    const { signal } = this.#stopping
    const watches = new ReadWatches(session, () => this.#wake())
    const onState = (): unknown => session.endReason && this.#wake()
    const stops = [onAliveChange(session, onState), onAbort(signal, () => this.#wake())]
    try {
      for (;;) {
        throwIfAborted(signal)
        const changed = new Promise<void>((resolve) => (this.#wake = resolve))
        const served = this.#waiting.length
        this.#publish({ first: await this.#read(session, watches) }, served)
        await changed
      }
    } finally {
      watches.clear()
      for (const stop of stops) stop()
    }
  }

  async #read(session: Coordinator, watches: ReadWatches): Promise<FirstCandidate | undefined> {
    const parentPath = this.#path
    const firstOf = ({ children }: { readonly children: string[] }): string | undefined =>
      contendersAmong(parentPath, children, this.#labels)[0]?.path
    for (;;) {
      watches.clear()
      try {
        const listed = await session.patient.getChildren(parentPath).catch(noChildren)
        const path = firstOf(listed)
        if (path !== undefined) {
          const znode = await watches.set(path, (zk, watch) => zk.getData(path, watch))
          // If the parent znode was deleted and created again since the listing, another candidate
          // can have the same name.
          if (znode.stat.czxid > (listed.stat?.pzxid ?? 0)) continue
          return firstAt(path, znode)
        }
        if ((await watches.set(parentPath, (zk, watch) => zk.exists(parentPath, watch))) === null)
          return undefined
        const listing = await watches.set(parentPath, (zk, watch) =>
          zk.getChildren(parentPath, watch),
        )
        if (firstOf(listing) === undefined) return undefined
      } catch (error) {
        if (codeOf(error) !== 'NO_NODE') throw session.endReason ?? error
      }
    }
  }

  /** @param served The number of calls of `refresh` that came before the read. */
  #publish(
    state: { first: FirstCandidate | undefined } | { error: unknown },
    served: number,
  ): void {
    this.#state = state
    for (const user of this.#users) user()
    for (const resolve of this.#waiting.splice(0, served)) resolve()
  }
}

function firstAt(path: string, { data, stat }: Znode): FirstCandidate {
  return { data, term: stat.czxid, session: stat.ephemeralOwner, path }
}

/** Copies the data, because a caller may modify the buffer. */
function copyOf(first: FirstCandidate): FirstCandidate {
  return { ...first, data: Buffer.from(first.data) }
}

function noChildren(error: unknown): { children: string[]; stat?: undefined } {
  if (codeOf(error) === 'NO_NODE') return { children: [] }
  throw error
}
