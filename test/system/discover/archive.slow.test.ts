/**
 * The option `archive`, with real sockets and files. test/simulation/platform/ checks its rules
 * under faults.
 */
import { mkdirSync, readdirSync, renameSync, truncateSync, writeFileSync } from 'node:fs'
import { join as pathOf } from 'node:path'
import test from 'ava'
import { restore } from '../../../lib/admin/index.js'
import { DirectoryArchive } from '../../../lib/app/archive/directory-archive.js'
import { Listing } from '../../../lib/app/archive/listing.js'
import { startWorkers } from '../../../lib/cluster/index.js'
import { epochOf } from '../../../lib/core/protocol/zxid.js'
import { join } from '../../../lib/index.js'
import type { Archive } from '../../../lib/index.js'
import { start } from '../../../lib/open/start.js'
import { Child, eventually, rootPath, temporaryDirectory, warningsLike } from '../../support.js'
import type { Scope } from '../../support.js'
import { IS_THOROUGH } from '../../thorough.js'
import { Remote } from '../remote.js'
import { Service } from './service.js'

function backupsIn(archive: string): string[] {
  const names = readdirSync(archive).filter((name) => name.endsWith('.backup'))
  return names.sort().map((name) => pathOf(archive, name))
}

/** Returns an archive whose only instance has created `/kept`, and has ended. */
async function filledArchive(scope: Scope): Promise<string> {
  const archive = temporaryDirectory(scope)
  const zk = await new Service(scope).start('a', { archive, founders: 1 })
  await zk.create('/kept')
  await zk.drain()
  return archive
}

test.serial('an orderly end of all instances loses no write, and tokens grow', async (t) => {
  const archive = temporaryDirectory(t)
  const warnings = warningsLike(t, /without a last save|cannot save|new, empty|only copy/)
  const written = new Map<string, number>()
  for (let round = 0; round < (IS_THOROUGH ? 3 : 2); round++) {
    const all = await new Service(t).startAll('a b c', { archive })
    const { stat } = await all[0]!.create('/here', '', { ephemeral: true, stat: true })
    t.true([...written].every(([path, zxid]) => all[0]!.existsSync(path) && zxid < stat.czxid))
    const writing = all.map(async (zk) => {
      for (;;) {
        const made = await zk.create('/n-', '', { sequential: true, stat: true })
        written.set(made.path, made.stat.czxid)
      }
    })
    const [ended, before] = [Promise.allSettled(writing), written.size]
    await eventually('they write', () => written.size > before + 20)
    await Promise.all([...all.map((zk) => zk.close({ timeout: 10_000 })), ended])
  }
  t.deepEqual(
    (await warnings()).map((text) => text.includes('new, empty')),
    [true, true, true],
  )
})

test.serial('after a crash of all, a warning gives the age of the restored state', async (t) => {
  const archive = await filledArchive(t)
  const service = new Service(t)
  const options = await service.options('a', { archive, founders: 1 })
  await (await Remote.join(t, { ...options, discover: service.listed })).kill()
  const warnings = warningsLike(t, /restored from the archive is \d+ s old/)
  const zk = await new Service(t).start('b', { archive, founders: 1 })
  t.truthy(zk.existsSync('/kept'))
  t.is((await warnings()).length, 1)
})

test('an archive that is missing, damaged or of another service stops a founding', async (t) => {
  const archive = await filledArchive(t)
  const found = (more: object): Promise<unknown> =>
    new Service(t).start('a', { archive, founders: 1, ...more })
  await t.throwsAsync(found({ name: 'blog' }), { code: 'FOREIGN_CLUSTER', message: /"blog"/ })
  const prefixed: Archive = new DirectoryArchive(archive)
  prefixed.list = async () => readdirSync(archive).map((name) => `shop/${name}`)
  const readOnly: Archive = new DirectoryArchive(archive)
  readOnly.create = () => Promise.reject(new Error('read-only'))
  await Promise.all([
    t.throwsAsync(found({ archive: readOnly }), { code: 'STORAGE', message: /read-only/ }),
    t.throwsAsync(found({ archive: `${archive}/no` }), { code: 'STORAGE', message: /not exist/ }),
    t.throwsAsync(found({ archive: prefixed }), { code: 'STORAGE', message: /expected names/ }),
  ])
  truncateSync(backupsIn(archive).at(-1)!, 200)
  const before = readdirSync(archive)
  await t.throwsAsync(found({}), { code: 'DAMAGED', message: /\d\.backup/ })
  t.deepEqual(readdirSync(archive), before)
})

test.serial(
  'an empty archive begins with `first.backup`, once, and with no other file',
  async (t) => {
    const archive = temporaryDirectory(t)
    const found = () => new Service(t).start('a', { archive, founders: 1 })
    renameSync(backupsIn(await filledArchive(t)).at(-1)!, pathOf(archive, 'monday.backup'))
    await t.throwsAsync(found(), { code: 'FOREIGN_CLUSTER', message: /monday.*first\.backup/ })
    renameSync(pathOf(archive, 'monday.backup'), pathOf(archive, 'first.backup'))
    const zk = await found()
    await zk.create('/later')
    t.true(epochOf(zk.existsSync('/later')!.czxid) >= epochOf(zk.existsSync('/kept')!.czxid) + 1000)
    await zk.drain()
    t.truthy((await found()).existsSync('/later'))
  },
)

test.serial('one machine saves, and an empty directory does not replace that', async (t) => {
  const [archive, root] = [temporaryDirectory(t), temporaryDirectory(t)]
  const shared = await start({ dir: pathOf(root, 'first') }, { VIVARIUM_ARCHIVE: archive })
  await eventually('it has saved', () => backupsIn(archive).length > 0)
  await shared.zk.create('/last')
  await shared.close()
  const before = readdirSync(archive)
  const warnings = warningsLike(t, /cannot save to its archive: it has the data of the ensemble/)
  // Only a start without the option can found an ensemble beside the archive's data.
  await (await join({ dir: pathOf(root, 'empty') })).close()
  const empty = await join({ dir: pathOf(root, 'empty'), archive })
  await eventually('it warns', async () => (await warnings()).length > 0)
  await t.throwsAsync(empty.close(), { code: 'FOREIGN_CLUSTER' })
  t.deepEqual(readdirSync(archive), before)
  await restore(backupsIn(archive).at(-1)!, pathOf(root, 'restored'), { afterToken: 'none' })
  await using restored = await join({ dir: pathOf(root, 'restored') })
  t.truthy(restored.existsSync('/last'))
})

test('a service goes on without its archive, and saves when that is back', async (t) => {
  const archive = pathOf(temporaryDirectory(t), 'late')
  const dir = temporaryDirectory(t)
  await (await join({ dir })).close()
  await using zk = await join({ dir, archive })
  await eventually('it has failed', () => zk.replica.metrics()['archiveFailures']! > 0)
  await zk.create('/meanwhile')
  mkdirSync(archive)
  await eventually('it has saved', () => 'archiveAgeMs' in zk.replica.metrics(), 60_000)
  t.is(backupsIn(archive).length, 1)
})

test('the last save tolerates a short outage, and another process without the option', async (t) => {
  const [dir, service] = [temporaryDirectory(t), new Service(t)]
  const archive = new DirectoryArchive(dir)
  const options = await service.options('a', { founders: 1 })
  const zk = await service.join({ ...options, archive })
  const env = { VIVARIUM_SECRET: 'the secret of the test' }
  Child.start(t, rootPath('dist/module/cli.js'), ['watch', '/', '--dir', options.dir], { env })
  await eventually('the command has joined', () => zk.replica.status().sessions > 1)
  await zk.create('/last')
  let failures = 5
  archive.list = async () => (failures-- > 0 ? Promise.reject(new Error('503')) : readdirSync(dir))
  await zk.close()
  t.true(new Listing(readdirSync(dir)).hasEndedInOrder)
})

test.serial('workers without a listener for SIGTERM make the last save', async (t) => {
  const [archive, root] = [temporaryDirectory(t), temporaryDirectory(t)]
  const [exec, dir] = [pathOf(root, 'worker.mjs'), pathOf(root, 'data')]
  const program = `
    import { join } from ${JSON.stringify(rootPath('dist/module/index.js'))}
    const zk = await join(${JSON.stringify({ dir, archive })})
    process.send('ready')
    for (;;) await zk.setData('/', '')`
  writeFileSync(exec, program)
  await (await startWorkers({ exec, execArgv: [], workers: 2, stopTimeout: 60_000 })).close()
  t.true(new Listing(readdirSync(archive)).hasEndedInOrder)
})

test('a wrong value of the option is refused, and a URL is not shown', async (t) => {
  for (const archive of ['', 7, {}, 's3://ann:hidden@bucket'])
    await t.throwsAsync(join({ dir: temporaryDirectory(t), archive: archive as never }), {
      code: 'BAD_ARGUMENTS',
      message: /^option 'archive' must be a directory(?!.*hidden)/,
    })
})
