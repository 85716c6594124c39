// The tables of lessons and of advice name tests; a test that was renamed or removed must not stay
// in them.
import test from 'ava'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { faultsOf, root, textOf } from './named-tests.js'

/** Below this heading a row says why there is no test. */
const WITHOUT_TESTS = '## What has no place here, or not yet'

interface Row {
  readonly lesson: string
  /** The cell with the tests. */
  readonly tests: string
}

function rowsOf(page: string): Row[] {
  const rows = page
    .split('\n')
    .filter((line) => line.startsWith('| ') && !line.startsWith('| what'))
  return rows.map((line) => {
    const cells = line.split('|').map((cell) => cell.trim())
    return { lesson: cells[1] ?? '', tests: cells.at(-2) ?? '' }
  })
}

test('every lesson names a test that exists', (t) => {
  const [page = ''] = readFileSync(join(root, 'docs/internals/lessons.md'), 'utf8').split(
    WITHOUT_TESTS,
  )
  const rows = rowsOf(page)
  t.true(rows.length > 50)
  for (const row of rows) t.deepEqual(faultsOf(row.tests, textOf), [], row.lesson)
})

test('every lesson without a test gives a reason', (t) => {
  const [, page = ''] = readFileSync(join(root, 'docs/internals/lessons.md'), 'utf8').split(
    WITHOUT_TESTS,
  )
  const rows = rowsOf(page)
  t.true(rows.length > 0)
  for (const { lesson, tests } of rows) t.regex(tests, /^no /, lesson)
})

test('the check reports a missing file, a missing title and a row without a test', (t) => {
  const texts: Readonly<Record<string, string>> = { 'a.ts': "test('one')", 'b.txt': '' }
  const faults = (tests: string): string[] => faultsOf(tests, (file) => texts[file])
  t.deepEqual(faults('`a.ts` “one”, `b.txt`'), [])
  t.deepEqual(faults('`a.ts` “one”, “two”'), ['a.ts has no “two”'])
  t.deepEqual(faults('`a.ts`'), ['no test of a.ts is named'])
  t.deepEqual(faults('`c.txt`, `d.ts` “x”'), ['c.txt does not exist', 'd.ts does not exist'])
  t.deepEqual(faults('none'), ['no test is named'])
})

test('every row of the advice names a test that exists, or a reason', (t) => {
  const page = readFileSync(join(root, 'docs/internals/advice.md'), 'utf8')
  const rows = page.split('\n').filter((line) => line.startsWith('| “'))
  const tests = rows.map((row) => row.split('|').at(-2)?.trim() ?? '')
  t.true(tests.length > 20)
  for (const cell of tests) if (!cell.startsWith('none: ')) t.deepEqual(faultsOf(cell, textOf), [])
})
