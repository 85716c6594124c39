// An item with an id or a key costs the same work in a long queue as in a short one.
import test from 'ava'
import type { Coordinator, Session } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { IS_THOROUGH } from '../../../thorough.js'
import { simulated } from '../../client/simulated.js'
import { countReads, reasonOf, scene } from '../support.js'
import { putMany, queueOf } from './support.js'

type Work = (queue: Queue<Coordinator>, names: readonly string[]) => Promise<unknown>

const FEW = IS_THOROUGH ? 200 : 20

async function consumeAll(queue: Queue<Coordinator>, count: number): Promise<void> {
  const ending = new AbortController()
  let rest = count
  const consumer = (): void => ((rest -= 1) === 0 ? ending.abort('enough') : undefined)
  await queue.consume(consumer, { concurrency: 4, signal: ending.signal }).catch((reason) => {
    if (reason !== 'enough') throw reason
  })
}

const WORKS: Readonly<Record<string, Work>> = {
  keys: async (queue, names) => {
    await Promise.all(names.map((key) => queue.put('', { key })))
    await consumeAll(queue, names.length)
  },
  'items behind one key': async (queue, names) => {
    await Promise.all(names.map(() => queue.put('', { key: 'one' })))
    await consumeAll(queue, names.length)
  },
  'cancels at once': async (queue, names) => {
    await Promise.all(names.map((id) => queue.put('', { id })))
    await Promise.all(names.map((id) => queue.cancel(id)))
  },
  'replacements of delayed items in turn': async (queue, names) => {
    const delay = 3_600_000
    await Promise.all(names.map((id) => queue.put('', { id, delay })))
    for (const id of names) await Promise.all([queue.cancel(id), queue.put('', { id, delay })])
  },
}

for (const [title, work] of Object.entries(WORKS)) {
  for (const kind of ['replica', 'client']) {
    const unit = kind === 'client' ? 'bytes' : 'reads'
    test(`ten times the ${title} cost a ${kind} ten times the ${unit}`, async (t) => {
      const { machine, client, other } = await simulated(t, { size: 1 })
      const costOfOne = async (path: string, count: number): Promise<number> => {
        const queue = new Queue<Coordinator>(kind === 'client' ? client : other, path)
        const names = Array.from({ length: count }, (_, index) => String(10_000 + index))
        const reads = countReads(other)
        let bytes = 0
        machine.onWrite = (_, chunk) => (bytes += chunk.length)
        await work(queue, names)
        queue.close()
        return { bytes, reads: reads.stop() + 1 }[unit] / count
      }
      const [few, many] = [await costOfOne('/a', FEW), await costOfOne('/b', 10 * FEW)]
      t.true(few > 0 && many < 1.25 * few, `${few} and ${many} ${unit} for each item`)
    })
  }
}

test('a consumer of a long queue counts like any other process, without a listing', async (t) => {
  const { world, machine, client, other } = await simulated(t, { size: 1 })
  const [queue, worker] = [new Queue(other, '/jobs'), new Queue(client, '/jobs')]
  await Promise.all(
    Array.from({ length: 3100 }, (_, at) => queue.put(`${at}`, { delay: at === 9 ? 1e7 : 0 })),
  )
  void worker.consume(
    (data, item) => {
      if (String(data) === '0') throw new Error('not now')
      return String(data) === '1' ? item.bury('never') : new Promise(() => {})
    },
    { attempts: 2, retryDelay: 1e6 },
  )
  await world.advance(3000)
  let bytes = 0
  machine.onWrite = (_, chunk) => (bytes += chunk.length)
  const counts = { waiting: 3096, running: 1, delayed: 2, dead: 1 }
  t.deepEqual([await worker.counts(), await queue.counts()], [counts, counts])
  t.true(bytes < 3000, `${bytes} bytes`)
})

/** Returns a queue that the session has not loaded yet. */
async function longQueue(session: Session): Promise<Queue<Coordinator>> {
  await using producer = await session.replica.openSession()
  await putMany(queueOf(producer), 10_000, (at) => ({ id: `${at}` }))
  return queueOf(session)
}

test('a call that times out while this process loads a long queue says so', async (t) => {
  const { other } = await simulated(t, { size: 1 })
  const queue = await longQueue(other)
  // Each slice of a load now takes a second.
  const { clock } = other
  clock.afterTurn = (run) => void clock.setTimer(1000, run)
  const options = { timeout: 2500 }
  const calls = [
    queue.counts(options),
    queue.get('1', options),
    queue.list('waiting', options).next(),
    queue.clear('delayed', options),
  ]
  for (const error of await Promise.all(calls.map(reasonOf)))
    t.regex(String(error), /^TimeoutError: a call to \/jobs .* for this process to load the queue/)
  t.like(await queue.counts({ timeout: 60_000 }), { waiting: 10_000 })
})

test('a timeout names the load of the queue even if the leader is lost meanwhile', async (t) => {
  const { world, sessions } = await scene(t)
  const [session] = sessions
  const queue = await longQueue(session)
  const { clock } = session
  clock.afterTurn = (run) => void clock.setTimer(5000, run)
  const options = { timeout: 4000 }
  const loading = reasonOf(queue.counts(options))
  const lookup = reasonOf(queue.get('1', { timeout: 4500 }))
  await world.advance(100)
  await Promise.all([world.kill(2), world.kill(3)])
  for (const error of await Promise.all([loading, lookup]))
    t.regex(String(error), /to load the queue .*, and the session is suspended$/)
})

test('a client with a slow server does not blame the length of its queue', async (t) => {
  const { client, machine } = await simulated(t, { size: 1 })
  const queue = new Queue(client, '/jobs')
  await queue.put('')
  machine.delayMs = { up: 1500, down: 0 }
  const error = await reasonOf(queue.counts({ timeout: 1000 }))
  t.regex(String(error), /^TimeoutError: .* it waited for a response/)
})
