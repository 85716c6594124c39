/** When a disk counts as slow, and when the operator is told. */
import test from 'ava'
import { DiskSpeed } from '../../../lib/core/replica/disk-speed.js'

/** Each write is `[the time of its end, its duration]`. */
function statesAfter(...writes: [number, number][]): string[] {
  const speed = new DiskSpeed()
  return writes.map(([now, writeMs]) => {
    speed.record(now, writeMs)
    if (speed.isReported) return 'reported'
    return speed.isSlow ? 'slow' : 'quick'
  })
}

test('a disk is slow for ten times its slow write, and at most a minute', (t) => {
  t.deepEqual(statesAfter([0, 99], [0, 100], [999, 1], [1000, 1]), [
    'quick',
    'slow',
    'slow',
    'quick',
  ])
  t.deepEqual(statesAfter([0, 30_000], [1, 100], [59_999, 1], [60_000, 1]), [
    'slow',
    'slow',
    'slow',
    'quick',
  ])
})

test('only two very slow writes in a row are reported, until the disk is quick again', (t) => {
  t.deepEqual(statesAfter([0, 400], [1, 399], [2, 400]), ['slow', 'slow', 'slow'])
  t.deepEqual(statesAfter([0, 400], [1, 400], [2, 1], [4001, 1]), [
    'slow',
    'reported',
    'reported',
    'quick',
  ])
})
