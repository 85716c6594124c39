/** What every line of the debug log guarantees. */
import test from 'ava'
import { SESSION_ENDED, ignore } from '../../../lib/app/api/ignored-errors.js'
import { Log } from '../../../lib/app/api/log.js'
import { UNREADABLE, UNWRITABLE } from '../../../lib/shell/logging/ignored-errors.js'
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

test.serial('a failure is one line, with the message, the code and the place of its error', (t) => {
  const lines = logged(t, 'vivarium:sample')
  const error = Object.assign(new Error('disk\n%d'), { code: 'EIO' })
  new Log('sample').failure(error, 'slot %d cannot be read', 2)
  t.regex(
    lines.join(),
    /^vivarium:sample slot 2 cannot be read: disk\\n%d \(code: EIO\) at .*log\.test.*$/,
  )
})

test.serial('a long argument is cut after 1000 characters', (t) => {
  const lines = logged(t, 'vivarium:sample')
  const text = 'a'.repeat(1000)
  new Log('sample').debug('%s %s', text, `${text}b`)
  t.deepEqual(lines, [`vivarium:sample ${text} ${text}…`])
})

test.serial('the trace of an error has its path and four frames, whatever was thrown', (t) => {
  const lines = logged(t, 'vivarium:unexpected')
  const stack = `Error: text${['a', 'b', 'c', 'd', 'e'].map((name) => `\n    at ${name}`).join('')}`
  const errorOf = (fields: object) => Object.assign(new Error('text'), { stack }, fields)
  const unreadable = (name: string) =>
    Object.defineProperty(errorOf({}), name, { get: () => JSON.parse('') })
  const rows: [thrown: unknown, trace: string][] = [
    [errorOf({ code: 'EIO', path: 'dir/a' }), 'EIO for dir/a at a, at b, at c, at d'],
    [errorOf({ path: 7, stack: 'text\n    at a\n  at b' }), 'Error at a'],
    [errorOf({ message: 'new' }), 'Error'],
    [errorOf({ stack: undefined, path: 'a' }), 'Error for a'],
    [unreadable('path'), 'Error'],
    [unreadable('name'), 'an unreadable error at a, at b, at c, at d'],
    [{ stack, path: 'a' }, 'a thrown object'],
    [undefined, 'a thrown undefined'],
  ]
  for (const [thrown, trace] of rows) {
    ignore(thrown, 'try', undefined, new AbortController().signal, AbortSignal.abort('other'))
    t.deepEqual(lines.splice(0), [`vivarium:unexpected could not try: ${trace}`])
  }
})

test.serial('a full or read-only file system is expected only of a write', (t) => {
  const lines = logged(t, 'vivarium:unexpected')
  const ofReads = ['ENOENT', 'ENOTDIR', 'ESRCH', 'EACCES', 'EPERM', 'ERR_ACCESS_DENIED']
  const ofWrites = ['ENOSPC', 'EDQUOT', 'EROFS', 'ENOTSUP', 'ENOSYS']
  const traced = (expected: typeof UNREADABLE) =>
    [...ofReads, ...ofWrites, 'EIO'].filter((code) => {
      ignore({ code }, 'try', expected)
      return lines.splice(0).length > 0
    })
  t.deepEqual([traced(UNREADABLE), traced(UNWRITABLE)], [[...ofWrites, 'EIO'], ['EIO']])
})
