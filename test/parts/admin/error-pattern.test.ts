// The groups of errors, the list before a deletion, and the texts that choose errors.
import test from 'ava'
import { errorLinesOf } from '../../../lib/admin/error-pattern.js'
import { ErrorGroups } from '../../../lib/cli/resources/error-groups.js'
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

test('errors form one group unless their words, statuses or codes differ', (t) => {
  t.is(
    groupsOf(['order 4 of a@b.org: 3f2a-bb', 'order 17 of c@d.org: aa-9c']).largestFirst().length,
    1,
  )
  const forms = ['HTTP %', 'API error %', 'failed (%)', '{"status":%}', 'GET /x %', `${START}%`]
  const pairs = forms.map((form) => [form.replace('%', '503'), form.replace('%', '404')])
  pairs.push(['no (code: P1001)', 'no (code: P2002)'], [`${START}late`, `${START}lost`])
  for (const pair of pairs) {
    const groups = groupsOf(pair)
    const chosen = groups
      .largestFirst()
      .map((one) => pair.filter((error) => groups.matches(error, one.error)))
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
    t.is(errors.filter((one) => groups.matches(one, error)).length, count)
})

test('the list before a deletion has one line for many ids, and another for a rare word among them', async (t) => {
  const errors = [...many((id) => `job ${id}: exit 1`), 'job 7: exit 137']
  const lines = await errorLinesOf(new Map(errors.map((error) => [error, 2])))
  t.deepEqual(lines, [
    { count: 4000, error: 'job *: exit 1', distinct: 2000, example: 'job 0: exit 1' },
    { count: 2, error: 'job 7: exit 137', distinct: 1, example: undefined },
  ])
  const groups = groupsOf(errors)
  t.deepEqual(
    errors.filter((error) => !groups.matches(error, lines[0]!.error)),
    ['job 7: exit 137'],
  )
})

test('an error is chosen by the cell that a list shows, and by escapes far from its beginning', (t) => {
  const error = `${START}late`
  for (const text of [excerpt(error, 60), '36\\nlate']) t.true(groupsOf([]).matches(error, text))
})

test('many codes in one place hide no status, and many statuses stay apart', (t) => {
  const codes = many((id) => `API error ${9000 + id}`)
  t.deepEqual(
    groupsOf([...codes, 'API error 503'])
      .largestFirst()
      .map(({ error }) => error),
    ['API error *', 'API error 503'],
  )
  const users = many((id) => `no user: ${id}`)
  const groups = groupsOf(users)
  t.is(users.filter((error) => groups.matches(error, 'no user: *')).length, 1700)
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
  t.false(groupsOf([]).matches('Connecting to db failed', 'Connecting…'))
})
