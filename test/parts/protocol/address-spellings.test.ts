/** When two addresses of a voter count as the same, and which ones are refused. */
import test from 'ava'
import * as list from '../../../lib/core/protocol/voter-list.js'
import { reachedBy } from '../../../lib/core/protocol/wildcard.js'

test('two hosts may be the same, be spellings of one, or be a name and a number', (t) => {
  for (const [told, given, ...verdicts] of [
    ['A', 'a', true, true, false],
    ['a', 'b', true, false, false],
    ['a', 'a.b', true, true, false],
    ['a.b', 'a', true, true, false],
    ['ab', 'a', true, false, false],
    ['a', '10.0.0.1', true, false, true],
    ['10.0.0.1', '10.0.0.2', false, false, false],
    ['0.0.0.0', '10.0.0.1', true, true, false],
    ['10.0.0.1', '[::]', true, false, false],
    ['[::1]', 'localhost', true, true, true],
    ['localhost', '127.0.0.1', true, true, true],
    ['localhost', '127.0.0.2', true, false, true],
  ] as const) {
    const compare = (port: number) =>
      [list.mayBeSame, list.isSpellingOf, list.isNameAndNumber].map((each) =>
        each(`tcp://${told}:1`, `tcp://${given}:${port}`),
      )
    t.deepEqual([compare(1), compare(2)], [verdicts, [false, false, false]], `${told} ${given}`)
  }
})

test('a wildcard is reached through the loopback address of its family', (t) => {
  t.deepEqual(
    ['0.0.0.0', '0', '[::]', '10.0.0.0'].map((host) => reachedBy(`tcp://${host}:7`)),
    ['127.0.0.1', '127.0.0.1', '[::1]', '10.0.0.0'].map((host) => `tcp://${host}:7`),
  )
})

test('the address of a voter is refused beyond its limits, with the reason', (t) => {
  const invalid = 'expected valid hosts and ports up to 65535, not'
  for (const [address, client, reason] of [
    [`tcp://${'x'.repeat(248)}:1`, '0', undefined],
    [`tcp://${'x'.repeat(249)}:1`, undefined, 'an address has more than 256 characters'],
    ['tcp://a:1', 'x'.repeat(257), 'an address has more than 256 characters'],
    [`unix:/${'日'.repeat(33)}`, undefined, undefined],
    [`unix:/${'日'.repeat(33)}x`, undefined, 'the path of its socket has more than 100 bytes'],
    ['tcp://a:0', undefined, `${invalid} 'tcp://a:0'`],
    ['tcp://a:65535', '65536', `${invalid} 'tcp://a:65535' and '65536'`],
  ] as const)
    t.is(list.validateVoter({ id: 1, address, client }), reason)
})
