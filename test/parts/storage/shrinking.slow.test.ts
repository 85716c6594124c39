/** A database gives the space of deleted data back to the file system. */
import { renameSync, statSync } from 'node:fs'
import { join as joinPath } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import { join } from '../../../lib/index.js'
import { connect } from '../../../lib/shell/storage/sqlite.js'
import { eventually } from '../../support.js'
import {
  append,
  copyFiles,
  sqliteIn,
  tailOf,
  temporaryDirectory,
  zxids,
  zxidsOf,
} from './support.js'

const MIB = 2 ** 20

function mibOf(dir: string): number {
  return (statSync(joinPath(dir, '1.db')).size + statSync(joinPath(dir, '1.db-wal')).size) / MIB
}

/** Returns a storage with 1 MiB in each entry, of which the first `trimmed` are obsolete. */
function filled(t: ExecutionContext, trimmed: number, kept: number) {
  const dir = joinPath(temporaryDirectory(t), 'data')
  const storage = sqliteIn(dir)
  t.teardown(() => storage.close())
  storage.open()
  for (let at = 1; at <= trimmed + kept; at++) storage.write([append(1, at, at, MIB)])
  const upTo = makeZxid(1, trimmed)
  storage.write([
    { kind: 'snapshotComplete', snapshot: 1, tail: tailOf(upTo, upTo) },
    { kind: 'trim', upTo },
  ])
  return { dir, storage }
}

function logAfterCrash(t: ExecutionContext, dir: string): number[] {
  const copy = temporaryDirectory(t)
  copyFiles(dir, copy)
  const storage = sqliteIn(copy)
  t.teardown(() => storage.close())
  return zxidsOf(storage.open())
}

test.serial('a mostly free file shrinks, also after a move, and a crash loses nothing', (t) => {
  const { dir, storage } = filled(t, 50, 10)
  const moved = `${dir}.moved`
  renameSync(dir, moved)
  while (storage.maintain(Infinity));
  t.true(mibOf(moved) < 15)
  t.deepEqual(logAfterCrash(t, moved), zxids(1, 51, 60))
  storage.write([append(1, 61, 61)])
  t.deepEqual(logAfterCrash(t, moved), zxids(1, 51, 61))
})

test.serial('a file with much data shrinks only at the next start', (t) => {
  const { dir, storage } = filled(t, 50, 33)
  while (storage.maintain(Infinity));
  t.true(mibOf(dir) > 83)
  storage.close()
  const next = sqliteIn(dir)
  t.teardown(() => next.close())
  t.deepEqual(zxidsOf(next.open()), zxids(1, 51, 83))
  t.true(mibOf(dir) < 38)
})

test.serial(
  'a storage without room for shrinking keeps working, but not after a failed sync',
  (t) => {
    const prototype = Object.getPrototypeOf(connect(':memory:', {}).close())
    const { exec } = prototype
    t.teardown(() => (prototype.exec = exec))
    const codes = ['SQLITE_FULL', 'SQLITE_IOERR_FSYNC']
    prototype.exec = function (sql: string) {
      if (sql === 'VACUUM') throw Object.assign(new Error('planned'), { code: codes.shift() })
      return exec.call(this, sql)
    }
    const { storage } = filled(t, 50, 1)
    while (storage.maintain(Infinity));
    storage.write([append(1, 52, 52), { kind: 'snapshotAbort', snapshot: 2 }])
    t.throws(() => storage.maintain(Infinity), { code: 'STORAGE' })
  },
)

for (const restarts of [false, true]) {
  const when = restarts ? 'right before a restart' : 'without further writes'
  test.serial(`the space of znodes that are deleted ${when} comes back`, async (t) => {
    const dir = temporaryDirectory(t)
    let zk = await join({ dir })
    const paths = Array.from({ length: 160 }, (_, index) => `/${index}`)
    for (const path of [...paths, '/kept']) await zk.create(path, Buffer.alloc(MIB / 2, 7))
    // A longer log causes another snapshot. If that ran during the deletions, the file could shrink
    // to the part that it has caught, and the rest would be too little for shrinking again.
    const isTrimmed = (): boolean => zk.replica.metrics().logBytes! < 12.25 * MIB
    await eventually('the log is trimmed', isTrimmed, 60_000)
    await Promise.all(paths.map((path) => zk.delete(path)))
    if (restarts) zk = await zk.close().then(() => join({ dir }))
    t.teardown(() => zk.close())
    await eventually('the file shrinks', () => mibOf(dir) < 20, 60_000)
    t.is(zk.getDataSync('/kept').data?.length, MIB / 2)
  })
}
