/** The libraries whose stores are compared, by their names. */
import { EXPRESS_RATE_LIMIT } from './express-rate-limit.js'
import { EXPRESS_SESSION } from './express-session.js'
import { FASTIFY_RATE_LIMIT } from './fastify-rate-limit.js'
import { KEYV_5, KEYV_6 } from './keyv.js'
import type { Library } from './script.js'

export const LIBRARIES: Readonly<Record<string, Library>> = {
  'express-session': EXPRESS_SESSION,
  'express-rate-limit': EXPRESS_RATE_LIMIT,
  '@fastify/rate-limit': FASTIFY_RATE_LIMIT,
  'Keyv 5': KEYV_5,
  'Keyv 6': KEYV_6,
}
