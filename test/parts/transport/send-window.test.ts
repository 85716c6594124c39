/** How many bytes a link keeps in transit, so that urgent frames wait at most 150 ms. */
import test from 'ava'
import { SendWindow } from '../../../lib/shell/transport/send-window.js'

const KIB = 1024

test('a window grows while bytes do not queue, shrinks when they do, and is forgotten', (t) => {
  const window = new SendWindow()
  let now = 0
  /** Fills the window, has it acknowledged after that time, and returns its size in KiB. */
  const round = (tookMs: number): number => {
    let kib = 0
    for (; window.isOpen(now); kib += 16) window.sent(now, 16 * KIB)
    window.measure(now)
    now += tookMs
    t.false(window.received(now, kib * KIB + 1))
    t.true(window.received(now, kib * KIB))
    return kib
  }
  // The first round only finds the time of a round trip.
  t.deepEqual([50, 50, 50, 150, 400, 4000, 50].map(round), [64, 64, 128, 256, 384, 192, 16])
  now += 10_000
  t.is(round(50), 32)
  now += 10_001
  t.is(round(50), 64)
})
