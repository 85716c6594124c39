/** Checks how the tests of a secret's change detect lost and repeated writes. */
import test from 'ava'
import { compare } from './ledger.js'

const NOTES = 'resolved /a 1 1000\nresolved /a 2 1500\nresolved /b 1 1010\n'

function failuresOf(version: number, data: string, notes = NOTES): number {
  const a = { path: '/a', version, data }
  return compare(notes, [a, { path: '/b', version: 1, data: '1' }]).failures.length
}

test('the ledger detects lost, repeated and failed writes', (t) => {
  t.is(failuresOf(2, '2'), 0)
  t.is(failuresOf(3, '3'), 0, 'decided, and its process was killed before it heard of that')
  t.is(failuresOf(1, '1'), 1, 'the second write is lost')
  t.is(failuresOf(3, '2'), 1, 'the second write was applied twice')
  t.is(failuresOf(2, '2', `${NOTES}failed /a: CONNECTION_LOSS\n`), 1)
  t.true(compare(NOTES, []).failures.length > 1)
})

test('the longest gap is measured across the writes of all processes', (t) => {
  t.is(compare(NOTES, []).longestGapMs, 490)
})
