// Assertions: a false condition throws an InvariantError with its message.
import test from 'ava'
import { assert, InvariantError, unreachable } from '../../../lib/core/base/assert.js'

test('a true condition passes, and narrows the type', (t) => {
  const length = (value: string | undefined): number => {
    assert(value !== undefined, 'a value is given')
    return value.length
  }
  t.is(length('abc'), 3)
})

test('a false condition throws an InvariantError with its message', (t) => {
  const error = t.throws(() => assert(0, 'zxids grow'), { instanceOf: InvariantError })
  t.is(error.message, 'zxids grow')
  t.is(error.name, 'InvariantError')
})

test('the error of `unreachable` names the value that no case of the switch handles', (t) => {
  const error = t.throws(() => unreachable({ kind: 'ghost' } as never), {
    instanceOf: InvariantError,
  })
  t.is(error.message, 'unreachable: {"kind":"ghost"}')
})

test('`unreachable` also describes a value that JSON cannot encode', (t) => {
  for (const value of [1n, undefined, Symbol('s')]) {
    t.throws(() => unreachable(value as never), { instanceOf: InvariantError })
  }
})
