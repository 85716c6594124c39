/**
 * Decides which messages may overtake others on their way to a peer, so that a small message need
 * not wait until a megabyte is sent. A link has four lanes. A message never overtakes one of its
 * own lane or of an earlier lane; it may overtake those of later lanes. The simulator reorders
 * messages by the same rule.
 *
 * URGENT messages may overtake all others:
 * - A ping or pong refers to the moment at which it was sent. It contains its epoch, and is ignored
 *   in any other.
 * - A report or lease is about sessions that both ends know: a learner reports a session only after
 *   it has applied its creation. A leader that has not committed that txn yet keeps the report. If
 *   the session has ended since, the message is ignored.
 *
 * ORDERED messages may overtake requests:
 * - An ack does not refer to requests.
 * - A learner may leave its leader and follow it again while its old requests are still on the
 *   link. The leader ignores those that arrive in between, and accepts those that arrive later. To
 *   prevent a gap, the leader accepts a request only after its predecessor in the session
 *   (`isDuplicate`). The learner sends all unsettled requests again. A createSession has no
 *   predecessor. If a duplicate createSession arrives after its session has ended, the leader opens
 *   an unused session, which expires.
 *
 * The question of a sync travels with the REQUESTS, so that its answer covers the small ones that
 * were sent before it.
 *
 * REQUESTS may overtake LARGE ones. Only requests of the same session are ordered. A request that
 * overtook an earlier one of its session would be ignored forever. So after a large request, the
 * session's later requests use the LARGE lane too, until all of those are settled (`Forwards`).
 */
import type { Message } from './message.js'

const URGENT = 0
const ORDERED = 1
const REQUESTS = 2
const LARGE = 3

export function laneOf(message: Message): 0 | 1 | 2 | 3 {
  switch (message.kind) {
    case 'ping':
    case 'pong':
    case 'report':
    case 'lease':
      return URGENT
    case 'sync':
      return REQUESTS
    case 'forward':
      return message.isLarge === true ? LARGE : REQUESTS
    default:
      return ORDERED
  }
}
