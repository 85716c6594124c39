/** Transactions whose fsync does not block the thread. */
import { execFileSync } from 'node:child_process'
import { appendFileSync, closeSync, openSync, readFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import type { Write } from '../../../lib/core/replica/effect.js'
import { REPORTS_SYNC_ERRORS_TO_ALL } from '../../../lib/shell/platform/system.js'
import {
  append,
  copyFiles,
  metaOf,
  opened,
  sqliteIn,
  tailOf,
  temporaryDirectory,
  znodes,
  zxids,
  zxidsOf,
} from './support.js'

const test = REPORTS_SYNC_ERRORS_TO_ALL ? ava.serial : ava.skip

function start(t: ExecutionContext) {
  const dir = temporaryDirectory(t)
  const storage = sqliteIn(dir)
  const recovered = storage.open()
  t.teardown(() => storage.close())
  const write = (...writes: Write[]) =>
    storage.writeInBackground(writes) ?? t.fail('it was refused')
  return { dir, storage, recovered, write }
}

function zxidsIn(dir: string): number[] {
  const storage = sqliteIn(dir)
  try {
    return zxidsOf(storage.open())
  } finally {
    storage.close()
  }
}

test('a sync does not wait for the thread pool of the application', async (t) => {
  const { dir, write } = start(t)
  const pipe = join(dir, 'pipe')
  execFileSync('mkfifo', [pipe])
  // Each of these occupies a thread of the pool until the pipe has a writer.
  const readers = Array.from({ length: 16 }, () => open(pipe, 'r'))
  const isSynced = await Promise.race([
    write(append(1, 1, 3)).then(() => true),
    setTimeout(20_000, false, { ref: false }),
  ])
  const writer = openSync(pipe, 'r+')
  for (const reader of await Promise.all(readers)) await reader.close()
  closeSync(writer)
  t.true(isSynced)
})

test('an opening removes the further lines that 0.7.0 on Deno left in the witness', (t) => {
  const dir = temporaryDirectory(t)
  const path = join(dir, '1.db.witness')
  opened(sqliteIn(dir))
  appendFileSync(path, readFileSync(path))
  t.is(opened(sqliteIn(dir)).damage, undefined)
  t.regex(readFileSync(path, 'latin1'), /^\d{16} [\da-f]{8}\n$/)
})

test('the witness names a new WAL only after its first transaction is synced', async (t) => {
  const { dir, write } = start(t)
  const witness = (): string => readFileSync(join(dir, '1.db.witness'), 'latin1')
  const before = witness()
  const synced = write(append(1, 1, 3))
  t.is(witness(), before)
  await synced
  t.not(witness(), before)
  await write(append(1, 4, 5))
  const copy = temporaryDirectory(t)
  copyFiles(dir, copy)
  t.deepEqual(zxidsIn(copy), zxids(1, 1, 5))
})

test('a second transaction cannot begin before the first is synced', async (t) => {
  const { write } = start(t)
  const synced = write(append(1, 1, 1))
  t.throws(() => write(append(1, 2, 2)), { message: /must be on the disk before the next/ })
  await t.throwsAsync(synced, { code: 'STORAGE' })
})

test('a last write and a close during the sync lose nothing', async (t) => {
  const { dir, storage, write } = start(t)
  const synced = write(append(1, 1, 1))
  storage.write([append(1, 2, 2)])
  storage.close()
  await synced
  t.deepEqual(zxidsIn(dir), zxids(1, 1, 2))
})

test('a change of the voters, and a full WAL, need a blocking write', async (t) => {
  const { storage, recovered, write } = start(t)
  const registry = { ...recovered.meta.registry, voterIds: [1, 2] }
  t.is(storage.writeInBackground([metaOf(recovered, { registry })]), undefined)
  await write(metaOf(recovered, { acceptedEpoch: 1 }), append(1, 1, 33, 2 ** 20))
  t.is(storage.writeInBackground([append(1, 34, 34)]), undefined)
  storage.write([append(1, 34, 34)])
  await write(append(1, 35, 35))
})

test('old snapshots and trimmed txns are deleted without maintenance', async (t) => {
  const { storage, write } = start(t)
  const sizes: number[] = []
  for (let round = 1; round <= 12; round += 1) {
    const last = makeZxid(1, 4 * round)
    await write(append(1, 4 * round - 3, 4 * round, 20_000))
    await write({ kind: 'snapshotNodes', snapshot: round, nodes: znodes(0, 4, 20_000) })
    await write(
      { kind: 'snapshotComplete', snapshot: round, tail: tailOf(last, last) },
      { kind: 'trim', upTo: last },
    )
    sizes.push(storage.bytes)
  }
  t.is(sizes.at(-1), sizes[3])
})
