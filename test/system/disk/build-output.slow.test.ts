// A data directory in a release folder or in the output of a build is refused, unless it has data.
import {
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { backup, restore } from '../../../lib/admin/index.js'
import { recover } from '../../../lib/app/tools/recover.js'
import { join as joinDirectory } from '../../../lib/index.js'
import { start } from '../../../lib/open/start.js'
import { Child, rootPath, temporaryDirectory, warningsLike } from '../../support.js'
import { Remote } from '../remote.js'

const CLI = rootPath('dist/module/cli.js')
const INSIDE = /inside the (build output|release folder) .* VIVARIUM_DIR/

/** Counts a start of a program that has changed to the directory `cwd`. */
async function countStart(
  t: ExecutionContext,
  cwd: string,
  dir?: string,
): Promise<{ starts: number; warns: boolean }> {
  const warnings = warningsLike(t, INSIDE)
  mkdirSync(cwd, { recursive: true })
  process.chdir(cwd)
  await using shared = await start({}, { VIVARIUM_DIR: dir }).finally(() =>
    process.chdir(rootPath()),
  )
  return {
    starts: await shared.store<number>('starts').add('all'),
    warns: (await warnings()).length > 0,
  }
}

/** Returns a project whose link `current` leads to the folder `release`. */
function deployed(t: ExecutionContext, release = 'releases/1'): string {
  const project = temporaryDirectory(t)
  mkdirSync(join(project, release), { recursive: true })
  symlinkSync(join(project, release), join(project, 'current'), 'junction')
  return project
}

/** The files of a data directory, apart from the one that every new directory has. */
function dataIn(dir: string): string[] {
  return existsSync(dir) ? readdirSync(dir).filter((name) => name !== '.gitignore') : []
}

for (const folder of ['.next/standalone', 'releases/1'])
  test.serial(`data in ${folder} opens, and survives if it is moved as advised`, async (t) => {
    const project = deployed(t)
    const [cwd, moved] = [join(project, folder), join(project, 'moved')]
    await countStart(t, cwd, moved)
    renameSync(moved, join(cwd, 'data'))
    t.deepEqual(await countStart(t, cwd), { starts: 2, warns: true })
    renameSync(join(cwd, 'data'), moved)
    rmSync(cwd, { recursive: true })
    t.deepEqual(await countStart(t, cwd, moved), { starts: 3, warns: false })
  })

test.serial('a new directory is refused by its real place, however it is named', async (t) => {
  const project = deployed(t)
  for (const folder of ['custom', '.next']) mkdirSync(join(project, folder))
  for (const file of ['package.json', 'custom/required-server-files.json'])
    writeFileSync(join(project, file), '{}')
  for (const link of ['.next/link', 'releases/1/link'])
    symlinkSync(temporaryDirectory(t), join(project, link), 'junction')
  const rows: [place: string | undefined, cwd: string, dir?: string][] = [
    ['build output', 'dist'],
    ['build output', 'custom/standalone'],
    ['build output', '.output/server', 'state'],
    ['build output', '.', 'build/test-data'],
    ['build output', '.', join(project, '.next/volume')],
    ['release folder', 'current'],
    ['release folder', 'releases/2/packages/api'],
    ['release folder', '.', join(project, 'current/var/data')],
    [undefined, '.cache/build/app'],
    [undefined, '.'],
    [undefined, 'dist', '../data'],
    [undefined, '.next', 'link'],
    [undefined, 'current', 'link/data'],
    [undefined, 'current', join(project, 'shared/data')],
    [undefined, 'without-link/releases/1', 'state'],
  ]
  for (const [place, cwd, dir] of rows) {
    const starting = countStart(t, join(project, cwd), dir)
    if (place === undefined) t.like(await starting, { warns: false }, `${cwd} ${dir}`)
    else await t.throwsAsync(starting, { code: 'BAD_ARGUMENTS', message: new RegExp(place) })
  }
  for (const dir of ['dist/data', '.next/volume', 'current/data'])
    t.deepEqual(dataIn(join(project, dir)), [])
})

test.serial('vivarium start refuses new data behind the link that it follows', async (t) => {
  const project = deployed(t, 'v1')
  const cwd = join(project, 'current')
  const library = pathToFileURL(rootPath('dist/module/index.js')).href
  writeFileSync(join(cwd, 'app.mjs'), `await (await import('${library}')).open()`)
  const args = ['start', 'app.mjs', '--workers', '1']
  const { code, stderr } = await Child.start(t, CLI, args, { cwd, env: { PWD: cwd } }).end()
  t.is(code, 1)
  t.regex(stderr, /inside the release folder \S+v1,/)
  t.deepEqual(dataIn(join(cwd, 'data')), [])
})

test.serial('vivarium serve refuses a new directory in a release', async (t) => {
  const dir = join(deployed(t), 'current/data')
  const server = Child.start(t, CLI, ['serve', '--dir', dir, '--client-port', '0'])
  const { code, stderr } = await server.end()
  t.not(code, 0)
  t.regex(stderr, INSIDE)
  t.deepEqual(dataIn(dir), [])
})

test.serial('a restore into a release is refused, and creates nothing', async (t) => {
  const project = deployed(t)
  const [dir, file] = [join(project, 'data'), join(project, 'backup')]
  await countStart(t, project, dir)
  await backup(dir, file)
  await t.throwsAsync(restore(file, join(project, 'current/var/data'), { afterToken: 'none' }), {
    code: 'BAD_ARGUMENTS',
    message: INSIDE,
  })
  t.deepEqual(readdirSync(join(project, 'current')), [])
})

test.serial('data that is in a release can be recovered', async (t) => {
  const project = deployed(t)
  const [first, dir] = [join(project, 'data'), join(project, 'releases/1/data')]
  const voters = await Promise.all([1, 2, 3].map(() => Remote.join(t, { dir: first, size: 3 })))
  await voters[0]!.call('create', '/kept', '')
  for (const voter of voters) await voter.call('sync')
  await Promise.all(voters.map((voter) => voter.call('close')))
  renameSync(first, dir)
  await recover(dir, 1, [2, 3])
  await using zk = await joinDirectory({ dir })
  t.truthy(await zk.exists('/kept'))
})
