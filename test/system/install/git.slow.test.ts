/** A data directory inside the git repository of a user. */
import { execFileSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join as path } from 'node:path'
import test from 'ava'
import { join } from '../../../lib/index.js'
import { temporaryDirectory } from '../../support.js'

test("git ignores the library's files in a new directory, and sees those of the user", async (t) => {
  const cwd = temporaryDirectory(t)
  const git = (...args: string[]): string => execFileSync('git', args, { cwd, encoding: 'utf8' })
  git('init', '--quiet')
  const zk = await join({ dir: path(cwd, 'data') })
  t.teardown(() => zk.close())
  const own = ['1.json', '2024-sales.db', 'seed.json', 'users.db'].map((name) => `data/${name}`)
  for (const name of [...own, 'data/4294967295.db']) writeFileSync(path(cwd, name), '')
  const seen = git('ls-files', '--others', '--exclude-per-directory=.gitignore')
  t.deepEqual(seen.trim().split('\n'), own)
})

test('a directory that exists gets no .gitignore', async (t) => {
  const dir = temporaryDirectory(t)
  await (await join({ dir })).close()
  t.false(existsSync(path(dir, '.gitignore')))
})
