import test from 'ava'
import { Decided } from '../../decided.js'
import type { Observation } from '../../observation.js'
import { opens } from '../history.js'
import { Observers } from './observers.js'
import { isGreen, isRed } from '../verdict.js'

function make(): Observers {
  const decided = new Decided()
  for (const zxid of [1, 2]) decided.append(opens(zxid))
  return new Observers(decided)
}

const informed = (...zxids: number[]): Observation => {
  return { kind: 'informed', replica: 4, entries: zxids.map(opens) }
}

test('the checker rejects an undecided txn at an observer', (t) => {
  isGreen(t, make, informed(1, 2), informed(2))
  isRed(t, make, informed(1), informed(2, 3))
})
