/** What every line of the debug log guarantees. */
import test from 'ava'
import { SESSION_ENDED, ignore } from '../../../lib/app/api/ignored-errors.js'
import { Log } from '../../../lib/app/api/log.js'
import { logged } from './support.js'

test.serial("a user's text can neither forge a line nor steer the terminal", (t) => {
  const lines = logged(t, 'vivarium:sample')
  new Log('sample').debug('%s has %d', 'a\n\u001b[2J%d', 1)
  t.deepEqual(lines, ['vivarium:sample a\\n\\u001b[2J%d has 1'])
})

test.serial('only an unexpected error leaves a trace, which lacks its message', (t) => {
  const lines = logged(t, 'vivarium:unexpected')
  const signal = AbortSignal.abort('stop')
  const errors = [
    { code: 'NO_NODE' },
    { code: 'SESSION_CLOSED' },
    'stop',
    new TypeError('a\n    at secret'),
  ]
  for (const error of errors) ignore(error, 'try', 'NO_NODE', SESSION_ENDED, signal)
  t.is(lines.length, 1)
  t.regex(lines[0]!, /could not try: TypeError at .*log\.test/)
  t.notRegex(lines[0]!, /secret/)
})

test.serial('a long argument is cut after 1000 characters', (t) => {
  const lines = logged(t, 'vivarium:sample')
  const text = 'a'.repeat(1000)
  new Log('sample').debug('%s %s', text, `${text}b`)
  t.deepEqual(lines, [`vivarium:sample ${text} ${text}…`])
})
