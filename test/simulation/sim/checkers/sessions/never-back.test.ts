import test from 'ava'
import { NeverBack } from './never-back.js'
import { isRed } from '../verdict.js'

test('the checker rejects a state whose zxid decreases', (t) => {
  isRed(t, () => new NeverBack(), { kind: 'wentBack', replica: 4, from: 3, to: 2 })
})
