// The groups of errors, the list before a deletion, and the texts that choose errors.
import test from 'ava'
import { ErrorList } from '../../../lib/admin/error-pattern.js'
import type { ErrorLine } from '../../../lib/admin/error-pattern.js'
import { matchesError } from '../../../lib/cli/resources/error-filter.js'
import { excerpt } from '../../../lib/cli/resources/records.js'
import { escaped } from '../../../lib/core/base/brief.js'

const START = 'Invalid `prisma.order.create()` invocation in\n/srv/order.js:12:36\n'.repeat(9)

function linesOf(errors: readonly string[]): Promise<ErrorLine[]> {
  const list = new ErrorList()
  for (const error of errors) list.add(error)
  return list.lines()
}

async function patternsOf(errors: readonly string[]): Promise<string[]> {
  return (await linesOf(errors)).map(({ error }) => error)
}

function many(errorOf: (id: number) => string): string[] {
  return Array.from({ length: 2000 }, (_, id) => errorOf(id))
}

test('a few errors that differ in a status or a code stay apart', async (t) => {
  const forms = ['HTTP %', 'API error %', 'failed (%)', '{"status":%}', 'GET /x %', `${START}%`]
  const pairs = forms.map((form) => [form.replace('%', '503'), form.replace('%', '404')])
  pairs.push(['no (code: P1001)', 'no (code: P2002)'], [`${START}late`, `${START}lost`])
  pairs.push(['ORA-00060', 'E11000'], ['failed: ORA-00060', 'failed: E11000'])
  for (const pair of pairs) {
    const shown = (await patternsOf(pair)).map((text) => escaped(text))
    const chosen = shown.map((text) => pair.filter((error) => matchesError(error, text)))
    t.deepEqual(chosen, [[pair[0]], [pair[1]]])
  }
})

test('ids that look like a status do not split a group, and its text chooses all of it', async (t) => {
  const errors = many((id) => `no user ${id}, API error ${id % 4 === 0 ? 404 : 503}`)
  const expected = [
    { count: 1500, error: 'no user *, API error 503' },
    { count: 500, error: 'no user *, API error 404' },
  ]
  const groups = (await linesOf(errors)).map(({ count, error }) => ({ count, error }))
  t.deepEqual(groups, expected)
  for (const { count, error } of expected)
    t.is(errors.filter((one) => matchesError(one, error)).length, count)
})

test('the list before a deletion has one line for many ids, and another for a rare word among them', async (t) => {
  const errors = [...many((id) => `job ${id}: exit 1`), 'job 7: exit 137']
  const lines = await linesOf([...errors, ...errors])
  t.deepEqual(lines, [
    {
      count: 4000,
      error: 'job *: exit 1',
      distinct: 2000,
      example: 'job 0: exit 1',
      lastAt: undefined,
    },
    { count: 2, error: 'job 7: exit 137', distinct: 1, example: undefined, lastAt: undefined },
  ])
  t.deepEqual(
    errors.filter((error) => !matchesError(error, lines[0]!.error)),
    ['job 7: exit 137'],
  )
})

test('an error is chosen by the cell that a list shows, and by escapes far from its beginning', (t) => {
  const error = `${START}late`
  for (const text of [excerpt(error, 60), '36\\nlate']) t.true(matchesError(error, text))
})

test('more than ten different words at one place are ids, whatever they look like', async (t) => {
  const invoices = many((id) => `no such invoice: ${id}`)
  t.deepEqual(await patternsOf(invoices), ['no such invoice: *'])
  t.deepEqual(await patternsOf(invoices.slice(400, 411)), ['no such invoice: *'])
  t.deepEqual(await patternsOf(invoices.slice(400, 410)), invoices.slice(400, 410))
  t.deepEqual(await patternsOf(many((id) => `order ${id} of u${id}@b.org: 3f2a-${id}`)), [
    'order * of *: *',
  ])
})

test('errors without a fixed word are listed one by one', async (t) => {
  const errors = Array.from({ length: 30 }, (_, id) => `ORA-014${id}`)
  t.deepEqual(await patternsOf(errors), errors)
})

test('a group of errors has the time of its latest one, and its text if all are equal', async (t) => {
  const list = new ErrorList()
  const orders = Array.from({ length: 11 }, (_, n) => `order ${n}`)
  for (const [at, error] of ['disk 1', ...orders, 'disk 1', 'order 2'].entries())
    list.add(error, new Date(at))
  const groups = (await list.lines()).map(({ count, lastAt, error }) => ({ count, lastAt, error }))
  t.deepEqual(groups, [
    { count: 12, lastAt: new Date(13), error: 'order *' },
    { count: 2, lastAt: new Date(12), error: 'disk 1' },
  ])
})

test('an error that ends in an ellipsis chooses no longer one', (t) => {
  t.false(matchesError('Connecting to db failed', 'Connecting…'))
})
