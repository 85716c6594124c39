// The reasons with which the tools refuse an option or a directory, and the record of a restore.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { backup, restore } from '../../../lib/app/tools/backup.js'
import { readState } from '../../../lib/app/tools/read-state.js'
import { recover } from '../../../lib/app/tools/recover.js'
import {
  familyOf,
  recordedEpochNear,
  recordedSource,
  recordRestore,
  successorIdOf,
} from '../../../lib/app/tools/restore-record.js'
import { revive } from '../../../lib/app/tools/revive.js'
import { TOKEN_MAX } from '../../../lib/core/protocol/zxid.js'
import { join as joinEnsemble } from '../../../lib/index.js'
import { SqliteStorage } from '../../../lib/shell/storage/sqlite-storage.js'
import { temporaryDirectory } from '../../support.js'

type Row = [run: () => Promise<unknown>, code: string, message: string | RegExp]

test('a wrong option of backup or restore is refused by its name', async (t) => {
  const dir = temporaryDirectory(t)
  const file = join(dir, 'file')
  const rows: [() => Promise<unknown>, string][] = [
    [() => backup(dir, ''), `'file' must be a path, not ""`],
    [() => backup(null as never, file), 'backup needs a session or a directory, not null'],
    [
      () => backup(dir, file, { timeout: 0 }),
      "option 'timeout' must be a number of ms from 1 to 2147483647, not 0",
    ],
    [() => restore(1 as never, dir, { afterToken: 'none' }), "'file' must be a path, not 1"],
    [() => restore(file, '', { afterToken: 'none' }), `'dir' must be a path, not ""`],
    [
      () => restore(file, dir, { afterToken: -1 }),
      `option 'afterToken' must be the greatest fencing token that any storage has seen (an integer from 0 to ${TOKEN_MAX}), or 'none' if no storage checks tokens, not -1`,
    ],
  ]
  for (const voterIds of [[], [0], [1, 1], [2, 1], [1.5], [1, 65_536], '1' as never])
    rows.push([
      () => restore(file, dir, { afterToken: 'none', voterIds }),
      "option 'voterIds' must be a list of ids from 1 to 65535, ascending",
    ])
  for (const [run, message] of rows) await t.throwsAsync(run, { code: 'BAD_ARGUMENTS', message })
})

test('a directory that a tool cannot use is refused with the reason', async (t) => {
  const root = temporaryDirectory(t)
  const [old, dir, empty, file] = [
    join(root, 'old'),
    join(root, 'new'),
    join(root, 'empty'),
    join(root, 'file'),
  ]
  const zk = await joinEnsemble({ dir: old, sessionTimeout: 120_000 })
  await zk.create('/a', 'x')
  await zk.close()
  t.like(await backup(old, file), { id: 1, isStopped: true })
  await restore(file, dir, { afterToken: 'none', voterIds: [1, 2, 3, 4] })
  mkdirSync(empty)
  for (const replicaId of [1, 2]) {
    const identity = { replicaId, voterIds: [1, 2, 3] }
    const storage = new SqliteStorage({
      path: join(empty, `${replicaId}.db`),
      lockPath: join(empty, `${replicaId}.lock`),
      identity,
    })
    storage.open()
    storage.close()
  }
  writeFileSync(join(empty, '3.db'), 'nonsense'.repeat(1000))
  const state = await readState(dir)
  t.deepEqual(
    [state.id, state.children('/').children.sort(), state.stat('/a').dataLength],
    [1, ['a', 'zookeeper'], 1],
  )
  t.like(
    t.throws(() => state.data('/b')),
    { code: 'NO_NODE', message: 'no znode at /b', path: '/b' },
  )
  const voters = '; the voters are 1, 2, 3, 4'
  const survivor =
    'so it cannot be the survivor: `vivarium inspect` shows which member has the newest log'
  const rows: Row[] = [
    [() => readState(root), 'STORAGE', `there is no database of a replica in ${root}`],
    [() => readState(dir, 5), 'STORAGE', `there is no database of replica 5 in ${dir}`],
    [
      () => readState(join(root, 'absent')),
      'STORAGE',
      /^directory .*absent cannot be read: ENOENT/,
    ],
    // A damaged database may have the newest state, so an empty one is not preferred to it.
    [() => readState(empty), 'DAMAGED', /3\.db cannot be read: \S/],
    [
      () => backup(empty, join(root, 'other'), { id: 2 }),
      'STORAGE',
      `replica 2 in ${empty} is empty: it has not received the state of an ensemble yet, so nothing was written`,
    ],
    [
      () => restore(file, old, { afterToken: 'none' }),
      'NOT_EMPTY',
      `${old} contains an ensemble already: 1.db exists. To replace it, end all its members and move the directory aside`,
    ],
    [
      () => revive(dir, {}),
      'CONNECTION_LOSS',
      `no replica runs in ${dir}: start the instance with this directory first`,
    ],
    [
      () => recover(empty, 1, [2, 3]),
      'BAD_ARGUMENTS',
      `the database of replica 1 in ${empty} is empty, ${survivor}`,
    ],
    [
      () => recover(empty, 3, [1, 2]),
      'BAD_ARGUMENTS',
      `the database of replica 3 in ${empty} is damaged, ${survivor}`,
    ],
    [
      () => recover(dir, 1, [1, 2]),
      'BAD_ARGUMENTS',
      `replica 1 is the survivor, so it must not be listed as lost${voters}`,
    ],
    [
      () => recover(dir, 1, [2, 5]),
      'BAD_ARGUMENTS',
      `replica 5 is listed as lost but is not a voter${voters}`,
    ],
    [
      () => recover(dir, 1, [2, 2]),
      'BAD_ARGUMENTS',
      `3 of 4 voters are left, which is a majority: start them instead of recovering, and no data is lost. A voter whose database is damaged or has no vote counts as lost${voters}`,
    ],
  ]
  for (const [run, code, message] of rows) await t.throwsAsync(run, { code, message })
  t.like(await recover(dir, 2, [1, 3]), { id: 1 })
})

test('an automatic restore finds the greatest epoch of its family in, below and beside its directory', (t) => {
  const root = temporaryDirectory(t)
  const [dir, id] = [join(root, 'dir'), successorIdOf('Apache ZooKeeper')]
  t.regex(id, /^[\da-f]{32}$/)
  t.is(familyOf(successorIdOf(id)), familyOf('Apache ZooKeeper'))
  const source = { clusterId: 'former', zxid: 9 }
  const found = (
    [
      ['dir', id, 3],
      ['dir/below', id, 4],
      ['beside', successorIdOf(id), 5],
      ['lower', id, 2],
      ['foreign', 'other', 6],
      ['dir/below/deep', id, 7],
    ] as const
  ).map(([name, clusterId, epoch]) => {
    mkdirSync(join(root, name))
    recordRestore(join(root, name), clusterId, epoch, source)
    return recordedEpochNear(dir, id)
  })
  t.deepEqual(found, [3, 4, 5, 5, 5, 5])
  t.deepEqual(
    [recordedSource(dir, id), recordedSource(dir, 'other'), recordedSource(root, id)],
    [source, undefined, undefined],
  )
})
