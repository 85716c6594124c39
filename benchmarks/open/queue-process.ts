/** One process of queue.ts: a producer and a worker, of `open` or of BullMQ. */
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { Queue as BullQueue, Worker } from 'bullmq'
import { Redis } from 'ioredis'
import type { Session } from 'vivarium'
import { joinOptions, library, redisSocket, takeOrders } from '../rivals/beside-redis-process.js'
import type { Count, Order } from '../rivals/beside-redis-process.js'

export type Work =
  | 'put'
  | 'putWithKeys'
  | 'putToKeep'
  | 'work'
  | 'workSlowly'
  | 'workAndKeep'
  | 'look'
  | 'countKept'
  | 'stop'

interface Calls {
  put(): Promise<unknown>
  putWithKeys(): Promise<unknown>
  putToKeep(): Promise<unknown>
  countKept(): Promise<number>
  /** Returns the function that stops the worker. */
  work(concurrency: number, job: () => Promise<unknown>, keeps: boolean): () => Promise<void>
}

/** 100 B as JSON. */
const VALUE = 'x'.repeat(98)
const SLOW_JOB_MS = 10
/** As `KEPT` in queue.ts. */
const RETENTION = { count: 1000 }

const shared = await library.open(joinOptions)
const queue = shared.queue('jobs')

const ours: Calls = {
  put: () => queue.put(VALUE),
  putWithKeys: () => queue.put(VALUE, { id: randomUUID(), key: randomUUID() }),
  putToKeep: () => queue.put(VALUE, { id: randomUUID() }),
  countKept: async () => {
    let count = 0
    for await (const _ of queue.withResults().list('completed')) count += 1
    return count
  },
  work: (concurrency, job, keeps) => {
    const running = queue.work(job, { concurrency, ...(keeps && { keepCompleted: RETENTION }) })
    return () => running.stop()
  },
}

function connectToBullMq(): Calls {
  const connection = new Redis({ path: redisSocket, maxRetriesPerRequest: null })
  const bull = new BullQueue('jobs', { connection, defaultJobOptions: { removeOnComplete: true } })
  return {
    put: () => bull.add('job', VALUE),
    // The free BullMQ has no keys.
    putWithKeys: () => bull.add('job', VALUE, { jobId: randomUUID() }),
    putToKeep: () => bull.add('job', VALUE, { jobId: randomUUID(), removeOnComplete: RETENTION }),
    countKept: () => bull.getCompletedCount(),
    work: (concurrency, job) => {
      const worker = new Worker('jobs', job, { connection, concurrency })
      return () => worker.close()
    },
  }
}

const rival = redisSocket === '' ? undefined : connectToBullMq()

async function countPuts({ callers, jobs }: Order, put: () => Promise<unknown>): Promise<Count> {
  const startMs = performance.now()
  let begun = 0
  const repeat = async (): Promise<void> => {
    while (begun++ < jobs) await put()
  }
  await Promise.all(Array.from({ length: callers }, repeat))
  return { calls: jobs, tookMs: performance.now() - startMs }
}

/** From the start of the worker to its last job. */
let drained: Count = { calls: 0, tookMs: 0 }
let stop: (() => Promise<void>) | undefined

takeOrders<Work>(shared.zk as Session, async (order) => {
  const { contender, work, callers } = order
  const calls = contender === 'vivarium' ? ours : rival!
  if (work === 'put' || work === 'putWithKeys' || work === 'putToKeep')
    return countPuts(order, calls[work])
  if (work === 'stop') await stop?.()
  if (work === 'countKept') return { calls: await calls.countKept(), tookMs: 0 }
  if (work === 'work' || work === 'workSlowly' || work === 'workAndKeep') {
    const keeps = work === 'workAndKeep'
    const startMs = performance.now()
    drained = { calls: 0, tookMs: 0 }
    const job = async (): Promise<unknown> => {
      if (work === 'workSlowly') await delay(SLOW_JOB_MS)
      drained = { calls: drained.calls + 1, tookMs: performance.now() - startMs }
      return keeps ? VALUE : undefined
    }
    stop = calls.work(callers, job, keeps)
  }
  return drained
})
