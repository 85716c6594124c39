// docs/internals/advice.md lists every message that tells people to touch files, processes or members, with a test that follows it.
import test from 'ava'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { faultsOf, root, textOf } from './named-tests.js'

const VERBS =
  'remove delete wipe move copy restore recover start restart stop end kill run repeat replace join upgrade'
const VERB = VERBS.split(' ')
  .map((verb) => `[${verb[0]}${verb[0]?.toUpperCase()}]${verb.slice(1)}`)
  .join('|')
/** An imperative at the beginning of a text, a sentence or a clause. */
const ADVICE = new RegExp(
  `(?:[:;,.] |(?:^|[ (])['\`]|\\b(?:or|[Tt]hen|[Oo]therwise|[Nn]ever) )(?:${VERB}) (?!needs |of |must |takes |was |had |is |as |or |- )[a-z\`\\\\$-]`,
)
/** Comments, and the descriptions of commands and options. */
const NO_MESSAGE = /^\s*(\/\/|\/?\*|summary:)|\bhelp: /
/** These folders have no real files or processes. */
const HARMLESS = /^(testing|admin\/page)\//

const page = readFileSync(join(root, 'docs/internals/advice.md'), 'utf8')
const rows = page
  .split('\n')
  .filter((line) => line.startsWith('| “'))
  .map((line) => line.split('|').map((cell) => cell.trim()))
const quotes = rows.flatMap(([, cell = '']) =>
  Array.from(cell.matchAll(/“([^”]+)”/g), ([, quote = '']) => quote),
)
const lines = readdirSync(join(root, 'lib'), { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.ts') && !HARMLESS.test(name))
  .flatMap((name) => {
    const text = readFileSync(join(root, 'lib', name), 'utf8').replaceAll('\\`', '`')
    return text.split('\n').map((line) => ({ name, line }))
  })
  .filter(({ line }) => !NO_MESSAGE.test(line))

test('every message with advice on files, processes or members has a row in docs/internals/advice.md', (t) => {
  const unlisted = lines.filter(
    ({ line }) => ADVICE.test(line) && !quotes.some((quote) => line.includes(quote)),
  )
  t.deepEqual(unlisted, [])
})

test('every row quotes a message that exists, and names a test that exists', (t) => {
  t.true(rows.length > 20)
  const gone = quotes.filter((quote) => !lines.some(({ line }) => line.includes(quote)))
  t.deepEqual(gone, [])
  for (const row of rows) {
    const tests = row.at(-2) ?? ''
    if (!tests.startsWith('none: ')) t.deepEqual(faultsOf(tests, textOf), [], row[1])
  }
})

test('no message tells people to remove files', (t) => {
  const removal = /\b(remove|delete|wipe) (it\b|them\b|what |(the|its|this|that) (dir|file|data))/i
  const found = lines.filter(({ line }) => removal.test(line))
  t.deepEqual(found, [])
})

test('the search finds advice, and passes over code', (t) => {
  const advice = ['`${path} is bad; remove it`', "  'Start it again'", '`bad. Run `x` again`']
  for (const line of advice) t.regex(line, ADVICE)
  for (const line of ['const { start, end } = tail', "'restore needs --dir'"])
    t.notRegex(line, ADVICE)
})
