/**
 * The planted bugs by group. Outside the consensus core, one bug for each invariant or property is
 * enough: it shows that the check can fail.
 */
import type { Bug } from '../bug.js'
import { BROADCAST } from './broadcast.js'
import { DIRECT_LINK } from './direct-link.js'
import { ELECTION } from './election.js'
import { FAILOVER } from './failover.js'
import { FEWER_WRITES } from './fewer-writes.js'
import { HANDOVER } from './handover.js'
import { ORDERLY_ENDS } from './orderly-ends.js'
import { PLATFORM } from './platform.js'
import { QUEUE_CALLS, QUEUE_RULES, QUEUE_WORKERS } from './queue.js'
import { QUOTAS } from './quotas.js'
import { RECIPES } from './recipes.js'
import { REPLICA } from './replica.js'
import { SESSIONS } from './sessions.js'
import { SUPERVISOR } from './supervisor.js'
import { SYNCHRONIZATION } from './synchronization.js'
import { VOTERS } from './voters.js'

export const GROUPS: Readonly<Record<string, readonly Bug[]>> = {
  broadcast: BROADCAST,
  election: ELECTION,
  synchronization: SYNCHRONIZATION,
  voters: VOTERS,
  replica: REPLICA,
  'direct-link': DIRECT_LINK,
  'fewer-writes': FEWER_WRITES,
  handover: HANDOVER,
  sessions: SESSIONS,
  failover: FAILOVER,
  platform: PLATFORM,
  recipes: RECIPES,
  'queue-rules': QUEUE_RULES,
  'queue-calls': QUEUE_CALLS,
  'queue-workers': QUEUE_WORKERS,
  'orderly-ends': ORDERLY_ENDS,
  quotas: QUOTAS,
  supervisor: SUPERVISOR,
}
