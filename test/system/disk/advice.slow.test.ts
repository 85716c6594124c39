/**
 * Each test brings about a state, reads the advice, and follows it. No data may be lost, and no
 * ensemble may split.
 */
import {
  copyFileSync,
  cpSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { join as path } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { backup, restore } from '../../../lib/admin/index.js'
import { join } from '../../../lib/index.js'
import type { JoinOptions, Session } from '../../../lib/index.js'
import { Lock } from '../../../lib/recipes/index.js'
import { inspect } from '../../../lib/app/tools/read-state.js'
import { recover } from '../../../lib/app/tools/recover.js'
import { connect } from '../../../lib/shell/storage/sqlite.js'
import { Remote } from '../remote.js'
import { eventually, temporaryDirectory } from '../../support.js'

const warnings: string[] = []
process.removeAllListeners('warning')
process.on('warning', ({ message }) => warnings.push(message))

async function open(t: ExecutionContext, options: JoinOptions): Promise<Session> {
  // After a failure, a join that still waits would keep the process running.
  const end = new AbortController()
  t.teardown(() => end.abort())
  const zk = await join({ ...options, signal: end.signal })
  t.teardown(() => zk.close({ timeout: 0 }))
  return zk
}

/** Returns the warning of a `join` that cannot succeed. */
async function warningOf(options: JoinOptions): Promise<string> {
  // On a slow machine, an earlier join of the directory has warned too.
  const earlier = warnings.length
  const end = new AbortController()
  const joined = join({ ...options, signal: end.signal }).catch(() => undefined)
  const find = (): string | undefined =>
    warnings.slice(earlier).find((each) => each.includes(`${options.dir} waits`))
  await eventually('join warns', () => find() !== undefined)
  end.abort()
  await joined
  return find() ?? ''
}

function assertKept(t: ExecutionContext, zk: Session): void {
  t.is(zk.getDataSync('/order', { encoding: 'utf8' }).data, 'paid')
}

/** Returns a stopped shared directory with data, which has had these sizes after size 1. */
async function shared(t: ExecutionContext, ...sizes: number[]): Promise<string> {
  const dir = path(temporaryDirectory(t), 'data')
  const zk = await open(t, { dir })
  await zk.create('/order', 'paid')
  for (const size of sizes) await zk.replica.reconfigure({ size, timeout: 100_000 })
  await zk.close()
  return dir
}

function lose(dir: string, files: RegExp): void {
  for (const name of readdirSync(dir)) if (files.test(name)) rmSync(path(dir, name))
}

function damage(file: string): void {
  const database = connect(file)
  database.exec('UPDATE log SET crc = crc + 1')
  database.close()
}

/**
 * Recovers the database with the longest log, which an operator would choose by `vivarium inspect`.
 */
async function recoverBest(dir: string, lost: readonly number[]): Promise<void> {
  const intact = (await inspect(dir)).filter(({ voters }) => voters !== undefined)
  const [best] = intact.toSorted((a, b) => (b.log?.count ?? 0) - (a.log?.count ?? 0))
  await recover(dir, best!.id, lost)
}

interface Listed {
  readonly addressOf: (id: number) => string
  readonly optionsOf: (id: number, voters: readonly number[]) => JoinOptions & { dir: string }
}

function listed(t: ExecutionContext): Listed {
  const root = temporaryDirectory(t)
  const addressOf = (id: number): string => `unix:${root}/${id}.sock`
  return {
    addressOf,
    optionsOf: (id, voters) => ({
      dir: path(root, String(id)),
      id,
      listen: addressOf(id),
      peers: Object.fromEntries(voters.map((voter) => [voter, addressOf(voter)])),
      observer: !voters.includes(id),
    }),
  }
}

/** Adds members 2 and 3 to the running member 1, and writes afterwards. */
async function grow(
  t: ExecutionContext,
  { addressOf, optionsOf }: Listed,
): Promise<[Session, Session]> {
  const [second, third] = [await open(t, optionsOf(2, [1])), await open(t, optionsOf(3, [1]))]
  await second.replica.reconfigure({ add: { 2: addressOf(2), 3: addressOf(3) }, timeout: 100_000 })
  await second.create('/order', 'paid')
  await third.sync()
  return [second, third]
}

async function assertOneOwner(t: ExecutionContext, one: Session, other: Session): Promise<void> {
  const held = await new Lock(one, '/lock').acquire()
  t.falsy(await new Lock(other, '/lock').tryAcquire())
  await held.release()
}

test('a new directory that lacks processes is told how many, and need not be removed', async (t) => {
  const dir = path(temporaryDirectory(t), 'data')
  t.regex(await warningOf({ dir, size: 3 }), /Start 2 more processes .* join another directory/)
  await t.notThrowsAsync(open(t, { dir: `${dir}-small`, size: 1 }))
  await Promise.all([
    open(t, { dir, size: 3 }),
    ...[2, 3].map(() => Remote.join(t, { dir, size: 3 })),
  ])
})

test('a directory in which a voter has the last copy is not taken for a new one', async (t) => {
  const dir = await shared(t, 3)
  lose(dir, /^[12]\.db/)
  const warning = await warningOf({ dir, size: 3 })
  t.regex(warning, /3\.db. Keep all its files: .vivarium inspect/)
  t.notRegex(warning, /Start|another directory/)
  await t.throwsAsync(recover(dir, 1, [2, 3]), {
    message: /is empty, so it cannot be the survivor/,
  })
  await recoverBest(dir, [1, 2])
  assertKept(t, await open(t, { dir, size: 3 }))
})

test('a directory that has lost most of its databases names the way out', async (t) => {
  const dir = await shared(t, 3)
  lose(dir, /^[23]\./)
  t.regex(await warningOf({ dir, size: 3 }), /No leader can be elected.*\(2, 3\).*vivarium recover/)
  await recoverBest(dir, [2, 3])
  assertKept(t, await open(t, { dir, size: 3 }))
})

test('a running survivor warns that its majority is lost, and is recovered', async (t) => {
  const ground = listed(t)
  const first = await open(t, ground.optionsOf(1, [1]))
  const { dir } = ground.optionsOf(1, [1])
  const others = await grow(t, ground)
  await first.sync()
  await Promise.all(others.map((zk) => zk.close({ timeout: 0 })))
  const empty = await Promise.all(
    [2, 3].map((id) => {
      const options = ground.optionsOf(id, [1, 2, 3])
      rmSync(options.dir, { recursive: true })
      return open(t, { ...options, readWithoutLeader: true })
    }),
  )
  const found = (): string[] =>
    warnings.filter((each) => each.includes(`${dir} has lost its quorum`))
  await eventually('it warns', () => found().length > 0)
  t.regex(found().join(), /stop all members, and run `vivarium recover`/)
  await Promise.all([first, ...empty].map((zk) => zk.close({ timeout: 0 })))
  t.is(found().length, 1)
  await recoverBest(dir, [2, 3])
  assertKept(t, await open(t, ground.optionsOf(1, [1])))
})

test('a directory in which an observer has the last copy is not taken for a new one', async (t) => {
  const dir = await shared(t, 4, 3)
  lose(dir, /^[123]\.db/)
  await t.throwsAsync(join({ dir, size: 3 }), {
    code: 'DAMAGED',
    message: /--id 4 --lost 1,2,3 --after-token N`/,
  })
  await recover(dir, 4, [1, 2, 3])
  assertKept(t, await open(t, { dir, size: 3 }))
})

test('the first of three members is refilled after the loss of its WAL, with its first options', async (t) => {
  const ground = listed(t)
  const first = await Remote.join(t, ground.optionsOf(1, [1]))
  const [second] = await grow(t, ground)
  await first.call('sync')
  await first.kill()
  lose(ground.optionsOf(1, [1]).dir, /^1\.db-wal$/)
  const again = await open(t, ground.optionsOf(1, [1]))
  assertKept(t, again)
  await assertOneOwner(t, second, again)
})

test('a damaged member that cannot know of the added voters rejoins them by its advice', async (t) => {
  const ground = listed(t)
  const options = ground.optionsOf(1, [1])
  const first = await Remote.join(t, options)
  // An earlier release kept a change of the voters only in the WAL.
  copyFileSync(path(options.dir, '1.db'), `${options.dir}.before`)
  const [second] = await grow(t, ground)
  await first.kill()
  lose(options.dir, /^1\.db-wal$/)
  renameSync(`${options.dir}.before`, path(options.dir, '1.db'))
  const message =
    /As far as.*vivarium inspect.*were added, move the directory aside.*all voters in `peers`/
  await t.throwsAsync(join(options), { code: 'DAMAGED', message })
  renameSync(options.dir, `${options.dir}.old`)
  const again = await open(t, ground.optionsOf(1, [1, 2, 3]))
  assertKept(t, again)
  await assertOneOwner(t, second, again)
})

test('a damaged only voter gets its data back from an observer', async (t) => {
  const dir = await shared(t, 2, 1)
  damage(path(dir, '1.db'))
  await t.throwsAsync(join({ dir }), { code: 'DAMAGED', message: /vivarium recover.* an observer/ })
  await t.throwsAsync(recover(dir, 1, [2]), { message: /is damaged, so it cannot be the survivor/ })
  await recoverBest(dir, [1])
  assertKept(t, await open(t, { dir }))
})

test('a damaged only voter gets its data back from a backup', async (t) => {
  const dir = await shared(t)
  await backup(dir, `${dir}.backup`)
  damage(path(dir, '1.db'))
  await t.throwsAsync(join({ dir }), { message: /move the directory aside and restore a backup/ })
  renameSync(dir, `${dir}.old`)
  await restore(`${dir}.backup`, dir, { afterToken: 'none' })
  assertKept(t, await open(t, { dir }))
})

test('an observer that meets a voter of another cluster keeps the last copy', async (t) => {
  const dir = await shared(t, 2, 1)
  lose(dir, /^1\.db/)
  renameSync(dir, `${dir}.away`)
  const stranger = await Remote.join(t, { dir })
  renameSync(path(`${dir}.away`, '2.db'), path(dir, '2.db'))
  const message = /Either side may have the data.*vivarium inspect/
  await t.throwsAsync(join({ dir }), { code: 'FOREIGN_CLUSTER', message })
  await t.throwsAsync(recover(dir, 2, [1]), { code: 'SLOT_TAKEN', message: /stop all processes/ })
  await stranger.kill()
  await recoverBest(dir, [1])
  assertKept(t, await open(t, { dir }))
})

test.serial(
  'a shared directory that has lost its first files is not taken for that of a listed member',
  async (t) => {
    const dir = await shared(t, 2)
    lose(dir, /^(1\.db|ensemble\.json)/)
    await t.throwsAsync(join({ dir }), {
      message: /Otherwise files are missing: .vivarium inspect/,
    })
    await recoverBest(dir, [1])
    const listen = `unix:${dir}/member.sock`
    assertKept(t, await open(t, { dir, id: 2, listen, peers: { 2: listen } }))
  },
)

test.serial(
  'a wrong size is corrected by its advice, with or without the file that records the size',
  async (t) => {
    const dir = await shared(t)
    await t.throwsAsync(join({ dir, size: 3 }), { message: /Join with size 1\. .*member size 3/ })
    lose(dir, /^ensemble\.json$/)
    await t.throwsAsync(join({ dir, size: 3 }), { code: 'FOREIGN_REPLICA', message: /found 1\b/ })
    const zk = await open(t, { dir })
    await zk.replica.reconfigure({ size: 3 })
    await zk.close()
    assertKept(t, await open(t, { dir, size: 3 }))
  },
)

test.serial(
  'a majority is started instead of recovered, and after a recovery the other members are added again',
  async (t) => {
    const ground = listed(t)
    const { addressOf, optionsOf } = ground
    const first = await open(t, optionsOf(1, [1]))
    await Promise.all([first, ...(await grow(t, ground))].map((zk) => zk.close()))
    const { dir } = optionsOf(2, [2])
    await t.throwsAsync(recover(dir, 2, [3]), { message: /start them instead of recovering/ })
    const left = await Promise.all([1, 2].map((id) => open(t, optionsOf(id, [1, 2, 3]))))
    assertKept(t, left[0]!)
    await Promise.all(left.map((zk) => zk.close()))

    await recover(dir, 2, [1, 3])
    const survivor = await open(t, optionsOf(2, [2]))
    const options = optionsOf(1, [2])
    renameSync(options.dir, `${options.dir}.old`)
    const added = await open(t, options)
    await survivor.replica.reconfigure({ add: { 1: addressOf(1) } })
    assertKept(t, added)
    await assertOneOwner(t, survivor, added)
  },
)

test('the interrupted recovery of an earlier release is not taken for a restore', async (t) => {
  const dir = await shared(t, 2)
  await backup(dir, `${dir}.backup`)
  const former = path(dir, 'before-recovery-a')
  for (const folder of [former, path(dir, 'recovering-a')]) mkdirSync(folder)
  renameSync(path(dir, '2.db'), path(former, '2.db'))
  writeFileSync(path(dir, 'ensemble.json'), '{"version":2,"ids":[1]}')
  const refusal = { code: 'DAMAGED', message: /recovery may have been interrupted.*new directory/ }
  await t.throwsAsync(join({ dir }), refusal)
  await t.throwsAsync(restore(`${dir}.backup`, dir, { afterToken: 'none' }), refusal)
  for (const from of [dir, former])
    for (const name of readdirSync(from).filter((each) => each.includes('.db')))
      cpSync(path(from, name), path(`${dir}.new`, name))
  await recover(`${dir}.new`, 1, [2])
  assertKept(t, await open(t, { dir: `${dir}.new` }))
})

test('a running member gets no other address, and one that is moved first gets its new one', async (t) => {
  const ground = listed(t)
  const { addressOf, optionsOf } = ground
  const first = await open(t, optionsOf(1, [1]))
  const [, third] = await grow(t, ground)
  for (const id of [1, 3]) {
    const refused = first.replica.reconfigure({ add: { [id]: addressOf(9) } })
    await t.throwsAsync(refused, { code: 'BAD_ARGUMENTS', message: /runs at another address/ })
  }
  await third.close()
  await eventually('its link has ended', () => !first.replica.status().connected.includes(3))
  await first.replica.reconfigure({ add: { 3: addressOf(9) } })
  assertKept(t, await open(t, { ...optionsOf(3, [1]), listen: addressOf(9) }))
})

test('members with a wrong address in their list name it, and find each other through `peers`', async (t) => {
  const ground = listed(t)
  const { addressOf, optionsOf } = ground
  const first = await open(t, optionsOf(1, [1]))
  const [second, third] = await grow(t, ground)
  await second.close()
  await eventually('its link has ended', () => !first.replica.status().connected.includes(2))
  await first.replica.reconfigure({ add: { 2: addressOf(9) } })
  await Promise.all([first.close(), third.close()])
  const waiting = open(t, optionsOf(2, [1]))
  const warning = await warningOf(optionsOf(1, [1]))
  t.true(warning.includes(`it dials replica 2 at ${addressOf(9)}`), warning)
  t.regex(warning, /the right one in `peers`/)
  await open(t, optionsOf(1, [1, 2, 3]))
  assertKept(t, await waiting)
})
