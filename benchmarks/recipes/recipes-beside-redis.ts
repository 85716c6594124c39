/** `Counter`, `Lock` and `Queue` beside Redis and BullMQ. options.ts has the arguments. */
import { compareWithRedis } from '../rivals/beside-redis.js'
import type { Row } from '../rivals/beside-redis.js'
import type { Work } from './recipes-beside-redis-process.js'

/**
 * The leader deletes the znodes of unused locks within this time. A run must last until it deletes
 * as many as are created.
 */
const CLEANING_MS = 3200
const ROWS: readonly Row<Work>[] = [
  { title: 'Counter.add, 100 callers in each', work: 'add', callers: 100, wanted: 1 },
  {
    title: 'new locks, 50 callers in each',
    work: 'newLock',
    callers: 50,
    wanted: 0.25,
    cleaningMs: CLEANING_MS,
  },
  { title: 'one lock, 4 callers in each', work: 'oneLock', callers: 4, wanted: 0.6 },
  { title: 'queue, 10 consumers', work: 'queue', callers: 10, isAlone: true, wanted: 1 },
  { title: 'queue, 10 consumers in each', work: 'queue', callers: 10 },
  { title: 'one caller, a lock', work: 'oneLock', callers: 1, isAlone: true, wanted: 0.3 },
  { title: 'one caller, Counter.add', work: 'add', callers: 1, isAlone: true, wanted: 0.3 },
]

const program = new URL('recipes-beside-redis-process.js', import.meta.url)
await compareWithRedis([
  {
    title: 'Counter.add, Lock.with and Queue.consume, in three processes with the default size',
    program,
    rows: ROWS,
  },
])
