/**
 * After a crash at any point, the disk has exactly one of the states that were written. It never
 * has new epochs with an old log, a truncation without the entries that follow it, or a snapshot
 * without its end.
 */
import { copyFileSync, readFileSync, statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { PAGE_BYTES } from '../../../lib/shell/storage/database-file.js'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import type { Write } from '../../../lib/core/replica/effect.js'
import type { Recovered } from '../../../lib/core/replica/load.js'
import { MemoryDisk, MemoryStorage } from './memory-storage.js'
import { StorageError } from '../../../lib/shell/storage/storage-error.js'
import type { Meta } from '../../../lib/core/zab/entry.js'
import {
  IDENTITY,
  append,
  copyFiles,
  opened,
  sqliteIn,
  tailOf,
  temporaryDirectory,
  znodes,
} from './support.js'

const WAL_HEADER_BYTES = 32
const FRAME_BYTES = 24 + PAGE_BYTES
/** The number of writes in `life`. */
const WRITES = 17

/**
 * The writes of a replica over a long time: bootstrap, txns, the end of a leadership, its own
 * snapshots and a leader's.
 */
function life({ meta: first }: Recovered): readonly (readonly Write[])[] {
  let meta: Meta = first
  const metaWrite = (changes: Partial<Meta>): Write => {
    meta = { ...meta, ...changes }
    return { kind: 'meta', meta }
  }
  const z = makeZxid
  return [
    [metaWrite({ acceptedEpoch: 1 })],
    [metaWrite({ clusterId: 'c', voter: true, currentEpoch: 1 })],
    [append(1, 1, 3)],
    [append(1, 4, 9, 900)],
    [metaWrite({ acceptedEpoch: 2 })],
    // A new leader's history: truncates entries that it does not have, then adds its own entries
    // and its epoch.
    [{ kind: 'truncate', after: z(1, 7) }, append(2, 1, 2), metaWrite({ currentEpoch: 2 })],
    [append(2, 3, 6)],
    // A snapshot of its own, while txns go on.
    [{ kind: 'snapshotNodes', snapshot: 1, nodes: znodes(0, 20) }],
    [{ kind: 'snapshotNodes', snapshot: 1, nodes: znodes(20, 20) }, append(2, 7, 8)],
    [{ kind: 'snapshotComplete', snapshot: 1, tail: tailOf(z(2, 6), z(2, 8)) }],
    [{ kind: 'trim', upTo: z(2, 4) }, append(2, 9, 9)],
    // A second snapshot, which is aborted.
    [{ kind: 'snapshotNodes', snapshot: 2, nodes: znodes(5, 20) }],
    [{ kind: 'snapshotAbort', snapshot: 2 }, append(2, 10, 12)],
    // A snapshot from a leader replaces everything, including undecided entries.
    [metaWrite({ acceptedEpoch: 5 })],
    [{ kind: 'snapshotNodes', snapshot: 3, nodes: znodes(90, 20) }],
    [
      { kind: 'snapshotComplete', snapshot: 3, tail: tailOf(z(2, 10), z(2, 10)) },
      { kind: 'resetLog', base: z(2, 10) },
      append(4, 1, 3),
      metaWrite({ currentEpoch: 5 }),
    ],
    [append(5, 1, 4)],
  ]
}

/** The database and the model of it get the same random numbers, so that both have the same id. */
function dice(): () => number {
  let number = 0
  return () => (number += 1)
}

/** The state that must be found after the first `count` writes. A storage in memory computes it. */
function expectedAfter(count: number): string {
  const disk = new MemoryDisk()
  const storage = new MemoryStorage(disk, IDENTITY, dice())
  for (const writes of life(storage.open()).slice(0, count)) storage.write(writes)
  storage.close()
  return opened(new MemoryStorage(disk, IDENTITY, dice())).state
}

/**
 * Executes all writes. After each, `afterEach` gets a copy of the files as a `kill -9` at that
 * moment leaves them.
 */
function live(t: ExecutionContext, afterEach: (directory: string, count: number) => void): void {
  const directory = temporaryDirectory(t)
  const storage = sqliteIn(directory, { random: dice() })
  const writes = life(storage.open())
  for (const [index, write] of writes.entries()) {
    storage.write(write)
    const crashed = join(directory, `after-${index + 1}`)
    copyFiles(directory, crashed)
    afterEach(crashed, index + 1)
  }
  storage.close()
}

test('killed after any write, a replica finds exactly what that write made', (t) => {
  live(t, (directory, count) => {
    const { state, damage } = opened(sqliteIn(directory))
    t.is(damage, undefined)
    t.is(state, expectedAfter(count), `after write ${count}`)
  })
})

test('after a power failure at any page of any write, a replica finds one complete written state', (t) => {
  // ZOOKEEPER-2307, 4269, 4643: the epochs and the log on the disk were from different moments.
  let last = ''
  live(t, (directory) => (last = directory))
  const states = Array.from({ length: WRITES + 1 }, (_, count) => expectedAfter(count))
  const bytes = readFileSync(join(last, '1.db-wal')).length
  const frames = Math.floor((bytes - WAL_HEADER_BYTES) / FRAME_BYTES)
  const firstWriteBytes = statSync(join(last, '../after-1/1.db-wal')).size
  const unwritten = temporaryDirectory(t)
  opened(sqliteIn(unwritten, { random: dice() }))
  let reached = 0
  const seen = new Set<string>()
  for (let frame = 0; frame <= frames; frame++) {
    // At the end of a page, and within one.
    const end = WAL_HEADER_BYTES + frame * FRAME_BYTES + (frame % 2) * 100
    const cut = join(last, `cut-${frame}`)
    copyFiles(last, cut)
    truncateSync(join(cut, '1.db-wal'), Math.min(bytes, end))
    // The witness changes only after the first write is on the disk.
    if (end < firstWriteBytes)
      copyFileSync(join(unwritten, '1.db.witness'), join(cut, '1.db.witness'))
    const { state, damage } = opened(sqliteIn(cut))
    t.is(damage, undefined)
    const count = states.indexOf(state)
    t.true(count >= reached, `${frame} frames: the state after write ${count}, after ${reached}`)
    reached = count
    seen.add(state)
  }
  t.is(reached, WRITES, 'and all of it with all frames')
  t.deepEqual([...seen], [...new Set(states)], 'each of them is reached')
})

test('a write that fails halfway leaves no trace, and ends the incarnation', (t) => {
  for (let count = 0; count <= WRITES; count++) {
    const directory = temporaryDirectory(t)
    const storage = sqliteIn(directory, { random: dice() })
    const recovered = storage.open()
    const writes = life(recovered)
    for (const write of writes.slice(0, count)) storage.write(write)
    const changed: Write = {
      kind: 'meta',
      meta: { ...recovered.meta, acceptedEpoch: 9, currentEpoch: 9 },
    }
    const hole = append(9, 5, 5)
    const failing = [changed, ...(writes[count] ?? []), hole]
    t.throws(() => storage.write(failing), { instanceOf: StorageError })
    t.throws(() => storage.write([]), { instanceOf: StorageError })
    storage.close()
    t.is(opened(sqliteIn(directory)).state, expectedAfter(count), `write ${count + 1}`)
  }
})

test('a log is trimmed only after a complete snapshot', (t) => {
  // ZOOKEEPER-3231: only the newest snapshots were kept, all of them damaged, and the logs after
  // the older ones were deleted.
  for (const before of [
    [],
    [{ kind: 'snapshotNodes', snapshot: 1, nodes: znodes(0, 40) }],
  ] as const) {
    const directory = temporaryDirectory(t)
    const storage = sqliteIn(directory)
    storage.open()
    storage.write([append(1, 1, 9), ...before])
    t.throws(() => storage.write([{ kind: 'trim', upTo: makeZxid(1, 5) }]), {
      instanceOf: StorageError,
    })
    storage.close()
    const again = sqliteIn(directory)
    t.is(again.open().entries.length, 9)
    again.close()
  }
})

test('interrupted housekeeping never deletes data that recovery needs', (t) => {
  const directory = temporaryDirectory(t)
  const storage = sqliteIn(directory, { random: dice() })
  const writes = life(storage.open())
  for (const [index, write] of writes.entries()) {
    storage.write(write)
    const expected = expectedAfter(index + 1)
    for (let pass = 0; pass < 4; pass++) {
      storage.maintain(0)
      const crashed = join(directory, `after-${index + 1}-${pass}`)
      copyFiles(directory, crashed)
      const { state, damage } = opened(sqliteIn(crashed))
      t.is(damage, undefined)
      t.is(state, expected, `after write ${index + 1}, pass ${pass}`)
    }
  }
  storage.close()
})
