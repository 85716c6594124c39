/**
 * An archive whose storage misbehaves, or whose operator makes a mistake, with real files and
 * processes.
 */
import { execFile, execFileSync } from 'node:child_process'
import { once } from 'node:events'
import {
  cpSync,
  existsSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join as pathOf } from 'node:path'
import { promisify } from 'node:util'
import test from 'ava'
import { restore } from '../../../lib/admin/index.js'
import type { ArchiveReport } from '../../../lib/app/archive/archive-report.js'
import { Listing } from '../../../lib/app/archive/listing.js'
import { writeLastBackup } from '../../../lib/app/archive/last-backup.js'
import { join } from '../../../lib/index.js'
import type { JoinOptions, Session } from '../../../lib/index.js'
import { HAS_PROC, IS_WINDOWS } from '../../../lib/shell/platform/system.js'
import { eventually, rootPath, temporaryDirectory, warningsLike } from '../../support.js'
import type { Scope } from '../../support.js'
import { Service } from './service.js'
import { vivarium } from '../../parts/cli/support.js'
import { unlocked } from '../../parts/admin/support.js'

const execute = promisify(execFile)
const CLI = rootPath('dist/module/cli.js')
const listingOf = (archive: string): Listing => new Listing(readdirSync(archive))

function runProgram(
  text: string,
  flags: string[] = [],
): Promise<{ stdout: string; stderr: string }> {
  const program = text.replaceAll("from '/", `from '${new URL('../../../', import.meta.url).href}`)
  const options = { timeout: 100_000, killSignal: 'SIGKILL' } as const
  return execute(process.execPath, [...flags, '--input-type=module', '-e', program], options)
}

async function write(options: JoinOptions, path: string): Promise<void> {
  await using zk = await join(options)
  await zk.create(path)
}

function copy(from: string, to: string): void {
  cpSync(from, to, { recursive: true, filter: (file) => !lstatSync(file).isSocket() })
}

async function archiveStatusOf(scope: Scope, zk: Session): Promise<() => Promise<ArchiveReport>> {
  const server = createServer(unlocked(zk)).listen(0, '127.0.0.1')
  scope.teardown(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/status`
  return async () => ((await (await fetch(url)).json()) as { archive: ArchiveReport }).archive
}

for (const canSpawn of IS_WINDOWS ? [] : [true, false]) {
  const outcome = canSpawn ? 'and the process can exit' : 'also without a child process'
  test(`a hanging directory leaves libuv's threads to the program, ${outcome}`, async (t) => {
    const dir = temporaryDirectory(t)
    // To open a FIFO blocks like a hard mount whose server is down.
    execFileSync('mkfifo', [pathOf(dir, 'hangs')])
    const { stdout } = await runProgram(`
      import { openSync } from 'node:fs'
      import { readdir } from 'node:fs/promises'
      import { DirectoryArchive } from '/lib/app/archive/directory-archive.js'
      import { FileCalls } from '/lib/app/archive/file-calls.js'
      import { Transfers } from '/lib/app/archive/transfers.js'
      const dir = ${JSON.stringify(dir)}
      const archive = new DirectoryArchive(dir, new FileCalls(${canSpawn}))
      const files = new Transfers(archive, new AbortController().signal, { path: dir })
      const hang = async () => {
        await files.list().catch(() => {})
        new Transfers(archive, AbortSignal.timeout(500), { path: dir }).read('hangs').catch(() => {})
      }
      await Promise.all(Array.from({ length: 9 }, hang))
      await new Promise((resolve) => setTimeout(resolve, 1000))
      console.log(...(await readdir(dir)))
      if (!${canSpawn}) openSync(dir + '/hangs', 'r+')
      await files.create('later', 'works')
      console.log(await files.read('later'))
      if (${canSpawn}) files.read('hangs').catch(() => {})
      setTimeout(() => process.exit(), 200)`)
    t.is(stdout, 'hangs\nworks\n')
  })
}

test("a directory can be claimed under Node's permission model", async (t) => {
  const dir = temporaryDirectory(t)
  const isStable = process.allowedNodeEnvironmentFlags.has('--permission')
  const flag = isStable ? '--permission' : '--experimental-permission'
  const program = `
    import { DirectoryArchive } from '/lib/app/archive/directory-archive.js'
    import { Transfers } from '/lib/app/archive/transfers.js'
    const path = ${JSON.stringify(dir)}
    const files = new Transfers(new DirectoryArchive(path), new AbortController().signal, { path })
    console.log(await files.create('claim', 'text'), await files.read('claim'))`
  const { stdout } = await runProgram(program, [flag, '--allow-fs-read=*', '--allow-fs-write=*'])
  t.is(stdout, 'true text\n')
})

/** Runs a service that writes, loses its archive, and then runs `ending`. */
function loseArchive(scope: Scope, archive: string, ending: string): ReturnType<typeof runProgram> {
  return runProgram(`
    import { renameSync } from 'node:fs'
    import { gracefulShutdown, open } from '/module/index.js'
    const archive = ${JSON.stringify(archive)}
    const shared = await open({ dir: ${JSON.stringify(temporaryDirectory(scope))}, archive })
    renameSync(archive, archive + '.away')
    await shared.zk.create('/last')
    ${ending}`)
}

function newArchive(scope: Scope): string {
  const archive = pathOf(temporaryDirectory(scope), 'archive')
  mkdirSync(archive)
  return archive
}

for (const [name, ending, stdout] of [
  [
    '`drain`',
    'await shared.drain().catch(({ code }) => { console.log(code); process.exitCode = 1 })',
    'STORAGE\n',
  ],
  ['a `drain` that nobody awaits', 'void shared.drain()', ''],
  ['a `close` that nobody awaits', "void shared.store('s').set('k', 1); void shared.close()", ''],
  [
    '`gracefulShutdown`',
    "gracefulShutdown(shared, { cleanup: () => console.log('clean') })()",
    'clean\n',
  ],
] as const)
  test(`a failed last save fails ${name}`, async (t) => {
    t.like(await t.throwsAsync(loseArchive(t, newArchive(t), ending)), { code: 1, stdout })
  })

test('the last save outlasts a short failure of the archive', async (t) => {
  const archive = newArchive(t)
  const back = "setTimeout(() => renameSync(archive + '.away', archive), 3000)"
  await loseArchive(t, archive, `${back}; await shared.close()`)
  t.true(listingOf(archive).hasEndedInOrder)
})

test.serial('an empty archive that is read-only stops a founding', async (t) => {
  const refuse = (): Promise<never> => Promise.reject(new Error('EACCES'))
  const archive = { list: async () => [], get: refuse, create: refuse, delete: refuse }
  const founding = new Service(t).start('a', { archive, founders: 1 })
  await t.throwsAsync(founding, { code: 'STORAGE', message: /EACCES/ })
})

test.serial('a disk snapshot keeps a copy of the newer backup, and goes on saving', async (t) => {
  const [archive, root] = [temporaryDirectory(t), temporaryDirectory(t)]
  const [dir, snapshot] = [pathOf(root, 'data'), pathOf(root, 'snapshot')]
  const warnings = warningsLike(t, /archive/)
  await write({ dir, archive }, '/yesterday')
  copy(dir, snapshot)
  await write({ dir, archive }, '/today')
  for (let run = 0; run < 6; run++) await write({ dir: snapshot, archive }, `/later${run}`)
  t.deepEqual(
    (await warnings()).map((text) => text.includes('older copy')),
    [true],
  )
  const { kept, newestBackup } = listingOf(archive)
  for (const [name, path] of [
    [kept[0]!, '/today'],
    [newestBackup!.name, '/later5'],
  ] as const) {
    await restore(pathOf(archive, name), pathOf(root, path), { afterToken: 'none' })
    await using zk = await join({ dir: pathOf(root, path) })
    t.truthy(zk.existsSync(path))
  }
})

test.serial('a last save does not wait for a replica that still runs', async (t) => {
  const [dir, file] = [temporaryDirectory(t), pathOf(temporaryDirectory(t), 'backup')]
  {
    await using _ = await join({ dir })
    for (const id of [undefined, 1])
      await t.throwsAsync(writeLastBackup(dir, file, id), { code: 'SLOT_TAKEN' })
  }
  t.like(await writeLastBackup(dir, file, undefined), { id: 1, isStopped: true })
})

test.serial('three voters in one directory end in order', async (t) => {
  const [archive, dir] = [temporaryDirectory(t), temporaryDirectory(t)]
  for (const run of [1, 2]) {
    const program = `
      import { join } from '/module/index.js'
      const zk = await join(${JSON.stringify({ dir, archive, size: 3 })})
      await zk.create('/run-', '', { sequential: true })
      const count = () => zk.getChildrenSync('/').children.filter((name) => name.startsWith('run-')).length
      while (count() < ${3 * run}) await new Promise((resolve) => setTimeout(resolve, 20))
      await zk.close()`
    const results = await Promise.all([1, 2, 3].map(() => runProgram(program)))
    t.notRegex(results.map(({ stderr }) => stderr).join(), /archive/)
    t.like(listingOf(archive), { generation: 1, kept: [], hasEndedInOrder: true })
  }
})

test.serial(
  'a new report adds no file to the directory, which would make `rm -r` fail',
  async (t) => {
    const [archive, dir] = [pathOf(temporaryDirectory(t), 'late'), temporaryDirectory(t)]
    const file = pathOf(dir, 'archiving-report.json')
    // Only a directory that has data starts without its archive.
    await write({ dir }, '/earlier')
    await using _ = await join({ dir, archive })
    await eventually('there is a report', () => existsSync(file))
    // With a second name, a file that replaces this one cannot get the same inode.
    linkSync(file, pathOf(dir, 'first'))
    const before = readFileSync(file, 'utf8')
    mkdirSync(archive)
    await eventually('it has changed', () => readFileSync(file, 'utf8') !== before)
    t.is(statSync(file).nlink, 2)
  },
)

test.serial('`join` resolves when the state file is written, so `rm -r` can follow', async (t) => {
  const [archive, dir] = [temporaryDirectory(t), temporaryDirectory(t)]
  const { stdout } = await runProgram(`
    import fs from 'node:fs'
    import { syncBuiltinESMExports } from 'node:module'
    import { join } from '/module/index.js'
    const { rename } = fs.promises
    fs.promises.rename = async (...paths) => {
      await new Promise((resolve) => setTimeout(resolve, 200))
      return rename(...paths)
    }
    syncBuiltinESMExports()
    const startedAt = performance.now()
    const zk = await join(${JSON.stringify({ dir, archive })})
    // On a very busy machine, join may have reached the limit of its wait.
    console.log(fs.existsSync(${JSON.stringify(pathOf(dir, 'archiving-state.json'))}) || performance.now() - startedAt >= 1000)
    await zk.close()`)
  t.is(stdout, 'true\n')
})

if (HAS_PROC)
  test.serial('a directory that is deleted, put back and moved is still saved', async (t) => {
    const [archive, root] = [temporaryDirectory(t), temporaryDirectory(t)]
    const dir = pathOf(root, 'data')
    const warnings = warningsLike(t, /archive/)
    const zk = await join({ dir, archive })
    t.teardown(() => zk.close())
    await eventually(
      'it has saved',
      () =>
        zk.replica.metrics().archiveAgeMs !== undefined &&
        !existsSync(pathOf(dir, 'archiving-1')) &&
        existsSync(pathOf(dir, 'archiving-report.json')),
      60_000,
    )
    rmSync(dir, { recursive: true })
    const isBack = (name: string): boolean => existsSync(pathOf(dir, name))
    await eventually('it is back', () => ['1.db', 'archiving-1.lock'].every(isBack), 60_000)
    await eventually('it serves', () => zk.replica.status().established, 60_000)
    renameSync(dir, pathOf(root, 'moved'))
    const { stat } = await zk.create('/moved', '', { stat: true })
    await zk.close()
    t.true(listingOf(archive).newestBackup!.zxid >= stat.czxid)
    t.deepEqual(await warnings(), [])
  })

test.serial('a restore of the newest backup takes over without a copy, and warns', async (t) => {
  const [archive, root] = [temporaryDirectory(t), temporaryDirectory(t)]
  await write({ dir: pathOf(root, 'old'), archive }, '/old')
  await restore(pathOf(archive, listingOf(archive).newestBackup!.name), pathOf(root, 'new'), {
    afterToken: 'none',
  })
  const warnings = warningsLike(t, /takes the archive over/)
  await write({ dir: pathOf(root, 'new'), archive }, '/new')
  t.is((await warnings()).length, 1)
  t.like(listingOf(archive), { generation: 2, kept: [], hasEndedInOrder: true })
})

test.serial('processes of an empty directory begin with the data of their archive', async (t) => {
  const [archive, root] = [temporaryDirectory(t), temporaryDirectory(t)]
  await write({ dir: pathOf(root, 'old'), archive }, '/old')
  for (const name of ['._00000001.claim', '._x.backup']) writeFileSync(pathOf(archive, name), '')
  const options = { dir: pathOf(root, 'new'), archive, size: 3 }
  const program = `
    import { join } from '/module/index.js'
    const zk = await join(${JSON.stringify(options)})
    console.log(zk.existsSync('/old') !== null)
    await zk.create('/new-', '', { sequential: true })
    await zk.close()`
  const results = await Promise.all([1, 2, 3].map(() => runProgram(program)))
  t.is(results.map(({ stdout }) => stdout).join(''), 'true\n'.repeat(3))
  t.like(listingOf(archive), { generation: 2, kept: [] })
  await using again = await join(options)
  t.is(again.getChildrenSync('/').children.filter((name) => name.startsWith('new-')).length, 3)
})

test.serial(
  'tokens grow after a rollback of the archive, beside the former directory',
  async (t) => {
    const [archive, snapshot, service] = [
      temporaryDirectory(t),
      temporaryDirectory(t),
      new Service(t),
    ]
    const tokenOf = async (name: string, more: Partial<JoinOptions>): Promise<number> => {
      service.listed = []
      const zk = await service.start(name, { archive, ...more })
      const { stat } = await zk.create(`/${name}`, '', { stat: true })
      await zk.drain()
      return stat.czxid
    }
    await tokenOf('a', { founders: 1 })
    copy(archive, snapshot)
    const lost = await tokenOf('b', { founders: 1 })
    rmSync(archive, { recursive: true })
    copy(snapshot, archive)
    const warnings = warningsLike(t, /another secret.*rolled back/)
    t.true((await tokenOf('c', { founders: 1, secret: 'another secret of the test' })) > lost)
    t.is((await warnings()).length, 1)
  },
)

test.serial(
  '`/status` and `vivarium status` show a failure, and then the last backup',
  async (t) => {
    const [archive, dir] = [pathOf(temporaryDirectory(t), 'late'), temporaryDirectory(t)]
    await write({ dir }, '/earlier')
    await using zk = await join({ dir, archive })
    const shown = await archiveStatusOf(t, zk)
    const says = async (pattern: RegExp): Promise<boolean> =>
      pattern.test((await vivarium(['status', '--dir', dir])).stderr)
    await eventually(
      'it fails',
      () => says(/no known backup[^]*backups fail: .*does not exist/),
      60_000,
    )
    t.regex((await shown()).failure!, /does not exist/)
    t.is((await vivarium(['status', '--dir', dir])).code, 1)
    mkdirSync(archive)
    await eventually('it has saved', () => says(/last backup in the archive is \d+ s old/), 60_000)
    t.like(await shown(), { lastBackup: listingOf(archive).newestBackup!.name, failure: undefined })
  },
)

test.serial('an instance that does not lead shows the last backup too', async (t) => {
  const archive = temporaryDirectory(t)
  const all = await new Service(t).startAll('a b', { archive, founders: 2 })
  await eventually('it has saved', () => listingOf(archive).newestBackup !== undefined, 60_000)
  const shown = await archiveStatusOf(
    t,
    all.find((zk) => zk.replica.status().role !== 'leading')!,
  )
  await eventually('it has looked', async () => (await shown()).savedAt !== undefined)
  t.is((await shown()).failure, undefined)
})

test.serial('`vivarium serve` saves to the archive', async (t) => {
  const [archive, dir] = [temporaryDirectory(t), temporaryDirectory(t)]
  const env = { VIVARIUM_ARCHIVE: archive }
  const serving = execute(process.execPath, [CLI, 'serve', '--dir', dir, '--client-port', '0'], {
    env,
  })
  await eventually(
    'it has saved',
    () => listingOf(archive).newestBackup !== undefined,
    60_000,
  ).finally(() => serving.child.kill())
  await Promise.allSettled([serving])
  t.truthy(listingOf(archive).newestBackup)
})
