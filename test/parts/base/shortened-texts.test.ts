/** Long or binary values do not fill a message. */
import test from 'ava'
import { brief, escaped } from '../../../lib/core/base/brief.js'
import { explain } from '../../../lib/core/base/explanation.js'

test('thrown bytes are explained by their number, and a list by its first twenty items', (t) => {
  const zeros = (length: number) => Array.from({ length }, () => 0)
  t.is(explain({ cause: new Uint16Array(3) }), '{ cause: (6 bytes) }')
  t.is(explain(zeros(20)), `[${zeros(20).join(', ')}]`)
  t.is(explain(zeros(21)), `[${zeros(20).join(', ')}, and 1 more]`)
})

test('a line of more than 9000 characters keeps 300 at each end', (t) => {
  const [whole, end] = ['x'.repeat(9000), 'x'.repeat(299)]
  t.is(brief(`${whole}\na${whole.slice(1)}z`), `${whole}\na${end}… (8401 more characters) …${end}z`)
})

test('an explanation has 10,000 characters, each inner text 1000, and all details 5000', (t) => {
  const long = 'x'.repeat(10_001)
  const cut = (length: number): string => `${long.slice(0, length - 1)}…`
  const details = `errors: [${Array.from({ length: 6 }, () => cut(1000)).join(', ')}`.slice(0, 4999)
  for (const [thrown, text] of [
    [long.slice(1), long.slice(1)],
    [long, cut(10_000)],
    [new Error(long), cut(10_000)],
    [[long, new Error(long)], `[${cut(1000)}, ${cut(1000)}]`],
    [
      new AggregateError(
        Array.from({ length: 6 }, () => long),
        'all',
      ),
      `all (${details}…)`,
    ],
  ] as [unknown, string][])
    t.is(explain(thrown), text)
})

test('an explanation goes eight levels deep, shows 100 objects, and omits empty details', (t) => {
  t.is(explain([[[[[[[[[1, []]]]]]]]]]), '[[[[[[[[[1, …]]]]]]]]]')
  const lists = Array.from({ length: 5 }, () => Array.from({ length: 19 }, () => []))
  t.regex(explain(lists), /^[^…]+\[\], …\]\]$/)
  t.is(explain({ message: '', code: null, errors: [], error: 'unrelated' }), 'Error')
  t.is(explain(Object.create({ errors: [1], cause: 2 })), '{ errors: [1], cause: 2 }')
})

test('control characters and marks of direction are shown as escapes, and their neighbours are not', (t) => {
  t.is(escaped('\n\u001B\u2028\u202E\u2066\u2069'), String.raw`\n\u001b\u2028\u202e\u2066\u2069`)
  t.is(escaped(' é\u2027\u202F\u2065\u206A'), ' é\u2027\u202F\u2065\u206A')
})
