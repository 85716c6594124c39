/**
 * Storage in memory, for tests. It does not simulate disk faults.
 *
 * The `MemoryDisk` survives; storages can be opened on it one after the other.
 */
import { assert, unreachable } from '../../../lib/core/base/assert.js'
import { follows } from '../../../lib/core/protocol/zxid.js'
import type { Zxid } from '../../../lib/core/protocol/zxid.js'
import type { Write } from '../../../lib/core/replica/effect.js'
import type { Recovered } from '../../../lib/core/replica/load.js'
import type { SnapshotTail, ZnodeRecord } from '../../../lib/core/tree/record.js'
import type { Txn } from '../../../lib/core/tree/txn.js'
import type { Entry, Meta } from '../../../lib/core/zab/entry.js'
import { checkIdentity, mintDatabaseId } from '../../../lib/shell/storage/identity.js'
import { emptyMeta } from '../../../lib/shell/storage/meta-row.js'
import { StorageError, storageErrorOf } from '../../../lib/shell/storage/storage-error.js'
import type { Storage, StorageIdentity } from '../../../lib/shell/storage/storage.js'

interface CompleteSnapshot {
  readonly number: number
  readonly tail: SnapshotTail
  readonly batches: readonly (readonly ZnodeRecord[])[]
}

/**
 * The contents of a disk. A transaction replaces the object, except that new entries are appended
 * in place.
 */
interface Contents {
  readonly identity: StorageIdentity
  readonly meta: Meta
  readonly incarnation: number
  readonly base: Zxid
  readonly entries: Entry<Txn>[]
  readonly snapshot: CompleteSnapshot | undefined
  /** Unfinished snapshots. */
  readonly open: ReadonlyMap<number, readonly (readonly ZnodeRecord[])[]>
  readonly nextSnapshot: number
  readonly decided: Zxid
}

/** The data that survives the closing of a `MemoryStorage`. */
export class MemoryDisk {
  contents: Contents | undefined
  /** True while a storage is open on it. */
  isOpen: boolean = false
}

const NAME = 'the disk in memory'

export class MemoryStorage implements Storage {
  readonly #disk: MemoryDisk
  readonly #identity: StorageIdentity
  readonly #random: () => number
  #contents: Contents | undefined
  #failed: StorageError | undefined

  /** @param random Source of random uint32s. */
  constructor(disk: MemoryDisk, identity: StorageIdentity, random: () => number) {
    this.#disk = disk
    this.#identity = identity
    this.#random = random
  }

  /** It uses no disk space. */
  get bytes(): number {
    return 0
  }

  get failed(): StorageError | undefined {
    return this.#failed
  }

  open(): Recovered {
    assert(this.#contents === undefined && this.#failed === undefined, 'open() is called once')
    if (this.#disk.isOpen) {
      this.#failed = new StorageError('SLOT_TAKEN', `${NAME} is open already`)
      throw this.#failed
    }
    const found = this.#disk.contents ?? emptyContents(this.#identity, this.#random)
    try {
      checkIdentity(NAME, this.#identity, found.identity, false)
    } catch (error) {
      this.#failed = storageErrorOf(NAME, error)
      throw this.#failed
    }
    // Unfinished snapshots are dropped, as on a real disk.
    const contents = { ...found, incarnation: found.incarnation + 1, open: new Map() }
    this.#disk.isOpen = true
    this.#disk.contents = contents
    this.#contents = contents
    return recoveredOf(contents, this.#random())
  }

  write(writes: readonly Write[]): void {
    if (this.#failed !== undefined) throw this.#failed
    const before = this.#contents
    assert(before !== undefined, 'a storage is open when it is written')
    const length = before.entries.length
    try {
      let contents = before
      for (const write of writes) contents = execute(contents, write)
      this.#contents = contents
      this.#disk.contents = contents
    } catch (error) {
      before.entries.length = length
      this.#failed = storageErrorOf(NAME, error)
      throw this.#failed
    }
  }

  maintain(_budgetMs: number): boolean {
    if (this.#failed !== undefined) throw this.#failed
    return false
  }

  close(): void {
    if (this.#contents === undefined) return
    this.#contents = undefined
    this.#disk.isOpen = false
  }
}

function emptyContents(identity: StorageIdentity, random: () => number): Contents {
  return {
    identity,
    meta: emptyMeta('', mintDatabaseId(random)),
    incarnation: 0,
    base: 0,
    entries: [],
    snapshot: undefined,
    open: new Map(),
    nextSnapshot: 1,
    decided: 0,
  }
}

function recoveredOf(contents: Contents, incarnationKey: number): Recovered {
  const { meta, incarnation, base, entries, snapshot, nextSnapshot, decided } = contents
  return {
    meta,
    incarnation,
    incarnationKey,
    base,
    entries: entries.slice(),
    damage: undefined,
    snapshot: snapshot && {
      tail: snapshot.tail,
      nodes: snapshot.batches,
      batches: snapshot.batches.length,
    },
    nextSnapshot,
    decided,
  }
}

function execute(contents: Contents, write: Write): Contents {
  const { base, entries, open } = contents
  switch (write.kind) {
    case 'meta':
      return { ...contents, meta: write.meta }
    case 'append':
      for (const entry of write.entries) {
        assert(follows(entries.at(-1)?.zxid ?? base, entry.zxid), 'a log has no holes')
        entries.push(entry)
      }
      return { ...contents, decided: write.decided ?? contents.decided }
    case 'truncate':
      assert(write.after >= base, 'a log is not truncated below its base')
      return { ...contents, entries: entries.filter(({ zxid }) => zxid <= write.after) }
    case 'resetLog':
      return { ...contents, base: write.base, entries: [] }
    case 'trim':
      return trim(contents, write.upTo)
    case 'snapshotNodes': {
      const batches = [...(open.get(write.snapshot) ?? []), write.nodes]
      return withOpen(contents, write.snapshot, batches)
    }
    case 'snapshotComplete': {
      const { snapshot: number, tail } = write
      const batches = open.get(number) ?? []
      return { ...withOpen(contents, number, undefined), snapshot: { number, tail, batches } }
    }
    case 'snapshotAbort':
      return withOpen(contents, write.snapshot, undefined)
    default:
      return unreachable(write)
  }
}

function trim(contents: Contents, upTo: Zxid): Contents {
  const { base, entries, snapshot } = contents
  if (upTo <= base) return contents
  assert(snapshot !== undefined, 'a log is trimmed only after a snapshot')
  assert(upTo <= (entries.at(-1)?.zxid ?? base), 'a log is trimmed within its extent')
  return { ...contents, base: upTo, entries: entries.filter(({ zxid }) => zxid > upTo) }
}

/**
 * Returns the contents with the batches of an unfinished snapshot replaced, or with that snapshot
 * removed.
 */
function withOpen(
  contents: Contents,
  snapshot: number,
  batches: readonly (readonly ZnodeRecord[])[] | undefined,
): Contents {
  assert(
    snapshot > (contents.snapshot?.number ?? 0),
    'each snapshot has a higher number than the one before it',
  )
  const open = new Map(contents.open)
  if (batches === undefined) open.delete(snapshot)
  else open.set(snapshot, batches)
  return { ...contents, open, nextSnapshot: Math.max(contents.nextSnapshot, snapshot + 1) }
}
