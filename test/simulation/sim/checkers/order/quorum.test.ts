import test from 'ava'
import type { Observation } from '../../observation.js'
import { Quorum } from './quorum.js'
import { isGreen, isRed } from '../verdict.js'

const led = (voters: number): Observation => ({ kind: 'led', epoch: 1, voters, majority: 2 })

test('the checker rejects a leader that continues without a majority', (t) => {
  isGreen(t, () => new Quorum(), led(2), led(3))
  isRed(t, () => new Quorum(), led(1))
})
