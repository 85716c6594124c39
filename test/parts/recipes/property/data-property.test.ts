// Runs a few seeds of each property of the recipes for data and for meetings. Sessions resume in every other seed.
// run.ts runs many.
import test from 'ava'
import { IS_THOROUGH } from '../../../thorough.js'
import { ANSWER_PROPERTIES } from './answers.js'
import { COORDINATION_PROPERTIES } from './coordination.js'
import { runProperty } from './frame.js'
import { foundation } from './foundation.js'
import { KEY_PROPERTIES } from './keys.js'
import { LIVE_PROPERTIES } from './live.js'
import { nextSession } from './next-session.js'
import { QUEUE_PROPERTIES } from './queues.js'
import { rateLimiterProperty } from './rate-limiter.js'
import { scheduleProperty } from './schedule.js'
import { shardsProperty } from './shards.js'
import { topicProperty } from './topic.js'

const PROPERTIES = [
  ...LIVE_PROPERTIES,
  ...COORDINATION_PROPERTIES,
  ...QUEUE_PROPERTIES,
  ...KEY_PROPERTIES,
  ...ANSWER_PROPERTIES,
  foundation,
  nextSession,
  rateLimiterProperty,
  scheduleProperty,
  shardsProperty,
  topicProperty,
]

for (const property of PROPERTIES) {
  test.serial(`${property.name} keeps its property under faults`, async (t) => {
    for (const seed of IS_THOROUGH ? [1, 2, 3] : [1]) {
      const { violation, achieved } = await runProperty(property, seed, { resume: seed % 2 === 1 })
      t.is(violation, undefined)
      t.true(achieved > 0)
    }
  })
}
