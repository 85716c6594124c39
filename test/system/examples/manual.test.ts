// The manual fits the package. recipes.test.ts runs its programs, which takes longer.
import test from 'ava'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as recipes from '../../../lib/recipes/index.js'
import { linksOf, pages, readPage } from '../../repository/pages.js'
import { rootPath } from '../../support.js'
import { PROGRAMS, project } from './manual.js'
import { withCompiler } from '../../systems.js'

const USERS_PAGES = pages().filter((page) => /^(README|CHANGELOG|docs\/(?!internals\/))/.test(page))

test('every recipe has a program in the API reference', (t) => {
  const shown = pages()
    .filter((page) => page.startsWith('docs/api/'))
    .flatMap((page) => [...readPage(page).matchAll(/import \{ (.*) \} from 'vivarium\/recipes'/g)])
    .flatMap(([, names = '']) => names.split(', '))
  t.deepEqual(
    Object.keys(recipes).filter((name) => name !== 'DELETE' && !shown.includes(name)),
    [],
  )
})

withCompiler('the programs of the manual fit the types', (t) => {
  t.timeout(120_000)
  const cwd = project(t)
  const files = PROGRAMS.map(({ title, code }) => {
    const name = `${title.replaceAll(/\W+/g, '-')}.mjs`
    writeFileSync(join(cwd, name), code)
    return name
  })
  const flags =
    '--allowJs --checkJs --strict false --skipLibCheck --module nodenext --noEmit --types node'
  const args = [rootPath('node_modules/typescript/bin/tsc'), ...flags.split(' '), ...files]
  const { status, stdout } = spawnSync(process.execPath, args, { cwd, encoding: 'utf8' })
  t.is(status, 0, stdout)
})

test('the manual installs the present version, and the changelog begins with it', (t) => {
  const { version } = JSON.parse(readPage('package.json'))
  const named = USERS_PAGES.flatMap((page) => readPage(page).match(/vivarium-[\d.]+\.tgz/g) ?? [])
  t.deepEqual([...new Set(named)], [`vivarium-${version}.tgz`])
  t.is(/^## (\d.*)$/m.exec(readPage('CHANGELOG.md'))?.[1], version)
  t.is(JSON.parse(readPage('package-lock.json')).version, version)
})

test("the indexes name every users' page", (t) => {
  const linked = ['README.md', 'docs/README.md', 'docs/reference/recipes.md'].flatMap((page) =>
    linksOf(page, readPage(page)).map(({ file }) => file),
  )
  t.deepEqual(
    // The generated reference has indexes of its own.
    USERS_PAGES.filter((page) => !/^(README|docs\/api\/)/.test(page) && !linked.includes(page)),
    [],
  )
})

test("users' pages name no tests, commits or tickets of other projects", (t) => {
  const internal = /[`/]test\/|`(?=[a-f]*\d)[\da-f]{7}`|\b(?:ZOOKEEPER|CURATOR|KAFKA|GH)-\d+/g
  for (const page of USERS_PAGES) t.is(readPage(page).match(internal), null, page)
})
