// `explain`: the words for an error of the application.
import test from 'ava'
import { explain } from '../../../lib/core/base/explanation.js'
import { reasonOf } from '../../../lib/core/base/kind.js'

const coded = (message: string, code: unknown): Error => Object.assign(new Error(message), { code })

test('a message that says everything stays as it is', (t) => {
  t.is(explain(new Error('no such customer')), 'no such customer')
  t.is(explain('no such customer'), 'no such customer')
  t.is(explain(undefined), 'undefined')
  t.is(explain(coded('ENOENT: no such file', 'ENOENT')), 'ENOENT: no such file')
  t.is(explain(new Error('cannot read: gone', { cause: new Error('gone') })), 'cannot read: gone')
})

test('the code, the cause and the errors are kept', (t) => {
  t.is(explain(coded('duplicate key', 11_000)), 'duplicate key (code: 11000)')
  const all = new AggregateError([coded('refused', 'E1'), 'too late'])
  t.is(
    explain(new Error('fetch failed', { cause: all })),
    'fetch failed (cause: AggregateError (errors: [refused (code: E1), too late]))',
  )
})

test('an object without a message is shown by its code or status, and by no other field', (t) => {
  const response = { status: 403, config: { headers: { Authorization: 'Bearer secret' } } }
  t.is(explain(response), '{ status: 403 }')
  t.is(explain(new Error('no sync', { cause: response })), 'no sync (cause: { status: 403 })')
  t.is(explain(Object.assign(Object.create(null), { code: 1n })), '{ code: 1 }')
  t.is(explain({ password: 'secret' }), 'an object without a message')
})

test('the text is bounded, and a long message leaves room for the cause', (t) => {
  const long = explain(new Error('x'.repeat(100_000), { cause: 'the disk is full' }))
  t.is(long.length, 10_000)
  t.regex(long, /^xxx.*the disk is full/)
  t.regex(explain(new AggregateError(Array.from({ length: 1000 }, String))), /and 980 more/)
  const endless = (): object => ({
    get cause() {
      return endless()
    },
    get errors() {
      return endless()
    },
  })
  t.true(explain(endless()).length <= 10_000)
})

test('cycles, getters that throw and revoked proxies are explained too', (t) => {
  const cycle = new Error('again')
  cycle.cause = cycle
  t.is(explain(cycle), 'again (cause: (repeated))')
  const hostile = {
    code: 'E2',
    get message(): string {
      throw new Error('no')
    },
  }
  t.regex(explain(hostile), /code: E2/)
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  t.is(explain(new Error('outer', { cause: proxy })), 'outer (cause: (unreadable))')
})

test('a SuppressedError shows both of its errors', (t) => {
  const [suppressed, error] = [new Error('no such table'), new Error('cannot close')]
  const thrown = Object.assign(new Error(), { name: 'SuppressedError', suppressed, error })
  t.is(explain(thrown), 'SuppressedError (suppressed: no such table; error: cannot close)')
})

test('the toString of an object or a function is never shown', (t) => {
  const url = new URL('https://example.com/?token=secret')
  for (const thrown of [url, [url], () => 'secret', { code: 1, toString: () => 'secret' }])
    for (const text of [
      explain(thrown),
      reasonOf(thrown),
      explain(new Error('a', { cause: thrown })),
    ])
      t.notRegex(text, /secret/)
})
