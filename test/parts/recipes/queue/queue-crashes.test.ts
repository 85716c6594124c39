// `Queue.consume` with `attempts`: an item on which processes die becomes a dead letter, and no
// other item does.
import test from 'ava'
import { Queue } from '../../../../lib/recipes/index.js'
import type { Session } from '../../../../lib/index.js'
import type { ConsumeOptions } from '../../../../lib/recipes/index.js'
import type { Ensemble } from '../../../../lib/testing/index.js'
import { scene, stepClock } from '../support.js'

const never = (): Promise<void> => new Promise(() => undefined)

/**
 * Starts process 1 again and again until the queue is empty. The item `killer` kills it, `bad`
 * fails, and each other item takes longer than the killer needs. Returns the attempts that began.
 */
async function work(
  world: Ensemble,
  [first, other]: readonly [Session, Session, Session],
  options: ConsumeOptions,
): Promise<string[]> {
  const begun: string[] = []
  const isEmpty = async (): Promise<boolean> => {
    const { waiting, running, delayed } = await new Queue(other, '/jobs').counts()
    return waiting + running + delayed === 0
  }
  for (let session = first; begun.length < 100; session = await world.join(1)) {
    let isDoomed = false
    const consumer = async (data: Buffer, { attempt }: { attempt: number }): Promise<void> => {
      begun.push(`${String(data)} ${attempt}`)
      if (String(data) === 'bad' && attempt === 1) throw new Error('not yet')
      await world.advance(String(data) === 'killer' ? 100 : 300)
      if (String(data) !== 'killer') return
      isDoomed = true
      await never()
    }
    new Queue(session, '/jobs').consume(consumer, options).catch(() => undefined)
    while (!isDoomed) {
      if (await isEmpty()) return begun
      await world.advance(100)
    }
    await world.kill(1)
    await world.restart(1)
  }
  return begun
}

/** Resolves with the dead letters after a worker that gives up every job with a crash has run. */
async function crashesIn(world: Ensemble, session: Session): Promise<string[]> {
  const queue = new Queue(session, '/jobs')
  queue.consume(() => undefined, { deaths: 1, onError() {} }).catch(() => undefined)
  await world.advance(3000)
  const { waiting, running } = await queue.counts()
  return waiting + running > 0 ? ['a job is left'] : lettersOf(session)
}

async function lettersOf(session: Session): Promise<string[]> {
  const letters = await new Queue(session, '/jobs').deadLetters()
  return letters.map(({ data, error }) => `${String(data)}: ${error}`)
}

test('an item on which five processes have died is a dead letter, and a crash uses up no attempt', async (t) => {
  const { world, sessions } = await scene(t)
  const [, two] = sessions
  const queue = new Queue(two, '/jobs')
  for (const id of ['killer', 'next']) await queue.put(id, { id })
  const onError = (): void =>
    void world
      .advance(1000)
      .then(() => queue.runNow('killer'))
      .catch(() => undefined)
  const begun = await work(world, sessions, { attempts: 2, onError })
  t.deepEqual(begun, ['killer 1', 'killer 1', 'next 1', 'killer 1', 'killer 1', 'killer 1'])
  t.deepEqual(await lettersOf(two), ['killer: 5 processes have died while processing this item'])
})

for (const [title, options] of [
  ['with `concurrency`', { deaths: 2, concurrency: 3 }],
  ['if one death is allowed', { deaths: 1, concurrency: 3 }],
] as const) {
  test(`items that ran beside the killer are not buried ${title}`, async (t) => {
    const { world, sessions } = await scene(t)
    const [, two] = sessions
    for (const item of ['before', 'killer', 'after']) await new Queue(two, '/jobs').put(item)
    await work(world, sessions, { attempts: 2, ...options, onError() {} })
    t.deepEqual(await lettersOf(two), ['killer: 3 processes have died while processing this item'])
  })
}

test('an item that only waits for its retry or its delay is not charged with a crash', async (t) => {
  const { world, sessions } = await scene(t)
  const [, two] = sessions
  const queue = new Queue(two, '/jobs')
  await queue.put('late', { delay: 20_000 })
  for (const item of ['bad', 'killer']) await queue.put(item)
  const begun = await work(world, sessions, { attempts: 2, retryDelay: 20_000, deaths: 1 })
  t.deepEqual(begun.toSorted(), ['bad 1', 'bad 2', 'killer 1', 'late 1'])
  t.deepEqual(await lettersOf(two), ['killer: 1 process has died while processing this item'])
})

test('`close` does not count as a crash at any step of a take', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const queue = new Queue(two, '/jobs')
  await queue.put('a')
  let hasBegun = false
  for (let ms = 0.01; !hasBegun; ms += 0.5) {
    const session = await one.replica.openSession()
    const job = (): Promise<void> => ((hasBegun = true), never())
    new Queue(session, '/jobs').consume(job, { deaths: 1 }).catch(() => undefined)
    await world.advance(ms)
    await session.close()
  }
  t.deepEqual(await crashesIn(world, two), [])
})

test('no orderly end counts as a crash', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  await new Queue(two, '/jobs').put('slow')
  await one.sync()
  const options = { attempts: 1, deaths: 1 }
  const ends: ((session: Session, abort: AbortController) => Promise<unknown>)[] = [
    (session) => session.close(),
    (session) => session.drain({ timeout: 100 }),
    async (_, abort) => abort.abort('enough'),
  ]
  for (const end of ends) {
    const session = await one.replica.openSession()
    const abort = new AbortController()
    const { signal } = abort
    let hasBegun = false
    void new Queue(session, '/jobs').consume(
      async (_, item) => {
        hasBegun = true
        await world.until(() => signal.aborted)
        await item.requeue()
      },
      { ...options, signal },
    )
    await world.until(() => hasBegun)
    await end(session, abort)
    await world.advance(100)
    abort.abort('over')
    t.like(await new Queue(two, '/jobs').counts(), { waiting: 1, running: 0 })
  }
  t.deepEqual(await crashesIn(world, two), [])
})

test('a crash does not count against a job of takeLocked', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const queue = new Queue(one, '/jobs')
  for (const item of ['consumed', 'locked']) await queue.put(item)
  queue.consume(never).catch(() => undefined)
  await world.advance(100)
  await queue.takeLocked()
  await world.kill(1)
  await world.advance(5000)
  t.deepEqual(await crashesIn(world, two), [
    'consumed: 1 process has died while processing this item',
  ])
})

test('the dead letter of a job that has timed out names the timeout', async (t) => {
  const { world, sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/jobs')
  await queue.put('slow')
  const options = { attempts: 1, timeout: 500, onError() {} }
  queue.consume(() => world.advance(1000), options).catch(() => undefined)
  await world.advance(2000)
  t.regex((await lettersOf(sessions[0])).join(), /timeout of 500 ms/)
})

test('counting crashes costs no transaction', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const queue = new Queue(one, '/jobs')
  for (const item of ['a', 'b', 'c', 'stuck']) await queue.put(item)
  const tokens: number[] = []
  const consuming = queue.consume(
    (data, { token }) => {
      tokens.push(token)
      return String(data) === 'stuck' ? never() : undefined
    },
    { attempts: 1 },
  )
  consuming.catch(() => undefined)
  await world.until(() => tokens.length === 4)
  t.is(tokens[3]! - tokens[1]!, 2)
  await world.kill(1)
  t.is(String(await new Queue(two, '/jobs').take()), 'stuck')
})

test('a process whose clock is behind runs a failed item after its crash', async (t) => {
  const { world, sessions } = await scene(t)
  const [dying = sessions[0], behind = sessions[0]] = sessions.filter(
    ({ replica }) => replica.status().role !== 'leading',
  )
  await new Queue(dying, '/jobs').put('a')
  const options = { attempts: 3, deaths: 2, concurrency: 2 }
  let runs = 0
  const consumer = (): Promise<void> => (++runs === 1 ? Promise.reject(new Error('no')) : never())
  new Queue(dying, '/jobs').consume(consumer, options).catch(() => undefined)
  await world.until(() => runs === 2)
  await world.kill(sessions.indexOf(dying) + 1)
  stepClock(behind, -3_600_000)
  new Queue(behind, '/jobs').consume(consumer, options).catch(() => undefined)
  await world.advance(6000)
  t.is(runs, 3)
})
