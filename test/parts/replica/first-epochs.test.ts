/** The epochs with which restored ensembles begin. They keep fencing tokens growing. */
import test from 'ava'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import { epochAfterArchive, firstEpoch } from '../../../lib/core/replica/first-epoch.js'

const MINUTE_MS = 60_000

test('a restored ensemble skips the epochs that its predecessors may have used', (t) => {
  const plain = { epoch: 10, ageMs: 0, isRecovery: false, afterToken: undefined }
  for (const [changes, epoch] of [
    [{}, 1010],
    [{ ageMs: -5 * MINUTE_MS }, 1010],
    [{ ageMs: 5 * MINUTE_MS - 1 }, 1014],
    [{ ageMs: Infinity }, 526_610],
    [{ isRecovery: true }, 45_210],
    [{ epoch: 1_048_575, ageMs: 120 * MINUTE_MS }, 1_049_695],
    [{ epoch: 1_048_576, ageMs: 120 * MINUTE_MS }, 1_049_578],
    [{ epoch: 2_097_140 }, 2_097_146],
    [{ afterToken: makeZxid(7000, 3) }, 8000],
  ] as const)
    t.is(firstEpoch({ ...plain, ...changes }), epoch)
})

test('a start from an archive skips fewer epochs after an orderly end, and in a crash loop', (t) => {
  // The clock gives epoch 100 at that time.
  const wall = Date.UTC(2026, 0, 1) + 500 * MINUTE_MS
  const loop = { epoch: 500, generation: 1000, restoredAt: wall - 10 * MINUTE_MS }
  for (const [changes, orderly, crashed] of [
    [{}, 501, 505],
    [{ generation: 999 }, 510, 700],
    [{ restoredAt: loop.restoredAt - 1 }, 510, 700],
    [{ restoredAt: undefined }, 510, 700],
    [{ epoch: 100 }, 110, 300],
    [{ epoch: 1 }, 100, 201],
    [{ epoch: 2_097_148 }, 2_097_149, 2_097_151],
  ] as const)
    t.deepEqual(
      [true, false].map((hasEndedInOrder) =>
        epochAfterArchive({ ...loop, ...changes, hasEndedInOrder }, wall),
      ),
      [orderly, crashed],
    )
})
