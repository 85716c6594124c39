import test from 'ava'
import { DeletionProgress } from '../../../lib/shell/thread/deletion-progress.js'

/**
 * Checks every 20 ms, and returns the time at which the deletion has been idle for half a second.
 */
function settledAt(entriesAt: (now: number) => number): number {
  const deletion = new DeletionProgress(0)
  for (let now = 0; ; now += 20) {
    deletion.onCheck(now, entriesAt(now))
    if (deletion.idleMs >= 500) return now
  }
}

test('a deletion is idle from its last step on, which may be that of the directory itself', (t) => {
  t.is(
    settledAt(() => 9),
    500,
  )
  t.is(
    settledAt((now) => Math.max(-1, 4 - Math.floor(now / 400))),
    2500,
  )
})

test('files that other processes create and delete are no progress', (t) => {
  t.is(
    settledAt((now) => 9 + (now % 40)),
    500,
  )
})

test('a deletion that never ends delays the repair by five seconds', (t) => {
  t.is(
    settledAt((now) => 1_000_000 - now),
    5480,
  )
})

test('a pause of the machine does not make a deletion idle', (t) => {
  const deletion = new DeletionProgress(0)
  for (const now of [0, 10_000]) deletion.onCheck(now, 9)
  t.true(deletion.idleMs < 500)
})
