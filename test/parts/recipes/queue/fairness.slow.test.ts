// `Queue`: retries and replaced items keep their place, until that makes another job starve.
import { ignore, inBoth } from './support.js'

const RETRYING = { attempts: 10_000, retryDelay: 0, onError: ignore }

for (const concurrency of [1, 4]) {
  inBoth(
    `ids that are replaced all the time share ${concurrency} workers with all others`,
    async (t, { world, queue, worker }) => {
      const busy = Array.from({ length: 3 * concurrency }, (_, at) => `busy ${at}`)
      const runs: string[] = []
      const job = (data: Buffer) => (runs.push(String(data)), world.advance(1000))
      void worker.consume(job, { concurrency })
      for (let round = 0; round < 100; round++) {
        await Promise.all(busy.map((id) => queue.put(id, { id, replace: true })))
        if (round === 30) await queue.put('other')
        if (round === 60) t.true(runs.splice(0).includes('other'))
        await world.advance(300)
      }
      t.deepEqual([...new Set(runs)].sort(), busy.sort())
    },
  )
}

inBoth(
  'first attempts and retries alternate only after two seconds',
  async (t, { world, queue, worker }) => {
    for (const data of ['failing', 'failing', 'a', 'b', 'c']) await queue.put(data)
    const runs: string[] = []
    void worker.consume(async (data) => {
      runs.push(String(data)[0]!)
      await world.advance(450)
      if (String(data) === 'failing') throw new Error('not now')
    }, RETRYING)
    await world.until(() => runs.includes('c'))
    t.regex(runs.join(''), /^f{6,8}afbfc$/)
  },
)

inBoth('a slow rate does not give every permit to a retry', async (t, { world, queue, worker }) => {
  for (const data of ['failing', 'a', 'b']) await queue.put(data)
  const runs: string[] = []
  const job = (data: Buffer) => {
    runs.push(String(data)[0]!)
    if (String(data) === 'failing') throw new Error('not now')
  }
  void worker.consume(job, { ...RETRYING, rate: { limit: 1, interval: 10_000 } })
  await world.advance(65_000)
  t.is(runs.join('').replaceAll('f', ''), 'ab')
})

inBoth(
  'a starving job does not overtake a more urgent retry',
  async (t, { world, queue, worker }) => {
    await Promise.all(
      [1, 1, 2].map((priority) => queue.put(priority > 1 ? 'other' : 'urgent', { priority })),
    )
    const runs: string[] = []
    void worker.consume(async (data, { attempt }) => {
      runs.push(String(data))
      await world.advance(1000)
      if (String(data) === 'urgent' && attempt < 10) throw new Error('not now')
    }, RETRYING)
    await world.until(() => runs.includes('other'))
    t.true(runs.indexOf('other') >= 19, String(runs))
  },
)

inBoth(
  'an item that is given back keeps its place, however often',
  async (t, { world, queue, worker }) => {
    await Promise.all([queue.put('first'), queue.put('second')])
    const runs = new Set<string>()
    void worker.consume(async (data, item) => {
      runs.add(String(data))
      await world.advance(500)
      await item.requeue()
    })
    await world.advance(20_000)
    t.deepEqual([...runs], ['first'])
  },
)

inBoth(
  'an item that is given back does not restart the wait of the items behind it',
  async (t, { world, queue, worker }) => {
    for (const data of ['failing', 'failing', 'a', 'b']) await queue.put(data)
    const runs: string[] = []
    void worker.consume(async (data, item) => {
      const isFirstRun = !runs.includes(String(data)[0]!)
      runs.push(String(data)[0]!)
      await world.advance(450)
      if (String(data) === 'failing') throw new Error('not now')
      if (String(data) === 'a' && isFirstRun) await item.requeue()
    }, RETRYING)
    await world.until(() => runs.includes('b'))
    t.regex(runs.join(''), /^f+afafb$/)
  },
)

inBoth(
  'an occasional retry leaves the order of a long backlog alone',
  async (t, { world, queue, worker }) => {
    for (let at = 0; at < 40; at++) await queue.put(String(at))
    const runs: number[] = []
    void worker.consume(async (data, { attempt }) => {
      const at = Number(data)
      runs.push(at)
      await world.advance(100)
      if ((at === 0 && attempt < 2) || ((at === 30 || at === 31) && attempt < 4))
        throw new Error('not now')
    }, RETRYING)
    await world.until(() => runs.includes(39))
    t.true(runs.lastIndexOf(31) < runs.indexOf(34), String(runs))
  },
)

inBoth(
  'a trickle of new jobs does not hide one that starves',
  async (t, { world, queue, worker }) => {
    for (let at = 0; at < 3; at++) await worker.put('failing')
    await queue.put('starving')
    let hasRun = false
    void worker.consume(async (data) => {
      hasRun ||= String(data) === 'starving'
      await world.advance(100)
      if (String(data) === 'failing') throw new Error('not now')
    }, RETRYING)
    for (let round = 0; round < 6; round++)
      await Promise.all([worker.put('lasting'), world.advance(1000)])
    t.true(hasRun)
  },
)
