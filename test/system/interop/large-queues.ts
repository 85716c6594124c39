/** What a client's queue does at a server without the gateway's extension for large messages. */
import type { ExecutionContext } from 'ava'
import type { Client } from '../../../lib/client/index.js'
import { op } from '../../../lib/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import type { PutOnceOptions } from '../../../lib/recipes/index.js'
import { collect } from '../../contracts/stage.js'
import { eventually, warningsLike } from '../../support.js'
import { PersistentQueue } from '../../parts/recipes/queue/item-kinds.js'

const WAIT_MS = 60_000
const NAME_BYTES = 4000

/**
 * Both folders get other names of that many bytes, which makes their listings long without many
 * items.
 */
export async function checkLongQueue(
  t: ExecutionContext,
  client: Client,
  folderBytes: number,
): Promise<void> {
  const queue = new PersistentQueue(client, '/long')
  await queue.put('now', { id: 'a' })
  await queue.put('later', { id: 'b', delay: 3_600_000 })
  for (const folder of ['items', 'temporary']) {
    for (let start = 0; start < folderBytes / NAME_BYTES; start += 200) {
      const names = Array.from({ length: 200 }, (_, at) => `${start + at}`.padEnd(NAME_BYTES, 'x'))
      await client.multi(names.map((name) => op.create(`/long/${folder}/${name}`)))
    }
  }
  const states: string[] = []
  client.on('state', (state) => void states.push(state))
  const patient = { timeout: Infinity }
  t.deepEqual(await queue.counts(patient), { waiting: 1, running: 0, delayed: 1, dead: 0 })
  t.is((await queue.list('delayed', patient).next()).value?.id, 'b')
  t.is(await queue.clear('delayed', patient), 1)
  t.deepEqual(states, [])
}

/** Puts the largest job that is accepted, and returns its length. */
async function putLargest(queue: Queue<Client>, options: Partial<PutOnceOptions>): Promise<number> {
  for (let length = 2 ** 20; ; length -= 1) {
    try {
      await queue.put(Buffer.alloc(length), options as PutOnceOptions)
      return length
    } catch (error) {
      if ((error as { code?: string }).code !== 'DATA_TOO_LARGE') throw error
    }
  }
}

export async function checkLargeJobs(t: ExecutionContext, client: Client): Promise<void> {
  const warnings = warningsLike(t, /too large to be moved at this server/)
  const queue = new Queue(client, '/large')
  await putLargest(queue, { delay: 1 })
  const length = await putLargest(queue, { id: 'largest' })
  await queue.put(Buffer.alloc(length - 2000), { id: 'large' })
  await queue.put(Buffer.alloc(length - 800), { id: 'larger' })
  await queue.put('', { id: 'small', delay: 1 })
  const runs: Record<string, number> = {}
  let fails = true
  const ending = new AbortController()
  const consuming = queue.consume(
    (_, { id = '' }) => {
      runs[id] = (runs[id] ?? 0) + 1
      if (fails && id !== 'small') throw new Error('€'.repeat(8000))
    },
    { attempts: 2, retryDelay: 1, signal: ending.signal, onError() {} },
  )
  const hasCounts = (waiting: number, delayed: number, dead: number) => async () =>
    String(Object.values(await queue.counts())) === String([waiting, 0, delayed, dead])
  const isSettled = async () => (await warnings()).some((text) => text.includes('is set aside'))
  await eventually('the largest job is set aside', isSettled, WAIT_MS)
  await eventually('the others have ended', hasCounts(1, 1, 2), WAIT_MS)
  t.deepEqual(runs, { largest: 2, large: 2, larger: 2, small: 1 })
  const letters = await collect(queue.list('dead'))
  t.deepEqual(Object.fromEntries(letters.map(({ id, error }) => [id, error?.length])), {
    large: 300,
    larger: 50,
  })
  t.regex(String(await warnings()), /after-1-[\d.]+ cannot end its delay/)
  t.is((await queue.get('largest'))?.data.length, length)

  fails = false
  t.is(await queue.clear('waiting'), 1)
  t.true(await queue.runNow('largest'))
  t.is(await queue.retryAll(), 2)
  await eventually('the queue is empty', hasCounts(0, 0, 0), WAIT_MS)
  t.deepEqual(runs, { largest: 3, large: 3, larger: 3, small: 1 })
  ending.abort()
  t.is(await consuming.catch((error: unknown) => error), ending.signal.reason)
}
