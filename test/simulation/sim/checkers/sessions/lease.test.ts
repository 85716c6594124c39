import test from 'ava'
import type { Observation } from '../../observation.js'
import { Lease } from './lease.js'
import { isGreen, isRed } from '../verdict.js'

const make = (): Lease => new Lease()
const believes = (alive: boolean): Observation => ({ kind: 'lease', session: 1, alive })

test('the checker rejects an ended session that its owner still considers alive', (t) => {
  isGreen(t, make, believes(false))
  isRed(t, make, believes(true))
})

test('the checker rejects a lease that a shorter step of the wall clock has ended', (t) => {
  const step = { kind: 'wallStep', session: 1, leftMs: 500, alive: false } as const
  isGreen(t, make, { ...step, ms: 500 })
  isGreen(t, make, { ...step, ms: 400, alive: true })
  isRed(t, make, { ...step, ms: 400 })
  isRed(t, make, { ...step, ms: -1000 })
})
