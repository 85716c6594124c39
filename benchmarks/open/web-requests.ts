/**
 * The stores for express-session and express-rate-limit beside connect-redis and rate-limit-redis.
 * options.ts has the arguments.
 */
import { compareWithRedis } from '../rivals/beside-redis.js'
import type { Row } from '../rivals/beside-redis.js'
import type { Work } from './web-requests-process.js'

const ROWS: readonly Row<Work>[] = [
  { title: 'read a login, one caller', work: 'read', callers: 1, isAlone: true, wanted: 3 },
  { title: 'read a login, 50 callers in each', work: 'read', callers: 50, wanted: 1.2 },
  { title: 'a page, one browser', work: 'page', callers: 1, isAlone: true, wanted: 1.5 },
  { title: 'a page, 10 browsers at each', work: 'page', callers: 10, wanted: 1 },
  { title: 'that page with a rate limit', work: 'limitedPage', callers: 10, wanted: 0.7 },
  { title: 'count a hit, 50 callers in each', work: 'hit', callers: 50, wanted: 0.8 },
  { title: 'save a login, 50 callers in each', work: 'save', callers: 50, wanted: 0.5 },
]
const LISTED_ROWS = ROWS.map(({ title, work, callers, isAlone = false }) => {
  return { title: `listed: ${title}`, work, callers, isAlone }
})

const program = new URL('web-requests-process.js', import.meta.url)
await compareWithRedis([
  { title: 'Three processes with the default size', program, rows: ROWS },
  { title: 'Three listed members', program, rows: LISTED_ROWS, isListed: true },
])
