// `Queue`: ids, `cancel`, keys and `counts`, on replicas and on clients.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Coordinator, Session } from '../../../../lib/index.js'
import type { Ensemble } from '../../../../lib/testing/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { ClientMachine } from '../../../simulation/clients/client-machine.js'
import { connectFrom, simulated } from '../../client/simulated.js'
import { codeOf, namesIn, reasonOf } from '../support.js'
import { NONE, UNUSED_MS, fail, work } from './support.js'

interface Queues {
  readonly world: Ensemble
  readonly one: Queue<Coordinator>
  readonly two: Queue<Coordinator>
  readonly sessions: readonly Coordinator[]
  /** A replica's session, which only looks. */
  readonly zk: Session
}

/** Runs the test with two replicas and with two clients. */
function inBoth(title: string, run: (t: ExecutionContext, queues: Queues) => Promise<void>): void {
  for (const kind of ['replicas', 'clients']) {
    test(`${title} (${kind})`, async (t) => {
      const { world, gateways, other: zk } = await simulated(t)
      const sessions: Coordinator[] = []
      for (const id of [2, 3]) {
        const machine = new ClientMachine(gateways, `client ${id}`)
        sessions.push(
          await (kind === 'replicas'
            ? world.join(id, { resume: true })
            : connectFrom(machine, gateways.connectString, { resume: true })),
        )
      }
      const one = new Queue(sessions[0]!, '/jobs')
      const two = new Queue(sessions[1]!, '/jobs')
      await run(t, { world, one, two, sessions, zk })
    })
  }
}

inBoth('of the puts with one id, one has an effect, until its item is done', async (t, queues) => {
  const { one, two } = queues
  const paths = await Promise.all([one, two, one, two].map((each) => each.put('a', { id: 'x' })))
  t.is(paths.filter((path) => path !== undefined).length, 1)
  const item = await one.takeLocked()
  t.is(await two.put('b', { id: 'x' }), undefined)
  await item.requeue({ delay: 1000 })
  t.is(await two.put('c', { id: 'x' }), undefined)
  t.is(String(await two.take()), 'a')
  t.not(await one.put('d', { id: 'x' }), undefined)
  t.deepEqual(await one.counts(), { ...NONE, waiting: 1 })
})

inBoth('any string is an id or a key, and differs from every other', async (t, { one }) => {
  const long = '😀'.repeat(511)
  const texts = [
    '',
    '.',
    'a/b',
    'a,b',
    'a%2Cb',
    'a@b',
    '\0',
    '\ud800',
    '\ud801',
    `${long}a`,
    `${long}b`,
  ]
  for (const text of texts) t.not(await one.put(text, { id: text, key: text }), undefined)
  const items = await Promise.all(texts.slice(0, 5).map(() => one.takeLocked()))
  for (const item of items) await item.done()
  for (const [index, text] of texts.entries()) t.is(await one.cancel(text), index >= 5)
  for (const text of [5, null, 'a'.repeat(1025)] as string[]) {
    const calls = [one.put('', { id: text }), one.put('', { key: text }), one.cancel(text)]
    for (const call of calls.map(codeOf)) t.is(await call, 'BAD_ARGUMENTS')
  }
})

inBoth(
  'cancel removes an item that is due, delayed or awaits a retry, but none that runs',
  async (t, queues) => {
    const { world, one, two } = queues
    await one.put('fails', { id: 'fails' })
    await one.put('runs', { id: 'runs' })
    await two.put('due', { id: 'due' })
    await two.put('delayed', { id: 'delayed', delay: 20_000 })
    const begun: string[] = []
    let finish = (): void => undefined
    const consumer = async (data: Buffer): Promise<void> => {
      begun.push(String(data))
      if (String(data) === 'fails') throw new Error('bad luck')
      await new Promise<void>((resolve) => (finish = resolve))
    }
    one.consume(consumer, { attempts: 2, retryDelay: 20_000 }).catch(() => undefined)
    await world.until(() => begun.length === 2)
    t.deepEqual(await two.counts(), { waiting: 1, running: 1, delayed: 2, dead: 0 })
    const ids = ['fails', 'runs', 'due', 'delayed', 'due', 'unknown']
    const results = await Promise.all(ids.map((id) => two.cancel(id)))
    t.deepEqual(results, [true, false, true, true, false, false])
    finish()
    await world.advance(30_000)
    t.deepEqual(begun, ['fails', 'runs'])
    t.deepEqual(await two.counts(), NONE)
  },
)

inBoth(
  'a retry that another process awaits counts as delayed, and can be cancelled',
  async (t, queues) => {
    const { world, one, two } = queues
    await one.put('a', { id: 'a' })
    const stop = new AbortController()
    const options = { attempts: 2, retryDelay: 60_000 }
    const first = one.consume(fail, { ...options, signal: stop.signal })
    await world.advance(1000)
    stop.abort()
    await reasonOf(first)
    two.consume(fail, options).catch(() => undefined)
    await world.advance(1000)
    t.deepEqual(await one.counts(), { ...NONE, delayed: 1 })
    t.true(await one.cancel('a'))
  },
)

inBoth('puts and cancels of one session keep their order without await', async (t, { two }) => {
  const calls = [
    two.put('old', { id: 'x', key: 'k' }),
    two.cancel('x'),
    two.put('new', { id: 'x', key: 'k' }),
    two.put('next', { key: 'k' }),
  ]
  t.true((await Promise.all(calls))[1])
  t.deepEqual([String(await two.take()), String(await two.take())], ['new', 'next'])
  t.deepEqual(await two.counts(), NONE)
})

inBoth(
  'the items of a key keep their order through priorities, delays and retries',
  async (t, queues) => {
    const { world, one, two } = queues
    await two.put('a1', { key: 'a', delay: 2000 })
    await one.put('a2', { key: 'a', priority: 0 })
    await two.put('a3', { key: 'a', delay: 10 })
    await one.put('a4', { key: 'a' })
    await one.put('b1', { key: 'b' })
    const log: string[] = []
    for (const queue of [one, two]) {
      const options = { attempts: 2, retryDelay: 500, concurrency: 3 }
      const consuming = queue.consume(async (data, item) => {
        const name = String(data)
        log.push(name)
        if (name === 'a2') throw new Error('bad luck')
        if (name === 'a3' && log.at(-2) !== 'a3') await item.requeue({ delay: 700 })
      }, options)
      consuming.catch(() => undefined)
    }
    await world.until(() => log.includes('a4'))
    t.deepEqual(log, ['b1', 'a1', 'a2', 'a2', 'a3', 'a3', 'a4'])
    await world.advance(100)
    t.deepEqual(await one.counts(), { ...NONE, dead: 1 })
  },
)

inBoth(
  'one consumer takes items with and without keys in the order of their puts',
  async (t, queues) => {
    const { world, one } = queues
    const keys = ['a', 'a', undefined, 'b', 'a', 'a', 'b', undefined]
    await Promise.all(keys.map((key, index) => one.put(String(index), { key })))
    const log: number[] = []
    one.consume((data) => void log.push(Number(data))).catch(() => undefined)
    await world.until(() => log.length === keys.length)
    t.deepEqual(log, [...keys.keys()])
  },
)

inBoth(
  'an item whose consumer has gone still comes before the next of its key',
  async (t, queues) => {
    const { one, two, sessions } = queues
    await Promise.all(['1', '2'].map((data) => one.put(data, { key: 'k' })))
    await one.takeLocked()
    const taking = two.takeLocked()
    t.deepEqual(await two.counts(), { ...NONE, running: 1, waiting: 1 })
    await sessions[0]!.close()
    t.is(String((await taking).data), '1')
  },
)

inBoth(
  'a dead letter frees its id and its key, and takes both again when it is put back',
  async (t, queues) => {
    const { one, two } = queues
    await one.put('first', { id: 'x', key: 'k' })
    await (await two.takeLocked()).bury(new Error('broken'))
    t.not(await one.put('second', { id: 'x', key: 'k' }), undefined)
    await one.put('third', { key: 'k' })
    const [letter] = await two.deadLetters()
    t.is(await codeOf(letter!.retry()), 'NODE_EXISTS')
    t.is(String(await two.take()), 'second')
    const third = await two.takeLocked()
    await letter!.retry()
    t.is(await one.put('fourth', { id: 'x' }), undefined)
    t.is(await reasonOf(one.take({ signal: abortedAfter(queues, 1000) })), 'late')
    await third.done()
    t.is(String(await one.take()), 'first')
  },
)

function abortedAfter({ zk }: Queues, ms: number): AbortSignal {
  const stop = new AbortController()
  zk.clock.setTimer(ms, () => stop.abort('late'))
  return stop.signal
}

inBoth('ids and keys leave no znode and no watch behind', async (t, { world, one, two, zk }) => {
  await two.put('a', { id: 'a', key: 'a' })
  await two.put('b', { id: 'b', key: 'b' })
  await two.cancel('b')
  await (await one.takeLocked()).done()
  await world.advance(20_000)
  t.deepEqual(namesIn(zk, '/jobs'), [])
  await world.advance(UNUSED_MS)
  t.is(zk.replica.status().watches, 0)
})

inBoth('an item whose delay is over counts as waiting, also if nobody takes', async (t, queues) => {
  const { world, one, two, sessions } = queues
  await one.put('a', { delay: 5000 })
  await sessions[0]!.close()
  t.deepEqual(await two.counts(), { ...NONE, delayed: 1 })
  await world.advance(6000)
  t.deepEqual(await two.counts(), { ...NONE, waiting: 1 })
})

inBoth('onError gets each failure of a consumer, also a timeout', async (t, { world, one }) => {
  await one.put('a')
  const errors: unknown[] = []
  const consuming = one.consume(
    (_, { attempt }) =>
      attempt === 1 ? Promise.reject(new Error('first')) : new Promise(() => {}),
    {
      attempts: 2,
      timeout: 500,
      onError: (error, { attempt }) => errors.push([(error as Error).name, attempt]),
    },
  )
  consuming.catch(() => undefined)
  await world.advance(63_000)
  t.deepEqual(errors, [
    ['Error', 1],
    ['TimeoutError', 2],
  ])
})

inBoth('a timer that a job has set can reuse its id', async (t, { world, one, sessions }) => {
  await one.put('first', { id: 'x' })
  const putAgain = (): void => void one.put('second', { id: 'x' })
  const { runs } = work(
    one,
    (value) => value === 'first' && sessions[0]!.clock.setTimer(0, putAgain),
  )
  await world.advance(1000)
  t.deepEqual(runs, ['first', 'second'])
})
