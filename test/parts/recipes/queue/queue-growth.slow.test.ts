// Costs of a long queue that the cost table in test/contracts does not measure.
import test from 'ava'
import type { Coordinator } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { IS_THOROUGH } from '../../../thorough.js'
import { simulated } from '../../client/simulated.js'
import { countReads } from '../support.js'

const FEW = IS_THOROUGH ? 200 : 20

async function consumeAll(queue: Queue<Coordinator>, count: number): Promise<void> {
  const ending = new AbortController()
  let rest = count
  const consumer = (): void => ((rest -= 1) === 0 ? ending.abort('enough') : undefined)
  await queue.consume(consumer, { concurrency: 4, signal: ending.signal }).catch((reason) => {
    if (reason !== 'enough') throw reason
  })
}

for (const kind of ['replica', 'client']) {
  const unit = kind === 'client' ? 'bytes' : 'reads'
  test(`ten times the items behind one key cost a ${kind} ten times the ${unit}`, async (t) => {
    const { machine, client, other } = await simulated(t)
    const costOfOne = async (path: string, count: number): Promise<number> => {
      const queue = new Queue<Coordinator>(kind === 'client' ? client : other, path)
      const reads = countReads(other)
      let bytes = 0
      machine.onWrite = (_, chunk) => (bytes += chunk.length)
      await Promise.all(Array.from({ length: count }, () => queue.put('', { key: 'one' })))
      await consumeAll(queue, count)
      queue.close()
      return { bytes, reads: reads.stop() }[unit] / count
    }
    const [few, many] = [await costOfOne('/a', FEW), await costOfOne('/b', 10 * FEW)]
    t.true(few > 0 && many < 1.25 * few, `${few} and ${many} ${unit} for each item`)
  })
}

test('a taker of a long queue counts like any other process, without a listing', async (t) => {
  const { world, machine, client, other } = await simulated(t)
  const [queue, taker] = [new Queue(other, '/jobs'), new Queue(client, '/jobs')]
  await Promise.all(
    Array.from({ length: 3100 }, (_, at) => queue.put(`${at}`, { delay: at === 9 ? 1e7 : 0 })),
  )
  void taker.consume(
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
  t.deepEqual([await taker.counts(), await queue.counts()], [counts, counts])
  t.true(bytes < 3000, `${bytes} bytes`)
})
