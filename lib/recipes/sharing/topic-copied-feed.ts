/**
 * Reads the writes to a topic from a client's copy, whenever that shows one moment.
 *
 * A kept write that has come and gone is not in the copy, so only the server can tell of it. The feed asks the server
 * after each change of its session's state, and when a stat suggests such a write. It reports nothing meanwhile.
 */
import { codeOf } from '../../core/base/kind.js'
import { nameOf, parentOf } from '../../core/protocol/path.js'
import { Deferred } from '../../app/api/deferred.js'
import { microtask } from '../../app/api/microtask.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Mirror } from '../../app/session/mirror.js'
import type { TimerHandle } from '../../app/session/port.js'
import { isSameData, isSameZnode } from '../../core/protocol/stat.js'
import { observe } from '../common/persistent-watch.js'
import type { Stat, WatchEvent } from '../common/persistent-watch.js'
import { nextNumberOf } from './inherited-acl.js'
import { TopicSubscribers } from './topic-subscribers.js'
import { TopicEntry } from './topic-entry.js'
import { keptNumber, keptPath, subscribersPath } from './topic-messages.js'
import { reportWrites } from './topic-writes.js'
import type { FeedCallbacks, Position, Reader } from './topic-writes.js'

const SWEEP_MS = 1000
/** A subscription begins when publishers have seen its entry, or after this many round trips. */
const START_ROUNDS_MAX = 20
const CAUSE = 'they were gone before this client could read them'

export class CopiedFeed {
  /** Resolves when the feed has begun or ended. */
  readonly started: Promise<void>
  readonly #start = new Deferred<void>()
  readonly #reader: Reader
  readonly #session: Coordinator
  readonly #mirror: Mirror
  readonly #entry: TopicEntry
  readonly #stopWatching: () => void
  /** The last moment that was reported. `undefined` before the start. */
  #last: Position | undefined
  /** The stat in the server's latest answer. The one in the copy can lag. */
  #asked: Stat | undefined
  /** The number of children by that answer, or by a later reading. */
  #counted: Position | undefined
  /** The kept writes that the copy has got since the last reading, and still has. */
  readonly #newNumbers = new Set<number>()
  /** The czxid of the subscribers' folder at the last reading. */
  #folderZxid: number | undefined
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
    this.#entry = new TopicEntry(session, path)
    const listener = {
      onEvent: (event: WatchEvent): void => this.#onEvent(event),
      onState: (): void => this.#readSoon(),
      onEnd: callbacks.onEnd,
    }
    this.#mirror = session.mirror(path, 'atomicSubtree')
    this.#stopWatching = observe(session, path, 'atomicSubtree', listener)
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
      .then(() => this.#entry.remove())
      .catch(() => undefined)
      .then(() => this.#mirror.release())
  }

  #onEvent({ type, path }: WatchEvent): void {
    const number = parentOf(path) === this.#reader.path ? keptNumber(nameOf(path)) : undefined
    if (number !== undefined && type === 'NodeCreated') this.#newNumbers.add(number)
    if (number !== undefined && type === 'NodeDeleted') this.#newNumbers.delete(number)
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
    const [before, asked, counted] = [this.#last, this.#asked, this.#counted]
    if (before === undefined || asked === undefined || counted === undefined) return
    const stat = this.#session.local.existsSync(this.#reader.path)
    // The entry keeps the znode. So somebody has deleted it, or this session has expired.
    if (stat === null || !isSameZnode(stat, asked)) return this.#check()
    const now = this.#positionOf(stat, counted)
    const hasUnseen = nextNumberOf(stat) > now.created
    // A write that has overwritten the znode may have come after the unseen ones.
    if (hasUnseen && !isSameData(stat, before.stat) && !isSameData(stat, asked))
      return this.#check()
    this.#newNumbers.clear()
    this.#last = now
    this.#counted = now
    const folder = this.#session.local.existsSync(subscribersPath(this.#reader.path))
    const folderZxid = folder?.czxid ?? this.#folderZxid
    // While the folder was gone, a restore may have given the numbers of known writes to others.
    const isNewFolder = folderZxid !== (this.#folderZxid ?? folderZxid)
    this.#folderZxid = folderZxid
    reportWrites(this.#reader, before, now, CAUSE, isNewFolder || !isSameZnode(stat, before.stat))
    if (hasUnseen || !this.#entry.exists) this.#check()
  }

  /** Counts the children by the server's answer and by the kept writes that have come since. */
  #positionOf(stat: Stat, counted: Position): Position {
    let { created, countedZxid } = counted
    for (const number of this.#newNumbers) {
      if (number < created) continue
      created = number + 1
      countedZxid = this.#session.local.existsSync(keptPath(this.#reader.path, number))!.czxid
    }
    return { stat, created, countedZxid }
  }

  /** Creates the entry if it is missing, and asks for writes that have come and gone unseen. */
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
    while (this.#isCheckDue && !this.#isStopped) {
      this.#isCheckDue = false
      await this.#session.sync()
      while (!this.#isStopped && !this.#entry.exists) await this.#entry.create()
      const stat = await (this.#last === undefined ? this.#askUntilKept() : this.#ask())
      if (stat === null) this.#isCheckDue = true
      else this.#onAnswer(stat)
    }
  }

  #ask(): Promise<Stat | null> {
    return this.#session.exists(this.#reader.path)
  }

  /** Waits until the publishers no longer overwrite the znode. */
  async #askUntilKept(): Promise<Stat | null> {
    let stat = await this.#ask()
    for (let round = 0; round < START_ROUNDS_MAX && !this.#isStopped; round++) {
      const version = stat?.version
      ;[, stat] = await Promise.all([this.#session.scope.syncByTxn(), this.#ask()])
      if (stat?.version === version) break
    }
    return stat
  }

  #onAnswer(stat: Stat): void {
    this.#asked = stat
    this.#counted = { stat, created: nextNumberOf(stat), countedZxid: stat.pzxid }
    this.#last ??= this.#counted
    this.#start.resolve()
  }

  readonly #onTimer = (): void => {
    const session = this.#session
    const sweeping = session.alive && this.#mirror.isLoaded ? this.#entry.sweep() : undefined
    void Promise.resolve(sweeping).then(
      () => this.#sweepLater(),
      (error: unknown) => {
        // Otherwise the kept writes would grow without end.
        if (codeOf(error) === 'NO_AUTH') this.#reader.callbacks.onEnd(error as Error)
        else this.#sweepLater()
      },
    )
  }

  #sweepLater(): void {
    if (!this.#isStopped) this.#timer = this.#session.clock.setTimer(SWEEP_MS, this.#onTimer)
  }
}
