/** The properties of all recipes by name. */
import { queueBlameProperty } from '../queue-model/blame-property.js'
import { queueLargeProperty, queueProperty } from '../queue-model/property.js'
import { queueSchedulesProperty } from '../queue-model/schedule-property.js'
import { storeModelProperty } from '../store-model/property.js'
import { ANSWER_PROPERTIES } from './answers.js'
import type { Property } from './frame.js'
import { COORDINATION_PROPERTIES } from './coordination.js'
import { foundation } from './foundation.js'
import { fullQuotaProperty } from './full-quota.js'
import { evictionProperty, fullRetriesProperty } from './full-state.js'
import { functionsProperty } from './functions.js'
import { KEY_PROPERTIES } from './keys.js'
import { LIVE_PROPERTIES } from './live.js'
import { LOCK_PROPERTIES } from './locks.js'
import { nextSession } from './next-session.js'
import { queueIdsProperty } from './queue-ids.js'
import { rateLimiterProperty } from './rate-limiter.js'
import { scheduleProperty } from './schedule.js'
import { shardsProperty } from './shards.js'
import { topicProperty } from './topic.js'

export const PROPERTIES: readonly Property[] = [
  ...LOCK_PROPERTIES,
  ...LIVE_PROPERTIES,
  ...COORDINATION_PROPERTIES,
  ...KEY_PROPERTIES,
  ...ANSWER_PROPERTIES,
  foundation,
  functionsProperty,
  nextSession,
  queueProperty,
  queueLargeProperty,
  queueBlameProperty,
  queueIdsProperty,
  evictionProperty,
  fullRetriesProperty,
  fullQuotaProperty,
  queueSchedulesProperty,
  rateLimiterProperty,
  scheduleProperty,
  shardsProperty,
  storeModelProperty,
  topicProperty,
]
