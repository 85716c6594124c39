import test from 'ava'
import { shellQuote } from '../../../lib/core/base/shell-quote.js'

test('a path stays one word of text in an advised command', (t) => {
  t.deepEqual(['/srv/data', 'C:\\data', 'C:\\my data', '/a;b', "/it's $HOME"].map(shellQuote), [
    '/srv/data',
    'C:\\data',
    '"C:\\my data"',
    '"/a;b"',
    "'/it'\\''s $HOME'",
  ])
})

test('a backslash needs single quotes at the end, or doubled after the beginning', (t) => {
  for (const path of ['/a b\\', '/a\\\\b', '/a!']) t.is(shellQuote(path), `'${path}'`)
  for (const path of ['\\\\host\\share', 'a C:\\data']) t.is(shellQuote(path), `"${path}"`)
})
