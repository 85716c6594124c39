/** The rows in which a session keeps its outcomes behave like a queue of the objects. */
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import type { Outcome, OutcomeResult } from '../../../lib/core/protocol/request.js'
import { KeptOutcomes } from '../../../lib/core/tree/kept-outcomes.js'
import type { KeptOutcome } from '../../../lib/core/tree/record.js'

function outcomeOf(random: Random, cxid: number): Outcome {
  const large = (): number => 2 ** 40 + random.uint32()
  const stat = {
    czxid: large(),
    mzxid: large(),
    pzxid: large(),
    ctime: large() + 0.5,
    mtime: large(),
    version: -cxid,
    cversion: large(),
    aversion: random.integer(100),
    ephemeralOwner: large(),
    dataLength: random.integer(1000),
    numChildren: random.integer(1000),
  }
  const results: OutcomeResult[] = [
    { kind: 'none' },
    { kind: 'setData', stat },
    { kind: 'create', path: `/${cxid}`, stat },
    { kind: 'setAcl', stat },
    { kind: 'multi', results: [{ kind: 'delete' }] },
  ]
  if (random.chance(0.1)) return { kind: 'error', zxid: large(), code: 'NO_NODE' }
  return { kind: 'ok', zxid: large(), result: random.pick(results) }
}

test('kept outcomes of every kind come back unchanged, while their ring wraps, grows and shrinks', (t) => {
  const random = new Random(3)
  const kept = new KeptOutcomes()
  const expected: KeptOutcome[] = []
  let cxid = 0
  for (const [lengthMax, pushes] of [
    [3, 100],
    [300, 1000],
    [5, 8000],
    [100, 500],
  ] as const) {
    for (let push = 0; push < pushes; push++) {
      const outcome = outcomeOf(random, ++cxid)
      kept.push(cxid, 2 ** 50 + cxid, outcome)
      expected.push({ cxid, outcome })
      if (expected.length >= lengthMax) {
        for (const _ of expected.splice(0, random.range(1, expected.length))) kept.shift()
      }
      if (push % 41 !== 0) continue
      t.deepEqual(kept.toArray(), expected)
      t.true(expected.every((each, index) => kept.hashAt(index) === 2 ** 50 + each.cxid))
    }
  }
})
