/**
 * A simulated disk. It executes transactions in order, each completely or not at all, and asserts
 * that the log, the snapshot and the epochs stay consistent. It contains only durable data;
 * write-queue.ts has the writes that are not finished. Damage is found when the disk is opened.
 * Then an empty database with another id replaces the damaged one, as in real storage.
 */
import { assert, unreachable } from '../core/base/assert.js'
import type { Random } from '../core/base/random.js'
import type { Zxid } from '../core/protocol/zxid.js'
import { epochOf, follows } from '../core/protocol/zxid.js'
import type { Write } from '../core/replica/effect.js'
import type { Recovered } from '../core/replica/load.js'
import type { SharedTree } from '../core/replica/shared-tree.js'
import { warmStartOf } from '../core/replica/warm-start.js'
import type { SnapshotTail, ZnodeRecord } from '../core/tree/record.js'
import type { Txn } from '../core/tree/txn.js'
import type { Entry, Meta } from '../core/zab/entry.js'

interface Snapshot {
  readonly number: number
  readonly tail: SnapshotTail
  readonly nodes: readonly (readonly ZnodeRecord[])[]
}

/** The damaged or missing part: a row of one of the tables, or the write-ahead log. */
export type DiskDamage = 'log' | 'snapshot' | 'meta' | 'wal'

export class Disk {
  meta: Meta
  incarnation = 0
  base: Zxid = 0
  entries: Entry<Txn>[] = []
  /** All txns up to this zxid are known to be committed. */
  decided: Zxid = 0
  snapshot: Snapshot | undefined
  /** Damage that `recover` will find when it next opens the database. */
  rot: DiskDamage | undefined
  /**
   * Txns that the simulator corrupted on purpose on their way to this replica. Some may no longer
   * be in the log.
   */
  wrongTxns: readonly Entry<Txn>[] = []
  readonly #random: Random
  #open = new Map<number, (readonly ZnodeRecord[])[]>()
  #nextSnapshot = 1
  /**
   * Describes the damage for which the previous database was discarded. Cleared once the new
   * database may vote.
   */
  #damage: string | undefined

  /** A new disk, whose database gets its own id. */
  constructor(random: Random) {
    this.#random = random
    this.meta = emptyMeta('', random)
  }

  get lastZxid(): Zxid {
    return this.entries.at(-1)?.zxid ?? this.base
  }

  get isEmpty(): boolean {
    return this.lastZxid === 0 && this.snapshot === undefined
  }

  /** Copies the present contents, like a backup. The copy uses its own random numbers. */
  copy(random: Random): Disk {
    const copy = new Disk(random)
    copy.meta = this.meta
    copy.incarnation = this.incarnation
    copy.base = this.base
    copy.entries = [...this.entries]
    copy.decided = this.decided
    copy.snapshot = this.snapshot
    copy.wrongTxns = this.wrongTxns
    copy.#nextSnapshot = this.#nextSnapshot
    copy.#damage = this.#damage
    return copy
  }

  /**
   * Opens the database and durably increments `incarnation`, the number of times it has been
   * opened.
   */
  recover(): Recovered {
    if (this.rot !== undefined) this.#replace(this.rot)
    this.incarnation += 1
    this.#open = new Map()
    return this.reload(this.#random.uint32())
  }

  /**
   * Returns the stored state. Unlike `recover`, it does not count as a restart: `incarnation` stays
   * the same.
   */
  reload(incarnationKey: number): Recovered {
    const { meta, incarnation, base, decided, snapshot } = this
    return {
      meta,
      incarnation,
      incarnationKey,
      base,
      entries: [...this.entries],
      damage: this.isEmpty ? this.#damage : undefined,
      snapshot: snapshot && { ...snapshot, batches: snapshot.nodes.length },
      nextSnapshot: this.#nextSnapshot,
      decided,
    }
  }

  write(writes: readonly Write[]): void {
    for (const write of writes) this.#execute(write)
    if (this.snapshot === undefined) {
      assert(this.base === 0, 'a log without a snapshot must begin with the first txn')
      return
    }
    assert(
      this.snapshot.tail.start >= this.base,
      'the log must reach back to the zxid at which the snapshot began',
    )
    assert(
      this.snapshot.tail.end <= this.lastZxid,
      'the log must reach the zxid at which the snapshot ended',
    )
    assert(
      this.meta.currentEpoch >= epochOf(this.lastZxid),
      'currentEpoch must be at least the epoch of the last logged txn',
    )
  }

  #execute(write: Write): void {
    switch (write.kind) {
      case 'meta':
        return this.#setMeta(write.meta)
      case 'append':
        this.decided = write.decided ?? this.decided
        return this.#append(write.entries)
      case 'truncate':
        assert(write.after >= this.base, 'a log must not be truncated to before its start')
        this.entries = this.entries.filter(({ zxid }) => zxid <= write.after)
        return
      case 'resetLog':
        this.base = write.base
        this.entries = []
        return
      case 'trim':
        this.base = Math.max(this.base, write.upTo)
        this.entries = this.entries.filter(({ zxid }) => zxid > write.upTo)
        return
      case 'snapshotNodes':
        return this.#addNodes(write.snapshot, write.nodes)
      case 'snapshotComplete':
        this.snapshot = {
          number: write.snapshot,
          tail: write.tail,
          nodes: this.#open.get(write.snapshot) ?? [],
        }
        this.#open.delete(write.snapshot)
        return
      case 'snapshotAbort':
        this.#open.delete(write.snapshot)
        return
      default:
        return unreachable(write)
    }
  }

  #setMeta(meta: Meta): void {
    // An instance (a replica that uses `discover`) resets its epochs when it abandons the bootstrap
    // of a new ensemble.
    const former = this.isEmpty && meta.acceptedEpoch === 0 ? meta : this.meta
    assert(meta.acceptedEpoch >= former.acceptedEpoch, 'acceptedEpoch must not decrease')
    assert(meta.currentEpoch >= former.currentEpoch, 'currentEpoch must not decrease')
    this.meta = meta
    if (meta.voter) this.#damage = undefined
  }

  /**
   * Replaces a damaged database by an empty one, as real storage does. Keeps the cluster id if
   * `meta` is intact.
   */
  #replace(rot: DiskDamage): void {
    this.#damage = `the ${rot} is damaged`
    this.rot = undefined
    this.meta = emptyMeta(rot === 'meta' ? '' : this.meta.clusterId, this.#random)
    this.incarnation = 0
    this.base = 0
    this.entries = []
    this.decided = 0
    this.snapshot = undefined
    this.#nextSnapshot = 1
  }

  #append(entries: readonly Entry<Txn>[]): void {
    for (const entry of entries) {
      const isNext = follows(this.lastZxid, entry.zxid)
      assert(isNext, 'an appended txn must directly follow the last txn of the log')
      this.entries.push(entry)
    }
  }

  #addNodes(number: number, nodes: readonly ZnodeRecord[]): void {
    const batches = this.#open.get(number)
    if (batches === undefined) this.#open.set(number, [nodes])
    else batches.push(nodes)
    this.#nextSnapshot = Math.max(this.#nextSnapshot, number + 1)
  }
}

/**
 * Returns the input for a warm start, if one is possible. As with real storage, only the end of the
 * log is used.
 */
export function asWarmStart(recovered: Recovered, shared: SharedTree): Recovered | undefined {
  const joinPoint = Math.min(shared.tree.lastZxid, recovered.decided ?? 0)
  const entries = recovered.entries.filter(({ zxid }) => zxid >= joinPoint)
  return warmStartOf({ ...recovered, entries }, shared)
}

function emptyMeta(clusterId: string, random: Random): Meta {
  const words = [0, 0, 0, 0].map(() => random.uint32().toString(16).padStart(8, '0'))
  return {
    clusterId,
    databaseId: words.join(''),
    voter: false,
    acceptedEpoch: 0,
    currentEpoch: 0,
    registry: { asOf: 0, voters: [] },
  }
}
