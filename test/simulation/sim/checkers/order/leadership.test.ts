import test from 'ava'
import type { Observation } from '../../observation.js'
import { Leadership } from './leadership.js'
import { isGreen, isRed } from '../verdict.js'

const leads = (replica: number, epoch: number, incarnationKey = replica): Observation => {
  return { kind: 'established', replica, epoch, incarnationKey, holdsAllDecided: true }
}
const make = (): Leadership => new Leadership()

test('the checker rejects a second leader in one epoch, even another incarnation of the same replica', (t) => {
  isGreen(t, make, leads(1, 1), leads(2, 2), leads(2, 2), leads(1, 3))
  isRed(t, make, leads(1, 1), leads(2, 1))
  isRed(t, make, leads(1, 1), leads(1, 1, 77))
})

test('only the former leader of an epoch may keep it', (t) => {
  const keeps = (replica: number): Observation => {
    return { kind: 'epochKept', replica, epoch: 1, incarnationKey: 77, lastZxid: 0 }
  }
  isGreen(t, make, leads(1, 1), keeps(1), leads(1, 1, 77))
  isRed(t, make, leads(1, 1), keeps(2))
})
