// The groups of errors, the list before a deletion, and the texts that choose errors.
import test from 'ava'
import { errorLinesOf } from '../../../lib/admin/error-pattern.js'
import { ErrorGroups, matchesError } from '../../../lib/cli/resources/error-groups.js'
import { excerpt } from '../../../lib/cli/resources/records.js'

const START = 'Invalid `prisma.order.create()` invocation in\n/srv/order.js:12:36\n'.repeat(9)

function groupsOf(errors: readonly string[]): ErrorGroups {
  const groups = new ErrorGroups()
  for (const error of errors) groups.add(error, undefined)
  return groups
}

function many(errorOf: (id: number) => string): string[] {
  return Array.from({ length: 2000 }, (_, id) => errorOf(id))
}

test('a few errors that differ in a status or a code stay apart', (t) => {
  const forms = ['HTTP %', 'API error %', 'failed (%)', '{"status":%}', 'GET /x %', `${START}%`]
  const pairs = forms.map((form) => [form.replace('%', '503'), form.replace('%', '404')])
  pairs.push(['no (code: P1001)', 'no (code: P2002)'], [`${START}late`, `${START}lost`])
  pairs.push(['ORA-00060', 'E11000'], ['failed: ORA-00060', 'failed: E11000'])
  for (const pair of pairs) {
    const groups = groupsOf(pair)
    const chosen = groups
      .largestFirst()
      .map((one) => pair.filter((error) => matchesError(error, one.error)))
    t.deepEqual(chosen, [[pair[0]], [pair[1]]])
  }
})

test('ids that look like a status do not split a group, and its text chooses all of it', (t) => {
  const errors = many((id) => `no user ${id}, API error ${id % 4 === 0 ? 404 : 503}`)
  const groups = groupsOf(errors)
  const expected = [
    { count: 1500, lastAt: undefined, error: 'no user *, API error 503' },
    { count: 500, lastAt: undefined, error: 'no user *, API error 404' },
  ]
  t.deepEqual(groups.largestFirst(), expected)
  for (const { count, error } of expected)
    t.is(errors.filter((one) => matchesError(one, error)).length, count)
})

test('the list before a deletion has one line for many ids, and another for a rare word among them', async (t) => {
  const errors = [...many((id) => `job ${id}: exit 1`), 'job 7: exit 137']
  const lines = await errorLinesOf(new Map(errors.map((error) => [error, 2])))
  t.deepEqual(lines, [
    { count: 4000, error: 'job *: exit 1', distinct: 2000, example: 'job 0: exit 1' },
    { count: 2, error: 'job 7: exit 137', distinct: 1, example: undefined },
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

test('more than ten different words at one place are ids, whatever they look like', (t) => {
  const patternsOf = (errors: string[]) =>
    groupsOf(errors)
      .largestFirst()
      .map(({ error }) => error)
  const invoices = many((id) => `no such invoice: ${id}`)
  t.deepEqual(patternsOf(invoices), ['no such invoice: *'])
  t.deepEqual(patternsOf(invoices.slice(400, 411)), ['no such invoice: *'])
  t.deepEqual(patternsOf(invoices.slice(400, 410)), invoices.slice(400, 410))
  t.deepEqual(patternsOf(many((id) => `order ${id} of u${id}@b.org: 3f2a-${id}`)), [
    'order * of *: *',
  ])
})

test('errors without a fixed word are listed one by one', async (t) => {
  const errors = Array.from({ length: 30 }, (_, id) => `ORA-014${id}`)
  const lines = await errorLinesOf(new Map(errors.map((error) => [error, 1])))
  t.deepEqual(
    lines.map(({ error }) => error),
    errors,
  )
})

test('an error that ends in an ellipsis chooses no longer one', (t) => {
  t.false(matchesError('Connecting to db failed', 'Connecting…'))
})
