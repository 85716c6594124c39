// Tidiness that no linter checks: the documentation names only files that exist, the library has no
// unfinished work and no unexplained exceptions to lint, and no test passes by doing nothing.
import test from 'ava'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { pages } from './pages.js'

const root = fileURLToPath(new URL('../../../', import.meta.url))

/**
 * Words that mark unfinished work, and comments that switch a check off without naming one rule and
 * a reason.
 */
const EXCUSES =
  /\b(TODO|FIXME|XXX|HACK)\b|(oxlint|eslint)-disable(?!(-next-line)? [\w/-]+ -- \S+ \S+)|@ts-(ignore|nocheck|expect-error)/

/** A path in backticks, such as the one of this file; patterns with `*` or `<…>` are not paths. */
const NAMED_PATH = /`((?:lib|test|docs|examples|benchmarks|\.ci)\/[\w./-]*)`/g

/** An assertion that cannot fail, or a log line in place of a skipped test. */
const EMPTY_PASS = /\bt\.pass\(|\breturn t\.log\(|\bt\.log\(.skip/

/** The body of a test, after its indentation. */
const TEST_BODY = /^( *)\S.*\(t\) => \{\n([^]*?)^\1\}/gm

function sourcesOf(folder: string): string[] {
  return readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts'))
    .map((name) => join(folder, name))
}

function missingPaths(text: string): string[] {
  const named = [...text.matchAll(NAMED_PATH)].map(([, path = '']) => path)
  return named.filter((path) => !existsSync(join(root, path)))
}

/** Returns the code with which a test could pass without having run. */
function emptyPasses(text: string): string[] {
  const earlyReturns = [...text.matchAll(TEST_BODY)].flatMap(([, outer = '', body = '']) => {
    const indent = `${outer}  `
    const guard = `^${indent}if \\(.*\\)(?: |(?: \\{)?\\n(?:${indent} .*\\n)*?${indent}  )return$`
    return body.match(new RegExp(guard, 'gm')) ?? []
  })
  return [...text.split('\n').filter((line) => EMPTY_PASS.test(line)), ...earlyReturns]
}

test('every path that the documentation names exists', (t) => {
  for (const file of pages()) {
    t.deepEqual(missingPaths(readFileSync(join(root, file), 'utf8')), [], file)
  }
})

test('each folder of the library has a folder of tests with its name', (t) => {
  const layers = ['app', 'core', 'shell']
  const folders = ['', ...layers]
    .flatMap((layer) => readdirSync(join(root, 'lib', layer), { withFileTypes: true }))
    .filter((entry) => entry.isDirectory() && !layers.includes(entry.name))
    .map(({ name }) => name)
  const recipes = readdirSync(join(root, 'lib/recipes')).filter((name) => !name.includes('.'))
  for (const folder of [...folders, ...recipes.map((name) => `recipes/${name}`)])
    t.true(existsSync(join(root, 'test/parts', folder)), folder)
})

test('a path that does not exist is found', (t) => {
  const text = 'See `lib/core/base/heap.ts`, `lib/gone.ts`, `lib/`.'
  t.deepEqual(missingPaths(text), ['lib/gone.ts'])
})

test('the library has no unfinished work and gives a reason for each exception to lint', (t) => {
  for (const file of sourcesOf('lib')) {
    const lines = readFileSync(join(root, file), 'utf8').split('\n')
    t.deepEqual(
      lines.filter((line) => EXCUSES.test(line)),
      [],
      file,
    )
  }
})

test('every file of the library begins with a header comment', (t) => {
  const silent = sourcesOf('lib').filter((file) => {
    // A command's first line is its shebang.
    const text = readFileSync(join(root, file), 'utf8').replace(/^#!.*\n/, '')
    return !text.startsWith('/**') && !text.startsWith('//')
  })
  t.deepEqual(silent, [])
})

test('the check recognises markers of unfinished work and suppression comments', (t) => {
  for (const line of ['// TODO', '// oxlint-disable-next-line no-console', '// @ts-ignore']) {
    t.regex(line, EXCUSES)
  }
  t.regex('// oxlint-disable -- all rules are off', EXCUSES)
  t.notRegex('// oxlint-disable max-lines -- one state machine', EXCUSES)
  t.notRegex('const methodToDo = hackney', EXCUSES)
})

test('no test passes by doing nothing', (t) => {
  // This file has examples of such tests.
  const files = sourcesOf('test').filter((file) => !file.endsWith('tidy.test.ts'))
  const found = files.flatMap((file) =>
    emptyPasses(readFileSync(join(root, file), 'utf8')).map((code) => `${file}: ${code.trim()}`),
  )
  t.deepEqual(found, [], 'assert a result, or declare the test with `canRun ? test : test.skip`')
})

test('the check recognises an empty assertion and an early return, but not that of a listener', (t) => {
  const countIn = (body: string): number => emptyPasses(`test('a', (t) => {\n${body}\n})\n`).length
  t.is(countIn('  t.pass()'), 1)
  t.is(countIn("  if (!cc) return t.log('no compiler')"), 1)
  t.is(countIn('  if (!cc) return'), 1)
  t.is(countIn('  if (!cc) {\n    note()\n    return\n  }'), 1)
  t.is(countIn('  on(() => {\n    if (done) return\n  })'), 0)
})
