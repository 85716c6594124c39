/** The names of offers, and their comparison. */
import test from 'ava'
import { missingOf, portName } from '../../../lib/cluster/offers.js'
import type { Offers } from '../../../lib/cluster/offers.js'

const named = (...names: string[]): Offers => ({ names, data: [] })
const opened = (place: string, id?: string): Offers => ({
  names: [],
  data: [{ place, id, isDirectory: false }],
})

test('a port is named with its host unless that is the wildcard, and a random one never', (t) => {
  for (const host of [undefined, null, '::', '0.0.0.0']) t.is(portName('80', host), 'port 80')
  t.is(portName(53, '127.0.0.1', true), 'UDP port 53 of 127.0.0.1')
  for (const port of [0, -1, undefined]) t.is(portName(port, '::'), undefined)
})

test('a process may offer more than is expected, and what it lacks is named', (t) => {
  t.is(missingOf(named('a'), named('b', 'a')), undefined)
  t.is(missingOf(named('a', 'b', 'c'), named('b')), 'a, c')
  const many = Array.from({ length: 500 }, (_, at) => `port ${at + 1}`)
  t.regex(missingOf(named(...many), named())!, /^port 1, .{0,200} and 4\d\d more$/)
})

test('data is the same if it has the same place or the same id', (t) => {
  t.is(missingOf(opened('a:1', 'x'), opened('b:1', 'x')), undefined)
  t.is(missingOf(opened('a:1', 'x'), opened('a:1', 'y')), undefined)
  t.is(missingOf(opened('a:1', 'x'), opened('b:1', 'y')), 'the data of a:1')
  t.is(missingOf(opened('a:1'), opened('b:1')), 'the data of a:1')
})
