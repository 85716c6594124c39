/** The first epochs of an ensemble that was restored from a backup. */
import test from 'ava'
import { EPOCH_MAX } from '../../lib/protocol/zxid.js'
import { Restoration } from '../../lib/replica/restoration.js'

const MINUTE = 60_000
const YEAR = 365 * 24 * 60 * MINUTE

test('if a backup is restored twice, the second ensemble begins with later epochs than the first', (t) => {
  const first = new Restoration().endSessions(10 * MINUTE, 0)
  const second = new Restoration().endSessions(40 * MINUTE, 0)
  t.true(second >= first + 30)
})

test('neither a very old backup nor one with a future time uses up the epochs', (t) => {
  t.true(new Restoration().endSessions(50 * YEAR, 0) < EPOCH_MAX / 2)
  t.is(new Restoration().endSessions(0, YEAR), new Restoration().endSessions(0, 0))
})
