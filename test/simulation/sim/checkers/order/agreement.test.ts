import test from 'ava'
import type { Observation } from '../../observation.js'
import { Agreement } from './agreement.js'
import { entry, opens } from '../history.js'
import { applied, isGreen, isRed } from '../verdict.js'

const make = (): Agreement => new Agreement()
const stands = (where: string, position: number): Observation => {
  return { kind: 'census', where, position, sessions: [], ephemerals: [], listed: [] }
}
const quiet: Observation = { kind: 'quiet', liveSessions: [] }

test('the checker rejects replicas that deliver different txns', (t) => {
  const other = { ...opens(1), txn: { ...entry(1, { kind: 'sync' }).txn, digest: 99 } }
  isGreen(t, make, applied(1, 0, opens(1)), applied(2, 0, opens(1)))
  isRed(t, make, applied(1, 0, opens(1)), applied(2, 0, other))
})

test('the checker rejects a state that still lags when the ensemble is at rest', (t) => {
  const delivered = [applied(1, 0, opens(1)), applied(1, 1, opens(2))]
  isGreen(t, make, ...delivered, stands('a', 1), stands('a', 2), stands('b', 2), quiet)
  isRed(t, make, ...delivered, stands('a', 2), stands('b', 1), quiet)
})
