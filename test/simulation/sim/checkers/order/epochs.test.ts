import test from 'ava'
import { makeZxid } from '../../../../../lib/core/protocol/zxid.js'
import type { Observation } from '../../observation.js'
import { EpochsNeverGoBack } from './epochs.js'
import { isGreen, isRed } from '../verdict.js'

const make = (): EpochsNeverGoBack => new EpochsNeverGoBack()
type Pair = readonly [accepted: number, current: number]

function has(memory: Pair, disk: Pair, incarnation = 1, database = 'd'): Observation {
  const [of, on] = [memory, disk].map(([acceptedEpoch, currentEpoch]) => {
    return { acceptedEpoch, currentEpoch }
  })
  if (of === undefined || on === undefined) throw new Error('two pairs')
  return { kind: 'epochs', database, incarnation, memory: of, disk: on, lastLogged: 0 }
}

test('an epoch must not decrease in memory, on disk or across a crash', (t) => {
  isGreen(t, make, has([1, 1], [1, 1]), has([2, 1], [1, 1]), has([2, 2], [2, 1]))
  isRed(t, make, has([2, 2], [1, 1]), has([1, 1], [1, 1]))
  isRed(t, make, has([2, 2], [2, 1]), has([2, 1], [2, 1]))
  isRed(t, make, has([3, 1], [2, 1]), has([3, 1], [1, 1]))
  // A reload from the disk may lose only epochs that were not durable.
  isGreen(t, make, has([2, 1], [1, 1]), has([1, 1], [1, 1], 2))
  isRed(t, make, has([2, 1], [2, 1]), has([1, 1], [1, 1], 2))
  isGreen(t, make, has([2, 1], [2, 1]), has([0, 0], [0, 0], 2, 'another'))
})

test('the checker rejects an epoch that is older in memory than on disk, or was never accepted', (t) => {
  isRed(t, make, has([1, 1], [2, 1]))
  isRed(t, make, has([1, 2], [1, 1]))
  const logged = { ...has([1, 1], [1, 1]), lastLogged: makeZxid(2, 1) } as Observation
  isRed(t, make, logged)
})

test('the checker rejects a database that promises one epoch to two leaders', (t) => {
  const promises = (epoch: number, leader: string, database = 'd'): Observation => {
    return { kind: 'promised', database, epoch, leader }
  }
  isGreen(t, make, promises(1, 'a'), promises(1, 'a'), promises(2, 'b'), promises(1, 'b', 'e'))
  isRed(t, make, promises(1, 'a'), promises(1, 'b'))
})
