/**
 * Finds out how long a topic has been idle, so that a new subscriber can tell whether it may have
 * missed messages. The answer comes from the stat of the znode to which messages are written
 * (topic-messages.ts).
 */
import { joinPath } from '../../core/protocol/path.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { fetchLeaderTime } from '../common/leader-time.js'
import { fetchStat } from '../common/reads.js'
import { MESSAGES } from '../common/znode-names.js'
import { IDLE_MS } from './topic-messages.js'

/** A former leader's clock may have differed by this much. */
const SKEW_MS = 500

/**
 * Resolves with a duration in ms, up to now, during which the topic has certainly had no message.
 */
export async function fetchIdleMs(session: Coordinator, topic: string): Promise<number> {
  const stat = await fetchStat(session, joinPath(topic, MESSAGES))
  // While clients subscribe, a message adds a child and leaves `mtime` unchanged. The first child
  // is `subscribers`, not a message.
  if (stat !== null && (stat.cversion < 0 || stat.cversion > 1 || stat.numChildren > 1)) return 0
  if (stat === null || (stat.version === 0 && stat.mzxid === stat.czxid)) return IDLE_MS
  const now = await fetchLeaderTime(session, joinPath(topic, 'vivarium-time'), { ephemeral: true })
  return now - stat.mtime - SKEW_MS
}
