/** What a client's queue does at a server without the gateway's extension for large messages. */
import type { ExecutionContext } from 'ava'
import type { Client } from '../../../lib/client/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import { collect } from '../../contracts/stage.js'
import { eventually } from '../../support.js'

const WAIT_MS = 120_000

/** One client fills a queue, and another one reads and empties it. */
export async function checkLongQueue(
  t: ExecutionContext,
  open: () => Promise<Client>,
  count: number,
  valueBytes: number,
): Promise<void> {
  const producer = await open()
  const [filled, value] = [new Queue(producer, '/long'), Buffer.alloc(valueBytes, 'x')]
  await filled.put('later', { id: 'later', delay: 3_600_000 })
  for (let start = 0; start < count; start += 1000)
    await Promise.all(
      Array.from({ length: 1000 }, (_, at) => filled.put(value, { id: `job ${start + at}` })),
    )
  const hasParts = async (): Promise<boolean> =>
    (await producer.getChildren('/long/log')).children.some((name) => /keys-\d+-0$/.test(name))
  // A longer queue is compacted only after minutes.
  if (count < 5000) await eventually('a checkpoint has several parts', hasParts, WAIT_MS)
  await producer.close()

  const client = await open()
  const [queue, states] = [new Queue(client, '/long'), [] as string[]]
  client.on('state', (state) => void states.push(state))
  t.deepEqual(await queue.counts(), { waiting: count, running: 0, delayed: 1, dead: 0 })
  t.is((await queue.list('delayed').next()).value?.id, 'later')
  t.true((await queue.take()).equals(value))
  t.deepEqual([await queue.clear('delayed'), await queue.clear('waiting')], [1, count - 1])
  // One checkpoint may keep the producer's last results, for four of its long session timeouts.
  const isEmpty = async (): Promise<boolean> => (await client.getAllChildrenNumber('/long')) <= 2
  await eventually('the znodes are gone', isEmpty, WAIT_MS)
  t.deepEqual(states, [])
}

export async function checkLargeJobs(t: ExecutionContext, client: Client): Promise<void> {
  const queue = new Queue(client, '/large')
  const length = 2 ** 23
  await queue.put(Buffer.alloc(length), { id: 'largest', delay: 1 })
  const puts = await Promise.allSettled([
    // This one nearly fills a request.
    queue.put(Buffer.alloc(1_010_000), { id: 'large' }),
    queue.put(Buffer.alloc(length + 1), { id: 'too large' }),
    queue.put('', { id: 'small' }),
  ])
  t.like(puts, [
    { status: 'fulfilled' },
    { reason: { code: 'DATA_TOO_LARGE' } },
    { status: 'fulfilled' },
  ])
  const runs: Record<string, number> = {}
  let fails = true
  const ending = new AbortController()
  const consuming = queue.withResults().consume(
    async (data, item) => {
      const id = item.id!
      runs[id] = (runs[id] ?? 0) + 1
      if (runs[id] === 1) return item.requeue({ delay: 1 })
      if (fails && id !== 'small') throw new Error('€'.repeat(8000))
      return 'x'.repeat(data.length * 0.9)
    },
    {
      attempts: 2,
      retryDelay: 1,
      keepCompleted: { count: 9 },
      signal: ending.signal,
      onError() {},
    },
  )
  const hasDead = (dead: number) => async () =>
    String(Object.values(await queue.counts())) === String([0, 0, 0, dead])
  await eventually('the large jobs are dead', hasDead(2), WAIT_MS)
  t.deepEqual(runs, { largest: 3, large: 3, small: 2 })
  for (const { error } of await collect(queue.list('dead'))) t.regex(error!, /€{300}/)

  fails = false
  t.is(await queue.retryAll(), 2)
  await eventually('the queue is empty', hasDead(0), WAIT_MS)
  t.true((await queue.result('largest')) === 'x'.repeat(length * 0.9))
  t.is((await queue.get('largest'))?.data.length, length)
  ending.abort()
  t.is(await consuming.catch((error: unknown) => error), ending.signal.reason)
}
