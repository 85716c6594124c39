/** Lost and damaged disks of an ensemble whose members changed. */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join as joinPath } from 'node:path'
import test from 'ava'
import { connect } from '../../../lib/shell/storage/sqlite.js'
import type { ExecutionContext } from 'ava'
import { join } from '../../../lib/index.js'
import type { JoinOptions, Session, ZooKeeperError } from '../../../lib/index.js'
import { backup, checkBackup, restore } from '../../../lib/admin/index.js'
import { inspect, readState } from '../../../lib/app/tools/read-state.js'
import { recover } from '../../../lib/app/tools/recover.js'
import { Remote } from '../remote.js'
import { codeOf, temporaryDirectory } from '../../support.js'
import { SECRET, addressIn } from '../listed.js'

interface Place {
  readonly dir: string
  readonly optionsOf: (id: number, voters: readonly number[]) => JoinOptions
}

function place(t: ExecutionContext): Place {
  const dir = temporaryDirectory(t)
  const addressOf = (id: number): string => addressIn(dir, id)
  return {
    dir,
    optionsOf: (id, voters) => ({
      dir: joinPath(dir, String(id)),
      id,
      listen: addressOf(id),
      secret: SECRET,
      peers: Object.fromEntries(voters.map((voter) => [voter, addressOf(voter)])),
      observer: !voters.includes(id),
    }),
  }
}

/** Member 1 alone, then with 2 and 3. */
async function grown(t: ExecutionContext, { dir, optionsOf }: Place): Promise<Session[]> {
  const members: Session[] = []
  t.teardown(() => Promise.all(members.map((member) => member.close())))
  for (const id of [1, 2, 3]) members.push(await join(optionsOf(id, [1])))
  const [first] = members
  const add = { 2: addressIn(dir, 2), 3: addressIn(dir, 3) }
  await first!.replica.reconfigure({ add })
  await first!.create('/kept', 'it is')
  return members
}

test('a majority is lost permanently, and the survivor begins a new ensemble with its data', async (t) => {
  const ground = place(t)
  const members = await grown(t, ground)
  const dir = joinPath(ground.dir, '2')
  t.is(await codeOf(recover(dir, 2, [1, 3])), 'SLOT_TAKEN', 'it runs')
  await Promise.all(members.map((member) => member.close()))
  t.is(await codeOf(recover(dir, 2, [3])), 'BAD_ARGUMENTS', 'a majority is left')
  t.is(await codeOf(recover(dir, 2, [2, 3])), 'BAD_ARGUMENTS')
  t.is(await codeOf(recover(dir, 2, [1, 4])), 'BAD_ARGUMENTS')
  const { znodes } = await recover(dir, 2, [1, 3])
  t.is(znodes, 5)
  const survivor = await join(ground.optionsOf(2, [2]))
  t.teardown(() => survivor.close())
  t.is(survivor.getDataSync('/kept', { encoding: 'utf8' }).data, 'it is')
  t.deepEqual(survivor.replica.status().voters, [2])
  t.is(survivor.getDataSync('/zookeeper/config').stat.dataLength, 0, 'the old list is forgotten')
})

test.serial('an observer can be the survivor', async (t) => {
  const ground = place(t)
  const members = await grown(t, ground)
  members.push(await join(ground.optionsOf(4, [1])))
  await members[3]!.sync()
  await Promise.all(members.map((member) => member.close()))
  const dir = joinPath(ground.dir, '4')
  t.is(await codeOf(recover(dir, 4, [1])), 'BAD_ARGUMENTS', 'a majority is left')
  t.is((await recover(dir, 4, [1, 2, 3])).id, 4)
  const survivor = await join(ground.optionsOf(4, [4]))
  t.teardown(() => survivor.close())
  t.is(survivor.getDataSync('/kept', { encoding: 'utf8' }).data, 'it is')
})

test('any process of a shared directory can be the survivor, and the others go on with their options', async (t) => {
  const dir = temporaryDirectory(t)
  const remotes = await Promise.all([1, 2, 3].map(() => Remote.join(t, { dir, size: 3 })))
  remotes.push(await Remote.join(t, { dir, size: 3 }))
  await remotes[3]!.call('create', '/kept', 'it is')
  // An observer answers before its own disk has the write. After an orderly end it has it.
  await remotes.pop()!.close()
  await Promise.all(remotes.map((remote) => remote.kill()))
  for (const name of fs.readdirSync(dir))
    if (/^[123]\.db/.test(name)) fs.rmSync(joinPath(dir, name))
  t.is((await recover(dir, 4, [1, 2, 3])).id, 1)
  const [first, second] = [await join({ dir, size: 3 }), await Remote.join(t, { dir, size: 3 })]
  t.teardown(() => first.close())
  t.deepEqual(first.replica.status().voters, [1])
  t.is(await second.call('data', '/kept'), 'it is')
  await second.call('reconfigure', { size: 3 })
  await first.sync()
  t.deepEqual(first.replica.status().voters, [1, 2, 3])
})

test('after a recovery, processes start with every size that the directory had', async (t) => {
  const dir = temporaryDirectory(t)
  const first = await join({ dir })
  await first.create('/kept', 'it is')
  for (const size of [3, 2, 1]) await first.replica.reconfigure({ size })
  await first.close()
  for (const name of fs.readdirSync(dir))
    if (name.startsWith('1.db')) fs.rmSync(joinPath(dir, name))
  await recover(dir, 2, [1])
  for (const size of [3, 2, 1]) {
    const again = await join({ dir, size })
    t.deepEqual(again.replica.status().voters, [1])
    t.is(again.getDataSync('/kept', { encoding: 'utf8' }).data, 'it is')
    await again.close()
  }
})

test.serial(
  'a recovery that is killed at any step can be run again, and neither a replica nor a restore starts before',
  async (t) => {
    const ground = place(t)
    const members = await grown(t, ground)
    await Promise.all(members.map((member) => member.close()))
    const dir = joinPath(ground.dir, '2')
    const file = joinPath(ground.dir, 'backup')
    await backup(dir, file)
    // Each copy is what a kill at that moment leaves.
    const copies: string[] = []
    const { renameSync } = fs
    fs.renameSync = (from, to) => {
      renameSync(from, to)
      const copy = joinPath(ground.dir, `copy-${copies.length}`)
      fs.cpSync(dir, copy, { recursive: true, filter: (path) => !path.endsWith('.sock') })
      copies.push(copy)
    }
    syncBuiltinESMExports()
    try {
      await recover(dir, 2, [1, 3])
    } finally {
      fs.renameSync = renameSync
      syncBuiltinESMExports()
    }
    // Everything is there, or the directory is refused.
    const voters: unknown[] = []
    for (const copy of copies) {
      const found = await inspect(copy, { id: 2 }).catch((error: unknown) => error)
      voters.push(Array.isArray(found) ? found[0]?.voters : (found as ZooKeeperError).code)
      if (Array.isArray(found)) continue
      const refusal = { code: 'DAMAGED', message: /Run the same `vivarium recover` again/ }
      await t.throwsAsync(join({ ...ground.optionsOf(2, [2]), dir: copy }), refusal)
      await t.throwsAsync(restore(file, copy, { afterToken: 'none', voterIds: [2] }), refusal)
      const { former } = await recover(copy, 2, [1, 3])
      t.deepEqual((await inspect(former))[0]?.voters, [1, 2, 3], 'the old files are kept')
      t.is((await readState(copy)).stat('/kept').dataLength, 'it is'.length)
    }
    t.deepEqual([...new Set(voters.map(String))], ['1,2,3', 'DAMAGED'])
  },
)

test('a backup records the current voters, and a restore uses the voters that it is given', async (t) => {
  const ground = place(t)
  const [first] = await grown(t, ground)
  const file = joinPath(ground.dir, 'backup')
  await backup(first!, file)
  t.deepEqual((await checkBackup(file)).origin.voterIds, [1, 2, 3])
  const { dir } = ground.optionsOf(7, [7])
  await restore(file, dir, { afterToken: 'none', voterIds: [7] })
  const restored = await join(ground.optionsOf(7, [7]))
  t.teardown(() => restored.close())
  t.deepEqual(restored.replica.status().voters, [7])
  t.is(restored.getDataSync('/kept', { encoding: 'utf8' }).data, 'it is')
})

function damage(dir: string, id: number): void {
  const database = connect(joinPath(dir, `${id}.db`))
  database.exec('UPDATE log SET crc = crc + 1')
  database.close()
}

test('a founding member with a damaged database is refilled by the members that were added later', async (t) => {
  const ground = place(t)
  const [first] = await grown(t, ground)
  await first!.close()
  const options = ground.optionsOf(1, [1])
  damage(options.dir!, 1)
  const again = await join(options)
  t.teardown(() => again.close())
  t.is(again.getDataSync('/kept', { encoding: 'utf8' }).data, 'it is')
})

test('the damaged database of the last remaining voter is refused and not changed', async (t) => {
  const ground = place(t)
  const [first, second] = await grown(t, ground)
  await first!.close()
  const again = await join(ground.optionsOf(1, [1]))
  await again.replica.reconfigure({ remove: [2, 3] })
  await Promise.all([second!.close(), again.close()])
  const { dir } = ground.optionsOf(1, [1])
  damage(dir!, 1)
  t.is(await codeOf(join(ground.optionsOf(1, [1]))), 'DAMAGED')
})

test.serial('a recovery that cannot move a file leaves the directory unchanged', async (t) => {
  const ground = place(t)
  const members = await grown(t, ground)
  await Promise.all(members.map((member) => member.close()))
  const dir = joinPath(ground.dir, '2')
  const names = fs.readdirSync(dir)
  const { renameSync } = fs
  fs.renameSync = (from, to) => {
    if (String(from).includes('recovering-') && to === joinPath(dir, '2.db'))
      throw new Error('no room')
    renameSync(from, to)
  }
  syncBuiltinESMExports()
  try {
    await t.throwsAsync(recover(dir, 2, [1, 3]), { message: /no room/ })
  } finally {
    fs.renameSync = renameSync
    syncBuiltinESMExports()
  }
  t.deepEqual(fs.readdirSync(dir), names)
  t.is((await recover(dir, 2, [1, 3])).znodes, 5)
})
