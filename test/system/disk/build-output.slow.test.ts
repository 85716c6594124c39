// A relative data directory in the output of a build is refused, unless it has data.
import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { start } from '../../../lib/open/start.js'
import { rootPath, temporaryDirectory, warningsLike } from '../../support.js'

/** Counts a start of a program that has changed to the directory `cwd`. */
async function countStart(
  t: ExecutionContext,
  cwd: string,
  dir?: string,
): Promise<{ starts: number; warns: boolean }> {
  const warnings = warningsLike(t, /inside the build output .* VIVARIUM_DIR/)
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

test.serial('data that is moved as the warning says survives the next build', async (t) => {
  const project = temporaryDirectory(t)
  const [cwd, moved] = [join(project, '.next/standalone'), join(project, 'moved')]
  await countStart(t, cwd, join(cwd, 'data'))
  t.deepEqual(await countStart(t, cwd), { starts: 2, warns: true })
  renameSync(join(cwd, 'data'), moved)
  rmSync(join(project, '.next'), { recursive: true })
  t.deepEqual(await countStart(t, cwd, moved), { starts: 3, warns: false })
})

test.serial(
  'only a directory that the working directory puts into a build is refused',
  async (t) => {
    const project = temporaryDirectory(t)
    for (const folder of ['custom', '.next']) mkdirSync(join(project, folder))
    for (const file of ['package.json', 'custom/required-server-files.json'])
      writeFileSync(join(project, file), '{}')
    symlinkSync(temporaryDirectory(t), join(project, '.next/link'), 'junction')
    const rows: [isRefused: boolean, cwd: string, dir?: string][] = [
      [true, 'dist'],
      [true, 'custom/standalone'],
      [true, '.output/server', 'state'],
      [false, '.cache/build/app'],
      [false, '.'],
      [false, '.', 'build/test-data'],
      [false, 'dist', '../data'],
      [false, '.next', 'link'],
      [false, '.next', join(project, '.next/volume')],
    ]
    for (const [isRefused, cwd, dir] of rows) {
      const starting = countStart(t, join(project, cwd), dir)
      if (isRefused)
        await t.throwsAsync(starting, { code: 'BAD_ARGUMENTS', message: /inside the build output/ })
      else t.like(await starting, { warns: false }, `${cwd} ${dir}`)
    }
  },
)
