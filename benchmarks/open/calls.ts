/**
 * The store, the rate limit and the lock of `open` beside Redis. The first row is the synchronous
 * read of `vivarium/recipes`, which `open` does not offer. options.ts has the arguments.
 */
import { compareWithRedis } from '../rivals/beside-redis.js'
import type { Row } from '../rivals/beside-redis.js'
import type { Work } from './calls-process.js'

const rows: readonly Row<Work>[] = [
  { title: 'Store.get (synchronous)', work: 'getSync', callers: 100 },
  { title: 'store.get, 100 callers in each', work: 'get', callers: 100 },
  { title: 'store.get, one caller', work: 'get', callers: 1, isAlone: true },
  { title: 'store.get, local', work: 'getLocal', cachedWork: 'getCached', callers: 100 },
  { title: 'store.set, 100 callers in each', work: 'set', callers: 100 },
  { title: 'limit.consume, 100 callers in each', work: 'consume', callers: 100 },
  { title: 'shared.lock, 4 callers in each', work: 'lock', callers: 4 },
  { title: 'shared.lock, held for 5 ms', work: 'holdLock', callers: 4 },
]

const program = new URL('calls-process.js', import.meta.url)
const title = 'Three processes with the default size, 10,000 keys and values of 100 B'
await compareWithRedis([{ title, program, rows, isRedisOptional: true }])
