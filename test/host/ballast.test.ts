/** The replica's thread has a ballast only while its log grows quickly. */
import test from 'ava'
import { Ballast, PIECES, PIECE_BYTES, PIECE_MS_MAX, QUICK_PIECES } from '../../lib/host/ballast.js'

function loaded(): Ballast {
  const ballast = new Ballast()
  ballast.grew(0, (QUICK_PIECES + 1) * PIECE_BYTES)
  return ballast
}

test('a log that grows slowly gets no ballast', (t) => {
  const ballast = new Ballast()
  for (let piece = 0; piece < 100; piece++) {
    ballast.grew(2 * PIECE_MS_MAX * piece, PIECE_BYTES)
    t.is(ballast.pieces, 0)
  }
})

test('the ballast shrinks as the log grows, and is renewed when it is used up', (t) => {
  const ballast = loaded()
  t.is(ballast.pieces, PIECES)
  for (let half = 0; half < 2 * PIECES; half++) ballast.grew(half, PIECE_BYTES / 2)
  t.is(ballast.pieces, 0)
  ballast.grew(2 * PIECES, PIECE_BYTES)
  t.is(ballast.pieces, PIECES)
})

test('the memory of the ballast is returned after a burst, without a garbage collection', (t) => {
  const ballast = loaded()
  const before = process.memoryUsage().arrayBuffers
  ballast.grew(60_000, 0)
  t.is(ballast.pieces, 0)
  t.true(before - process.memoryUsage().arrayBuffers > (PIECES - 1) * PIECE_BYTES)
})
