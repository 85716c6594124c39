/** The first epoch of an ensemble that was restored or recovered. */
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { EPOCH_MAX, EPOCHS_LOW, TOKEN_MAX, epochOf } from '../../../lib/core/protocol/zxid.js'
import { epochAfterArchive, firstEpoch } from '../../../lib/core/replica/first-epoch.js'
import type { Predecessors } from '../../../lib/core/replica/first-epoch.js'

const MINUTE = 60_000
const DAY = 24 * 60 * MINUTE
const YEAR = 365 * DAY

function epochAfter(before: Partial<Predecessors>): number {
  const plain = { epoch: 7, ageMs: 0, isRecovery: false, afterToken: undefined }
  return firstEpoch({ ...plain, ...before })
}

test('a restore skips a thousand epochs, and one for each minute since the backup', (t) => {
  t.is(epochAfter({}), 1007)
  t.is(epochAfter({ ageMs: 40 * MINUTE }), 1047)
  t.is(epochAfter({ isRecovery: true }), 45_207)
})

test('neither a very old backup nor one with a future time uses up the epochs', (t) => {
  t.true(epochAfter({ ageMs: 50 * YEAR }) < EPOCH_MAX / 2)
  t.is(epochAfter({ ageMs: -YEAR }), epochAfter({}))
})

test('a recovery begins after any restore of a backup that is up to 30 days older than the survivor', (t) => {
  const random = new Random(1)
  for (let round = 0; round < 1000; round += 1) {
    const ageMs = random.integer(500 * 24 * 60) * MINUTE
    const olderMs = round === 0 ? 30 * DAY : random.integer(30 * 24 * 60) * MINUTE
    const restored = epochAfter({ ageMs: ageMs + olderMs })
    t.true(epochAfter({ ageMs, isRecovery: true }) >= restored + 1000)
  }
})

test('no token leaves an ensemble without epochs', (t) => {
  const last = epochAfter({ afterToken: TOKEN_MAX })
  t.true(last > epochOf(TOKEN_MAX) && last < EPOCH_MAX - 60_000)
  const next = epochAfter({ epoch: last, ageMs: YEAR, isRecovery: true })
  t.true(next > last && next < EPOCH_MAX - 30_000)
})

test('the epochs last for 300 recoveries, or for restores whose backups are 80 years old in sum', (t) => {
  let recovered = 0
  for (let round = 0; round < 300; round += 1)
    recovered = epochAfter({ epoch: recovered, isRecovery: true })
  t.true(recovered < EPOCH_MAX - EPOCHS_LOW)
  let restored = 0
  for (let round = 0; round < 80; round += 1)
    restored = epochAfter({ epoch: restored, ageMs: YEAR })
  t.true(restored < EPOCH_MAX - EPOCHS_LOW)
})

test('a restore from an archive skips fewer epochs only in a loop that has outrun the clock', (t) => {
  const now = Date.UTC(2027, 0)
  const skipped = (
    epoch: number,
    generation: number,
    former: { restoredAt: number | undefined } = { restoredAt: now - 300_000 },
  ): number[] =>
    [true, false].map((hasEndedInOrder) => {
      return epochAfterArchive({ epoch, generation, hasEndedInOrder, ...former }, now) - epoch
    })
  const byClock = 365 * 24 * 12
  t.deepEqual(skipped(byClock - 500, 1), [500, 500])
  t.deepEqual(skipped(byClock + 500, 999), [10, 200])
  t.deepEqual(skipped(byClock - 1, 1000), [10, 200])
  t.deepEqual(skipped(byClock + 500, 1000), [1, 5])
  for (const restoredAt of [undefined, now - 660_000, now + 660_000])
    t.deepEqual(skipped(byClock + 500, 1000, { restoredAt }), [10, 200])
  t.deepEqual(skipped(EPOCH_MAX - 2, 1), [1, 1])
})
