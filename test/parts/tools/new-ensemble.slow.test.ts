// What a restore and a recovery leave in their directory when they succeed, and when they fail.
import { replace } from '../../fake-process.js'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { basename, join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { checkBackup, restore } from '../../../lib/app/tools/backup.js'
import { decidedIn, readNewest } from '../../../lib/app/tools/inspect.js'
import { inspect } from '../../../lib/app/tools/read-state.js'
import { recover } from '../../../lib/app/tools/recover.js'
import { recordedSource } from '../../../lib/app/tools/restore-record.js'
import { storedSizeOf } from '../../../lib/app/tools/stored-size.js'
import { epochOf, makeZxid } from '../../../lib/core/protocol/zxid.js'
import { SYSTEM_RECORDS } from '../../../lib/core/tree/system-nodes.js'
import { Tree } from '../../../lib/core/tree/tree.js'
import { sizeOf, sizesOf } from '../../../lib/shell/directory/ensemble-file.js'
import { INSTANCE_FILE } from '../../../lib/shell/directory/instance-file.js'
import { writeBackupSync } from '../../../lib/shell/storage/backup-file.js'
import { SlotLock } from '../../../lib/shell/storage/slot-lock.js'

import { temporaryDirectory } from '../../support.js'
import { writeDatabase } from './stopped-database.js'

const ZXID = makeZxid(5, 7)
const YEAR_MINUTES = 525_600

/** Writes the backup of an empty tree at `ZXID`. By default, it is from the future. */
function backupOf(t: ExecutionContext, voterIds: number[], time = 2 * Date.now()) {
  const root = temporaryDirectory(t)
  const [tree, file] = [new Tree(), join(root, 'backup')]
  tree.load(SYSTEM_RECORDS)
  const { digest } = tree
  writeBackupSync(file, [
    { kind: 'about', origin: { clusterId: 'old', voterIds, time } },
    { kind: 'znodes', nodes: SYSTEM_RECORDS },
    { kind: 'tail', tail: { start: ZXID, end: ZXID, digest, sessions: [], members: [] } },
    { kind: 'end', end: { zxid: ZXID, digest } },
  ])
  return { file, dir: join(root, 'dir') }
}

async function restored(t: ExecutionContext, voterIds: number[]) {
  const { file, dir } = backupOf(t, voterIds)
  return { ...(await restore(file, dir, { afterToken: 'none' })), file, dir }
}

function lock(t: ExecutionContext, dir: string, id: number): SlotLock {
  const held = new SlotLock(join(dir, `${id}.lock`))
  held.acquire()
  t.teardown(() => held.release())
  return held
}

/** Calls `listener` before each rename, with the name of its target. */
function onRename(t: ExecutionContext, listener: (name: string) => void): void {
  const { renameSync } = fs
  t.teardown(syncBuiltinESMExports)
  replace(t, fs, 'renameSync', (from: string, to: string) => {
    listener(basename(to))
    renameSync(from, to)
  })
  syncBuiltinESMExports()
}

test.serial('a restore has the voters of its backup, and skips epochs by its age', async (t) => {
  for (const [voters, time, voterIds, size, skipped] of [
    [[1, 2], undefined, [1, 2], 2, 1000],
    [[1, 3], 0, [1, 3], undefined, 1000 + YEAR_MINUTES],
    [[2, 2 ** 24], undefined, [1], 1, 1000],
  ] as const) {
    const { file, dir } = backupOf(t, [...voters], time)
    const made = await restore(file, dir, { afterToken: 'none' })
    const { clusterId } = made
    const tokensAbove = makeZxid(5 + skipped, 0)
    t.deepEqual(made, { ...(await checkBackup(file)), clusterId, voterIds, tokensAbove })
    t.deepEqual([sizeOf(dir), storedSizeOf(dir)], [size, size])
    t.deepEqual(recordedSource(dir, clusterId), { clusterId: 'old', zxid: ZXID })
    const found = await inspect(dir)
    const epochs = { acceptedEpoch: 5 + skipped, currentEpoch: 5 + skipped }
    const registry = found.map(({ id, database }) => ({ replica: id, databaseId: database }))
    t.like(found[0], { cluster: clusterId, voters: voterIds, voter: true, ...epochs, registry })
    fs.rmSync(join(dir, '1.db'))
    t.is(storedSizeOf(dir), undefined)
  }
})

test.serial('a restore that is refused or aborted leaves no database', async (t) => {
  const { file, dir } = backupOf(t, [1, 2])
  fs.mkdirSync(dir)
  fs.writeFileSync(join(dir, INSTANCE_FILE), '')
  await t.throwsAsync(restore(file, dir, { afterToken: 'none' }), {
    code: 'NOT_EMPTY',
    message: /instance\.json exists/,
  })
  fs.rmSync(join(dir, INSTANCE_FILE))
  const running = lock(t, dir, 7)
  await t.throwsAsync(restore(file, dir, { afterToken: 'none' }), {
    code: 'SLOT_TAKEN',
    message: `cannot restore into ${dir} while a running process uses it: stop that process first`,
  })
  running.release()
  const stop = new AbortController()
  onRename(t, () => stop.abort(new Error('enough')))
  await t.throwsAsync(restore(file, dir, { afterToken: 'none', signal: stop.signal }), {
    message: 'enough',
  })
  t.deepEqual(fs.readdirSync(dir).sort(), ['1.lock', '2.lock', '7.lock'])
  t.like(await restore(file, dir, { afterToken: 'none', voterIds: [65_535] }), {
    voterIds: [65_535],
  })
})

test.serial('a recovery keeps the old files and their mode, and skips epochs', async (t) => {
  const { dir, tokensAbove } = await restored(t, [1, 2, 3])
  fs.chmodSync(join(dir, '2.db'), 0o640)
  const { former, clusterId, ...made } = await recover(dir, 2, [1, 3])
  const epoch = epochOf(tokensAbove) + 45_200
  t.like(made, { id: 1, zxid: ZXID, znodes: SYSTEM_RECORDS.length })
  // A busy machine may add the epoch of a minute or two.
  t.true(epochOf(made.tokensAbove) >= epoch && epochOf(made.tokensAbove) < epoch + 100)
  t.like(await inspect(dir), { length: 1, 0: { id: 1, cluster: clusterId, voters: [1] } })
  t.regex(basename(former), /^before-recovery-/)
  t.deepEqual([sizesOf(dir), sizesOf(former), (await inspect(former)).length], [[3, 1], [3], 3])
  for (const name of ['1.db', 'restored.json'])
    t.is(fs.statSync(join(dir, name)).mode & 0o777, 0o640)
  t.like(recordedSource(dir, clusterId), { zxid: ZXID })
  const listed = await restored(t, [2, 4])
  t.deepEqual([(await recover(listed.dir, 4, [2])).id, sizesOf(listed.dir)], [4, []])
})

test.serial('a recovery is refused for an instance, and while a replica runs', async (t) => {
  const { dir } = await restored(t, [1, 2])
  const refuses = (message: string | RegExp, code = 'SLOT_TAKEN'): Promise<unknown> =>
    t.throwsAsync(recover(dir, 1, [2]), { code, message })
  fs.writeFileSync(join(dir, INSTANCE_FILE), '')
  await refuses(/ belongs to an instance: start it, and use `vivarium revive`$/, 'BAD_ARGUMENTS')
  fs.rmSync(join(dir, INSTANCE_FILE))
  const survivor = lock(t, dir, 1)
  await refuses(/^replica 1 is running: stop it before the recovery \(.*1\.db is held by/)
  survivor.release()
  const other = lock(t, dir, 2)
  await refuses(`replica 2 is running: stop all processes of ${dir} before the recovery`)
  for (const id of [undefined, 2])
    await t.throwsAsync(readNewest(dir, id, Object), { code: 'SLOT_TAKEN', message: /2\.db is/ })
  other.release()
  onRename(t, (name) => name === 'backup' && other.acquire())
  await refuses(`a replica has started in ${dir} during the recovery: stop it and recover again`)
})

test.serial('a recovery that fails is undone, at once or by the next one', async (t) => {
  const { dir, clusterId } = await restored(t, [1, 2])
  const names = fs.readdirSync(dir).sort()
  let fails = (_name: string): boolean => false
  onRename(t, (name) => {
    if (fails(name)) throw new Error('no room')
  })
  // The recovery renames `ensemble.json` twice for the restore, and four times for the exchange.
  for (const failing of [3, 4, 5, 6]) {
    let count = 0
    fails = (name) => name === 'ensemble.json' && ++count === failing
    await t.throwsAsync(recover(dir, 1, [2]), { message: 'no room' })
    t.deepEqual([fs.readdirSync(dir).sort(), sizesOf(dir)], [names, [2]])
    t.like(await inspect(dir), [{ cluster: clusterId }, { cluster: clusterId }])
  }
  let isBroken = false
  fails = (name) => (isBroken ||= name === 'restored.json')
  const error = await t.throwsAsync(recover(dir, 1, [2]), { code: 'STORAGE' })
  const folder = fs.readdirSync(dir).find((name) => name.startsWith('before-'))
  const former = join(dir, folder!)
  t.is(
    error.message,
    `the recovery failed (no room) and cannot be undone: the old database files that are missing from ${dir} are in ${former}. When the disk works, run the same \`vivarium recover\` again`,
  )
  t.throws(() => storedSizeOf(dir), { code: 'DAMAGED' })
  fails = () => false
  t.like(await inspect((await recover(dir, 1, [2])).former), [{ cluster: clusterId }, { id: 2 }])
  t.false(fs.existsSync(former))
})

test.serial('the newest database has the greatest epoch, then the longest log', async (t) => {
  const dir = temporaryDirectory(t)
  const newestWith = async (id: number, epoch: number, txns: number): Promise<number> => {
    writeDatabase(dir, id, epoch, txns)
    return (await readNewest(dir, undefined, (file) => file)).id
  }
  t.is(await newestWith(10, 2, 2), 10)
  t.is(await newestWith(11, 1, 9), 10)
  t.is(await newestWith(12, 2, 3), 12)
  t.is(await newestWith(2, 2, 1), 12)
  t.is(await newestWith(13, 2, 3), 12)
  t.is(await newestWith(14, 3, 1), 14)
  for (const name of ['01.db', 'x1.db', '100000.db']) fs.writeFileSync(join(dir, name), '')
  const ids = async (): Promise<number[]> => (await inspect(dir)).map(({ id }) => id)
  t.deepEqual(await ids(), [2, 10, 11, 12, 13, 14])
  fs.writeFileSync(join(dir, INSTANCE_FILE), '')
  t.deepEqual(await ids(), [2, 10, 11, 12, 13, 14, 100_000])
  // These txns change a znode that does not exist, which only a deep inspection notices.
  const problems = async (deep?: boolean): Promise<unknown> =>
    (await inspect(dir, { id: 2, deep }))[0]?.checks?.flatMap(({ name, problem }) =>
      problem ? name : [],
    )
  t.deepEqual([await problems(), await problems(true)], [[], ['state']])
})

test('the txns of a snapshot, of earlier epochs and of an only voter are decided', (t) => {
  const [base, a, b, c] = [makeZxid(1, 1), makeZxid(1, 2), makeZxid(2, 1), makeZxid(2, 2)]
  const decided = (voterIds: number[], zxids: number[], end?: number): number =>
    decidedIn({
      meta: { meta: { registry: { voterIds } } },
      position: { base, last: c },
      entries: zxids.map((zxid) => ({ zxid, txn: { body: {} } })),
      snapshot: end && { tail: { end } },
    } as never)
  t.is(decided([1], [a, b, c]), c)
  t.is(decided([1, 2], [a, b, c]), a)
  t.is(decided([1, 2], [b, c]), base)
  t.is(decided([1, 2], [a, b, c], b), b)
})
