// The retries of `Queue.consume`: delays that grow, and dead letters.
import test from 'ava'
import type { ConsumeOptions, QueueItem } from '../../../../lib/recipes/index.js'
import type { Session } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { codeOf, reasonOf, scene } from '../support.js'
import { NONE, queueOf } from './support.js'

interface Attempt {
  readonly item: string
  readonly number: number
  readonly at: number
}

/** Consumes until the session or the signal ends; `bad` items always fail. */
function consume(session: Session, options: ConsumeOptions, now: () => number): Attempt[] {
  const attempts: Attempt[] = []
  new Queue(session, '/jobs')
    .consume(
      (data, { attempt }) => {
        const item = String(data)
        attempts.push({ item, number: attempt, at: now() })
        // The consumer changes its copy of the data. The stored item must not change.
        data.fill(0)
        if (item.startsWith('bad')) throw new Error(`cannot do ${item}`)
      },
      { onError: () => undefined, ...options },
    )
    .catch(() => undefined)
  return attempts
}

test('a failed item is tried again after a doubling delay, while others are processed', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const queue = new Queue(one, '/jobs')
  for (const item of ['bad', 'good']) await queue.put(item)
  const attempts = consume(one, { attempts: 4, retryDelay: 1000 }, () => world.now)
  await world.until(() => attempts.length === 5)
  t.deepEqual(
    attempts.map(({ item, number }) => `${item} ${number}`),
    ['bad 1', 'good 1', 'bad 2', 'bad 3', 'bad 4'],
  )
  const times = attempts.filter(({ item }) => item === 'bad').map(({ at }) => at)
  const delays = times.slice(1).map((at, index) => Math.round((at - (times[index] ?? 0)) / 1000))
  t.deepEqual(delays, [1, 2, 4])
})

test('after the last attempt an item becomes a dead letter, which can be put back or deleted', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const queue = new Queue(two, '/jobs')
  t.deepEqual(await queue.deadLetters(), [])
  for (const item of ['bad 1', 'bad 2']) await queue.put(item, { priority: 7 })
  const attempts = consume(one, { attempts: 2, retryDelay: 100 }, () => world.now)
  await world.advance(1000)
  const letters = await queue.deadLetters()
  t.deepEqual(
    letters.map(({ data, error, attempts }) => [String(data), error, attempts]),
    [
      ['bad 1', 'cannot do bad 1', 2],
      ['bad 2', 'cannot do bad 2', 2],
    ],
  )
  t.true(Math.abs((letters[0]?.time.getTime() ?? 0) - two.clock.wall()) < 5000)
  await world.advance(100)
  t.deepEqual(await queue.counts(), { ...NONE, dead: 2 })

  await letters[0]?.delete()
  await letters[1]?.retry()
  t.is(await codeOf(letters[1]!.retry()), 'NO_NODE')
  t.is(await codeOf(letters[0]!.delete()), 'NO_NODE')
  await world.until(() => attempts.length === 6)
  t.like(attempts[4], { item: 'bad 2', number: 1 })
  t.like(attempts[5], { item: 'bad 2', number: 2 })
})

test('when the process dies during a delay, the next one waits for the rest of it', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  await new Queue(two, '/jobs').put('bad')
  const options = { attempts: 3, retryDelay: 20_000 }
  const first = consume(one, options, () => world.now)
  await world.until(() => first.length === 1)
  await world.advance(100)
  const second = consume(two, options, () => world.now)
  await world.kill(1)
  await world.until(() => second.length === 1)
  t.is(second[0]?.number, 2)
  t.is(Math.round(((second[0]?.at ?? 0) - (first[0]?.at ?? 0)) / 1000), 20)
})

test('a failed item belongs to no process, so other consumers can take it', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  await new Queue(two, '/jobs').put('bad')
  const abort = new AbortController()
  const attempts = consume(one, { attempts: 3, signal: abort.signal }, () => world.now)
  await world.until(() => attempts.length === 1)
  await world.advance(100)
  t.deepEqual(await queueOf(two).counts(), { ...NONE, delayed: 1 })
  abort.abort('enough')
  t.is(String(await new Queue(two, '/jobs').take()), 'bad')
})

test('a consumer can make an item a dead letter at once', async (t) => {
  const { sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/jobs')
  await queue.put('nonsense')
  const item: QueueItem = await queue.takeLocked()
  await item.bury(new Error('no such customer', { cause: { status: 404 } }))
  t.false(item.held)
  const [letter] = await queue.deadLetters()
  t.like(letter, { error: 'no such customer (cause: { status: 404 })', attempts: 1 })
  t.is(await codeOf(item.bury('again')), 'NO_NODE')
})

test('wrong options are refused with their names', async (t) => {
  const { sessions } = await scene(t)
  const queue = new Queue(sessions[0], '/jobs')
  for (const [pattern, options] of [
    [/'attempts'.*0/, { attempts: 0 }],
    [/'attempts'.*1.5/, { attempts: 1.5 }],
    [/'retryDelay'.*-1/, { retryDelay: -1 }],
  ] as const) {
    const consuming = queue.consume(() => undefined, options)
    t.regex(String(await reasonOf(consuming)), pattern)
    t.is(await codeOf(consuming), 'BAD_ARGUMENTS')
  }
})
