/**
 * Delivers the writes of a topic to a subscriber on a client. While a client is registered
 * (topic-registration.ts), publishers store each write as a child znode, a *kept write*. This feed
 * reads those from the client's cache of the topic's znodes, whenever that cache is consistent.
 *
 * The cache has no trace of a kept write that was created and deleted before the client saw it, so
 * only the server can reveal such a gap. The feed asks the server after each change of the
 * session's state, and when a stat suggests a gap. It delivers nothing meanwhile.
 */
import { codeOf } from '../../core/base/kind.js'
import { joinPath, nameOf, parentOf } from '../../core/protocol/path.js'
import {
  SEQUENCE_MODULUS,
  ZOOKEEPER_SEQUENCE_HIGH,
  nextNumberOf,
  unwrapNumber,
} from '../../core/protocol/sequence.js'
import { Deferred } from '../../app/api/deferred.js'
import { microtask } from '../../app/api/microtask.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Mirror } from '../../app/session/state/mirror.js'
import type { TimerHandle } from '../../app/session/lifecycle/port.js'
import { isSameData, isSameZnode } from '../../core/protocol/stat.js'
import { persistentWatch } from '../common/persistent-watch.js'
import type { Stat, WatchEvent } from '../common/persistent-watch.js'
import { TopicSubscribers } from './topic-subscribers.js'
import { TopicRegistration } from './topic-registration.js'
import { isKept, isUnnumbered, keptNumber, subscribersPath } from './topic-messages.js'
import { reportListedWrites, reportWrites } from './topic-writes.js'
import type { FeedCallbacks, Position, Reader, Write } from './topic-writes.js'
import { INTERRUPTED, ignore, ignoring } from '../../app/api/ignored-errors.js'
import { Log } from '../../app/api/log.js'

const log = new Log('topic')

const SWEEP_MS = 1000
/**
 * A subscription starts when publishers have seen its registration, or after this many round trips.
 */
const START_ROUNDS_MAX = 20
const CAUSE = 'they were gone before this client could read them'

export class ClientFeed {
  /** Resolves when the feed has started or stopped. */
  readonly started: Promise<void>
  readonly #start = new Deferred<void>()
  readonly #reader: Reader
  readonly #session: Coordinator
  readonly #mirror: Mirror
  readonly #registration: TopicRegistration
  readonly #stopWatching: () => void
  /** The position up to which writes were reported. `undefined` before the start. */
  #last: Position | undefined
  /** The stat in the server's latest response. The cached stat can lag behind it. */
  #serverStat: Stat | undefined
  /** The count of created children according to that response, or to a later read of the cache. */
  #counted: Position | undefined
  /**
   * The names of the kept writes that were added to the cache since the last read, and are still
   * there.
   */
  readonly #newNames = new Set<string>()
  /**
   * The stat of the znode, once it is known to be near the end of Apache ZooKeeper's sequence
   * numbers.
   */
  #exhausted: Stat | undefined
  /** The czxid of the znode `subscribers` at the last read. */
  #parentZxid: number | undefined
  #isReadingDue = false
  #isCheckDue = false
  #checking: Promise<void> | undefined
  #isStopped = false
  #timer: TimerHandle

  /** @param path The znode of the messages. */
  constructor(session: Coordinator, path: string, callbacks: FeedCallbacks) {
    this.started = this.#start.promise
    this.#reader = { session, path, callbacks }
    this.#session = session.patient
    this.#registration = new TopicRegistration(session, path)
    const listener = {
      onEvent: (event: WatchEvent): void => this.#onEvent(event),
      onState: (): void => this.#readSoon(),
      onEnd: callbacks.onEnd,
    }
    this.#mirror = session.mirror(path, 'atomicSubtree')
    this.#stopWatching = persistentWatch(session, path, 'atomicSubtree', listener)
    TopicSubscribers.of(session, path).waitFor(this.started)
    session.on('state', this.#check)
    this.#check()
    this.#timer = session.clock.setTimer(SWEEP_MS, this.#onTimer)
  }

  readonly stop = (): void => {
    if (this.#isStopped) return
    this.#isStopped = true
    this.#reader.session.off('state', this.#check)
    this.#session.clock.clearTimer(this.#timer)
    this.#start.resolve()
    this.#stopWatching()
    void Promise.resolve(this.#checking)
      .then(() => this.#registration.remove())
      .catch(ignoring('unregister a subscriber', INTERRUPTED))
      .then(() => this.#mirror.release())
  }

  #onEvent({ type, path }: WatchEvent): void {
    const name = nameOf(path)
    const isWrite = parentOf(path) === this.#reader.path && isKept(name)
    if (isWrite && type === 'NodeCreated') this.#newNames.add(name)
    if (isWrite && type === 'NodeDeleted') this.#newNames.delete(name)
    this.#readSoon()
  }

  #readSoon(): void {
    if (this.#isReadingDue) return
    this.#isReadingDue = true
    microtask(() => {
      this.#isReadingDue = false
      try {
        const isPaused = this.#checking !== undefined || this.#isStopped
        if (!isPaused && this.#mirror.isExact) this.#read()
      } catch (error) {
        this.#reader.callbacks.onEnd(error as Error)
      }
    })
  }

  #read(): void {
    this.#learnHighBits()
    const [before, serverStat, counted] = [this.#last, this.#serverStat, this.#counted]
    if (before === undefined || serverStat === undefined || counted === undefined) return
    const stat = this.#session.local.existsSync(this.#reader.path)
    // The registration keeps the znode alive. So if the znode is gone, somebody has deleted it, or
    // this session has expired.
    if (stat === null || !isSameZnode(stat, serverStat)) return this.#check()
    const now = this.#positionOf(stat, counted)
    const isListed = this.#isExhausted(now)
    const hasUnseen = !isListed && this.#nextNumberOf(stat, now) > now.created
    // A write that has overwritten the znode may have come after the unseen ones.
    if (hasUnseen && !isSameData(stat, before.stat) && !isSameData(stat, serverStat))
      return this.#check()
    const kept = isListed ? this.#newWrites(before) : []
    this.#newNames.clear()
    this.#last = isListed ? afterWrites(before, now, kept) : now
    this.#counted = this.#last
    const subscribers = this.#session.local.existsSync(subscribersPath(this.#reader.path))
    const parentZxid = subscribers?.czxid ?? this.#parentZxid
    // While `subscribers` was missing, a restore may have reassigned the sequence numbers of known
    // writes.
    const isNewParent = parentZxid !== (this.#parentZxid ?? parentZxid)
    this.#parentZxid = parentZxid
    const isSame = isSameZnode(stat, before.stat)
    if (!isListed) reportWrites(this.#reader, before, now, CAUSE, isNewParent || !isSame)
    else if (isSame) reportListedWrites(this.#reader, before, now, kept, CAUSE, isNewParent)
    else this.#reader.callbacks.onGap(CAUSE)
    if (hasUnseen || !this.#registration.exists) this.#check()
  }

  /** True if the numbers of the kept writes no longer tell their order. */
  #isExhausted({ stat, created }: Position): boolean {
    if (!this.#session.origin.isZooKeeper()) return false
    if (this.#exhausted !== undefined && isSameZnode(this.#exhausted, stat)) return true
    const isNearEnd = created >= ZOOKEEPER_SEQUENCE_HIGH || [...this.#newNames].some(isUnnumbered)
    this.#exhausted = isNearEnd ? stat : undefined
    return isNearEnd
  }

  #newWrites(before: Position): Write[] {
    const sinceZxid = Math.max(before.countedZxid, before.stat.mzxid)
    return [...this.#newNames]
      .map((name) => this.#writeOf(name))
      .filter(({ zxid }) => zxid > sinceZxid)
  }

  #writeOf(name: string): Write {
    const path = joinPath(this.#reader.path, name)
    return { path, zxid: this.#session.local.existsSync(path)!.czxid }
  }

  /**
   * A gateway's stat has only the low bits of the next sequence number. The high bits come from an
   * earlier count of the same znode.
   */
  #nextNumberOf(stat: Stat, known: Position | undefined): number {
    const isComparable = known !== undefined && isSameZnode(known.stat, stat)
    if (!isComparable || this.#session.origin.isZooKeeper()) return nextNumberOf(stat)
    return unwrapNumber(nextNumberOf(stat), known.created)
  }

  /** The first count comes from a stat. Only the name of a kept write tells its high bits. */
  #learnHighBits(): void {
    const [last, counted] = [this.#last, this.#counted]
    const [name = ''] = this.#newNames
    const number = keptNumber(name)
    if (last === undefined || counted === undefined || number === undefined) return
    const shift = unwrapNumber(counted.created, number) - counted.created
    if (shift <= 0 || this.#session.origin.isZooKeeper()) return
    this.#counted = { ...counted, created: counted.created + shift }
    if (isSameZnode(last.stat, counted.stat))
      this.#last = { ...last, created: last.created + shift }
  }

  /**
   * Counts the created children from the server's response and from the kept writes that have
   * arrived since.
   */
  #positionOf(stat: Stat, counted: Position): Position {
    let { created, countedZxid } = counted
    for (const name of this.#newNames) {
      const number = keptNumber(name)
      if (number === undefined || number < created) continue
      created = number + 1
      countedZxid = this.#writeOf(name).zxid
    }
    return { stat, created, countedZxid }
  }

  /**
   * Registers again if the registration is missing, and asks the server whether kept writes were
   * missed.
   */
  readonly #check = (): void => {
    this.#isCheckDue = true
    this.#checking ??= this.#checkAll()
      .catch((error: unknown) => this.#reader.callbacks.onEnd(error as Error))
      .then(() => {
        this.#checking = undefined
        // The session's state may have changed after the last answer.
        return this.#isCheckDue && this.#last !== undefined && !this.#isStopped
          ? this.#check()
          : this.#readSoon()
      })
  }

  async #checkAll(): Promise<void> {
    log.debug(
      '%s: a subscriber waits for the server to confirm its registration and position',
      parentOf(this.#reader.path),
    )
    while (this.#isCheckDue && !this.#isStopped) {
      this.#isCheckDue = false
      await this.#session.sync()
      while (!this.#isStopped && !this.#registration.exists) await this.#registration.create()
      const stat = await (this.#last === undefined ? this.#fetchUntilKept() : this.#fetchStat())
      if (stat === null) this.#isCheckDue = true
      else this.#onServerStat(stat)
    }
  }

  #fetchStat(): Promise<Stat | null> {
    return this.#session.exists(this.#reader.path)
  }

  /** Waits until the publishers no longer overwrite the znode. */
  async #fetchUntilKept(): Promise<Stat | null> {
    let stat = await this.#fetchStat()
    for (let round = 0; round < START_ROUNDS_MAX && !this.#isStopped; round++) {
      const version = stat?.version
      ;[, stat] = await Promise.all([this.#session.scope.syncByTxn(), this.#fetchStat()])
      if (stat?.version === version) break
    }
    return stat
  }

  #onServerStat(stat: Stat): void {
    log.debug(
      '%s: a subscriber is registered with the server, and gets messages',
      parentOf(this.#reader.path),
    )
    this.#serverStat = stat
    const created = this.#nextNumberOf(stat, this.#counted)
    this.#counted = { stat, created, countedZxid: stat.pzxid }
    this.#last ??= this.#counted
    this.#start.resolve()
  }

  readonly #onTimer = (): void => {
    const session = this.#session
    const sweeping = session.alive && this.#mirror.isLoaded ? this.#registration.sweep() : undefined
    void Promise.resolve(sweeping).then(
      () => this.#sweepLater(),
      (error: unknown) => {
        // Otherwise the kept writes would grow without end.
        if (codeOf(error) === 'NO_AUTH') return this.#reader.callbacks.onEnd(error as Error)
        ignore(error, 'delete old messages', INTERRUPTED)
        this.#sweepLater()
      },
    )
  }

  #sweepLater(): void {
    if (!this.#isStopped) this.#timer = this.#session.clock.setTimer(SWEEP_MS, this.#onTimer)
  }
}

/**
 * Advances a position past kept writes that may be unnumbered. After its last sequence number,
 * Apache ZooKeeper updates neither the count of children nor `pzxid`.
 */
function afterWrites(before: Position, now: Position, kept: readonly Write[]): Position {
  if (!isSameZnode(before.stat, now.stat)) return now
  const created = Math.min(Math.max(now.created, before.created + kept.length), SEQUENCE_MODULUS)
  const countedZxid = kept.reduce((most, { zxid }) => Math.max(most, zxid), before.countedZxid)
  return { stat: now.stat, created, countedZxid }
}
