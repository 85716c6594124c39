/** Long or binary values do not fill a message. */
import test from 'ava'
import { brief } from '../../../lib/core/base/brief.js'
import { explain } from '../../../lib/core/base/explanation.js'

test('thrown bytes are explained by their number, and a list by its first twenty items', (t) => {
  const zeros = (length: number) => Array.from({ length }, () => 0)
  t.is(explain({ body: new Uint16Array(3) }), '{ body: (6 bytes) }')
  t.is(explain(zeros(20)), `[${zeros(20).join(', ')}]`)
  t.is(explain(zeros(21)), `[${zeros(20).join(', ')}, and 1 more]`)
})

test('a line of more than 9000 characters keeps 300 at each end', (t) => {
  const [whole, end] = ['x'.repeat(9000), 'x'.repeat(299)]
  t.is(brief(`${whole}\na${whole.slice(1)}z`), `${whole}\na${end}… (8401 more characters) …${end}z`)
})
