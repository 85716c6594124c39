/**
 * The mixes of ZooKeeper's paper for a store with each consistency, beside Redis with and without
 * its client-side cache. harness/options.ts has the arguments.
 */
import { READS_PER_WRITE } from '../harness/run.js'
import { compareWithRedis } from '../rivals/beside-redis.js'
import type { Row } from '../rivals/beside-redis.js'
import type { Work } from './calls-process.js'

const READS = { linearizable: 'get', local: 'getLocal' } as const

function rowsOf(setup: string): Row<Work>[] {
  return READS_PER_WRITE.flatMap((readsPerWrite) =>
    Object.entries(READS).map(([consistency, work]) => ({
      title: `${setup}: ${readsPerWrite} reads, ${consistency}`,
      work,
      callers: 100,
      readsPerWrite,
      // A cache can be stale, so it is the rival of the reads that can be stale too.
      ...(work === 'getLocal' && { cachedWork: 'getCached' as const }),
    })),
  )
}

const common = { program: new URL('calls-process.js', import.meta.url), isRedisOptional: true }
await compareWithRedis([
  { ...common, title: 'Reads per write, in a shared directory', rows: rowsOf('directory') },
  {
    ...common,
    title: 'Reads per write, with three listed members',
    rows: rowsOf('listed'),
    isListed: true,
  },
])
