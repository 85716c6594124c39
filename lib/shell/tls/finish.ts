/**
 * Closes an encrypted socket after everything written was sent. `destroy` would lose data, because
 * a TLS socket sends only the first of several writes at once, and the rest in a later tick of the
 * event loop.
 */
import type { Socket } from 'node:net'
import { clearTimeout, setTimeout } from '../time/real-time.js'

/**
 * The socket is closed after this time in any case, because the other side may have stopped
 * reading.
 */
const FINISH_MS_MAX = 500

export function finish(socket: Socket): void {
  if (socket.destroyed) return
  const timer = setTimeout(() => socket.destroy(), FINISH_MS_MAX)
  socket.once('close', () => clearTimeout(timer))
  socket.end(() => socket.destroy())
}
