/**
 * Tracks a client's position in a topic, from the server's stats and the kept writes in its cache.
 * It does no I/O: topic-client-feed.ts asks the server, and delivers the writes.
 *
 * Sequence numbers overflow in two ways. A gateway's stat has only their low bits, and those of
 * Apache ZooKeeper run out.
 */
import { joinPath } from '../../core/protocol/path.js'
import {
  SEQUENCE_MODULUS,
  ZOOKEEPER_SEQUENCE_HIGH,
  nextNumberOf,
  unwrapNumber,
} from '../../core/protocol/sequence.js'
import { isSameData, isSameZnode } from '../../core/protocol/stat.js'
import type { Stat } from '../common/persistent-watch.js'
import { isUnnumbered, keptNumber, subscribersPath } from './topic-messages.js'
import type { Position, Write } from './topic-writes.js'

/** What the client knows without a request. */
export interface TopicCache {
  readonly statOf: (path: string) => Stat | null
  readonly isZooKeeper: () => boolean
}

/** The change between two reads of the cache. */
export interface Step {
  readonly before: Position
  readonly now: Position
  /** The new kept writes, if their numbers no longer tell their order. */
  readonly listed: readonly Write[] | undefined
  /**
   * True if `subscribers` was created again. While it was missing, a restore may have reassigned
   * the sequence numbers of known writes.
   */
  readonly isNewParent: boolean
  /** True if the stat counts children that the cache has not seen. */
  readonly hasUnseen: boolean
}

export class PositionTracker {
  readonly #path: string
  readonly #cache: TopicCache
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

  /** @param path The znode of the messages. */
  constructor(path: string, cache: TopicCache) {
    this.#path = path
    this.#cache = cache
  }

  /** The server's first stat is the starting position. */
  get hasStarted(): boolean {
    return this.#last !== undefined
  }

  onServerStat(stat: Stat): void {
    this.#serverStat = stat
    const created = this.#nextNumberOf(stat, this.#counted)
    this.#counted = { stat, created, countedZxid: stat.pzxid }
    this.#last ??= this.#counted
  }

  /** A kept write was added to the cache. */
  onCreated(name: string): void {
    this.#newNames.add(name)
  }

  onDeleted(name: string): void {
    this.#newNames.delete(name)
  }

  /** Moves to the state of the cache. Returns `undefined` if it needs the server's stat first. */
  advance(): Step | undefined {
    this.#learnHighBits()
    const [before, serverStat, counted] = [this.#last, this.#serverStat, this.#counted]
    if (before === undefined || serverStat === undefined || counted === undefined) return undefined
    const stat = this.#cache.statOf(this.#path)
    // The registration keeps the znode alive. So if the znode is gone, somebody has deleted it, or
    // this session has expired.
    if (stat === null || !isSameZnode(stat, serverStat)) return undefined
    const now = this.#positionOf(stat, counted)
    const isListed = this.#isExhausted(now)
    const hasUnseen = !isListed && this.#nextNumberOf(stat, now) > now.created
    // A write that has overwritten the znode may have come after the unseen ones.
    if (hasUnseen && !isSameData(stat, before.stat) && !isSameData(stat, serverStat))
      return undefined
    const listed = isListed ? this.#newWrites(before) : undefined
    this.#newNames.clear()
    this.#last = listed === undefined ? now : afterWrites(before, now, listed)
    this.#counted = this.#last
    const parentZxid = this.#cache.statOf(subscribersPath(this.#path))?.czxid ?? this.#parentZxid
    const isNewParent = parentZxid !== (this.#parentZxid ?? parentZxid)
    this.#parentZxid = parentZxid
    return { before, now, listed, isNewParent, hasUnseen }
  }

  /** True if the numbers of the kept writes no longer tell their order. */
  #isExhausted({ stat, created }: Position): boolean {
    if (!this.#cache.isZooKeeper()) return false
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
    const path = joinPath(this.#path, name)
    return { path, zxid: this.#cache.statOf(path)!.czxid }
  }

  /**
   * A gateway's stat has only the low bits of the next sequence number. The high bits come from an
   * earlier count of the same znode.
   */
  #nextNumberOf(stat: Stat, known: Position | undefined): number {
    const isComparable = known !== undefined && isSameZnode(known.stat, stat)
    if (!isComparable || this.#cache.isZooKeeper()) return nextNumberOf(stat)
    return unwrapNumber(nextNumberOf(stat), known.created)
  }

  /** The first count comes from a stat. Only the name of a kept write tells its high bits. */
  #learnHighBits(): void {
    const [last, counted] = [this.#last, this.#counted]
    const [name = ''] = this.#newNames
    const number = keptNumber(name)
    if (last === undefined || counted === undefined || number === undefined) return
    const shift = unwrapNumber(counted.created, number) - counted.created
    if (shift <= 0 || this.#cache.isZooKeeper()) return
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
