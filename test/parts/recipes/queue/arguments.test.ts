// The bounds of a queue's arguments, and the texts of their errors.
import test from 'ava'
import { checkConsume } from '../../../../lib/recipes/queue/working/consume-options.js'
import { checkPause } from '../../../../lib/recipes/queue/options/call-options.js'
import { putCommand } from '../../../../lib/recipes/queue/stored/put-command.js'
import type { Put } from '../../../../lib/recipes/queue/table/commands.js'
import { checkDefinition } from '../../../../lib/recipes/queue/schedules/schedule-options.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { simulated } from '../../client/simulated.js'
import { fail, queueOf } from './support.js'

const DAY_MS = 86_400_000
const DECADE_MS = 3650 * DAY_MS
const EVERY = { every: 1000 }
const ONE = 1 as never
const code = 'BAD_ARGUMENTS'

function put(options: object, carrier?: Record<string, string>) {
  const [, , , , priority, delayMs, stored] = putCommand(0, options, carrier) as Put
  return { priority, delayMs, ...stored }
}

const consume = (options: object) => checkConsume(fail, options)

test('each numeric option of a queue is accepted exactly within its bounds', (t) => {
  const [integer, ms] = ['an integer', 'a number of ms']
  const rows: [string, string, number, number, (value: number) => unknown][] = [
    ['priority', integer, 0, 9999, (priority) => put({ priority }).priority],
    ['delay', ms, 0, DECADE_MS, (delay) => put({ delay }).delayMs],
    ['duration', ms, 0, DECADE_MS, (duration) => checkPause({ duration })],
    ['retryDelay', ms, 0, DECADE_MS, (retryDelay) => put({ retryDelay }).retryDelay],
    ['maxRetryDelay', ms, 0, DECADE_MS, (maxRetryDelay) => put({ maxRetryDelay }).maxRetryDelay],
    [
      'retryDelay',
      ms,
      0,
      DECADE_MS,
      (retryDelay) => consume({ attempts: 1, retryDelay }).rules?.delayMs,
    ],
    ['timeout', ms, 1, 24 * DAY_MS, (timeout) => consume({ timeout }).timeoutMs],
    [
      'keepDead.count',
      integer,
      0,
      2 ** 53 - 1,
      (count) => consume({ keepDead: { count } }).keepDead?.count,
    ],
    ['keepDead.age', ms, 0, DECADE_MS, (age) => consume({ keepDead: { age } }).keepDead?.age],
    [
      'keepCompleted.count',
      integer,
      1,
      100_000,
      (count) => consume({ keepCompleted: { count } }).keepCompleted?.count,
    ],
    [
      'keepCompleted.age',
      ms,
      0,
      DECADE_MS,
      (age) => consume({ keepCompleted: { age } }).keepCompleted?.age,
    ],
    [
      'every',
      integer,
      1000,
      DECADE_MS,
      (every) => Object.values(checkDefinition('', { every }, {}).when)[0],
    ],
  ]
  for (const [name, kind, min, max, check] of rows) {
    t.deepEqual([check(min), check(max)], [min, max], name)
    const expected = `option '${name}' must be ${kind} from ${min} to ${max}`
    t.throws(() => check(max + 1), { code, message: `${expected}, not ${max + 1}` })
    t.throws(() => check('-1' as never), { code })
    if (name === 'delay' || name === 'duration') t.is(check(-1), 0)
    else t.throws(() => check(min - 1), { code, message: `${expected}, not ${min - 1}` })
  }
})

test("a queue's invalid argument is refused with its name, its rule and its value", async (t) => {
  const { other: zk } = await simulated(t, { size: 1 })
  const queue = queueOf(zk)
  const times = 'the times of a schedule must be a cron expression or { every: ms }'
  const unknown = { x: 1 } as never
  const rows: [string, ...(() => unknown)[]][] = [
    ["option 'id' must be a string, not 1", () => put({ id: 1 })],
    ["option 'key' must be a string, not 1", () => put({ key: 1 })],
    ["option 'replace' must be a boolean, not 1", () => put({ replace: 1 })],
    ["option 'replace' needs the option 'id'", () => put({ replace: true })],
    [
      "option 'attempts' must be a positive integer, not 0",
      () => put({ attempts: 0 }),
      () => consume({ attempts: 0 }),
    ],
    [
      "option 'concurrency' must be a positive integer, not 1.5",
      () => consume({ concurrency: 1.5 }),
    ],
    [
      "option 'deaths' must be a positive integer, not 0",
      () => consume({ attempts: 1, deaths: 0 }),
    ],
    ['a consumer must be a function, not 1', () => queue.consume(ONE)],
    ["option 'onError' must be a function, not 1", () => consume({ onError: 1 })],
    ["option 'rate' must be an object { limit, interval }, not 1", () => consume({ rate: 1 })],
    ["option 'limit' must be a positive integer, not undefined", () => consume({ rate: {} })],
    [
      "option 'keepDead' must be an object { count, age }, not null",
      () => consume({ keepDead: null }),
    ],
    [
      "option 'keepCompleted' must be an object { count, age }, not 1",
      () => consume({ keepCompleted: 1 }),
    ],
    [
      "option 'keepCompleted' needs a 'count' or an 'age', but has neither",
      () => consume({ keepCompleted: {} }),
    ],
    ['too many arguments: a queue has no options', () => Reflect.construct(Queue, [zk, '/q', {}])],
    ["option 'running' must be a boolean, not 1", () => queue.cancel('a', { running: ONE })],
    ["option 'filter' must be a function, not 1", () => queue.retryAll({ filter: ONE })],
    ["option 'onProgress' must be a function, not 1", () => queue.retryAll({ onProgress: ONE })],
    [
      `option 'offset' must be an integer from 0 to ${2 ** 53 - 1}, not -1`,
      () => queue.list('dead', { offset: -1 }).next(),
    ],
    [
      "the state must be one of 'waiting', 'running', 'delayed', 'dead', 'completed', not 1",
      () => queue.list(ONE).next(),
    ],
    [
      `the state must be one of 'waiting', 'delayed', 'dead', 'completed', not "running"`,
      () => queue.clear('running' as never),
    ],
    [
      'the id of an item must be a string, not 1',
      () => queue.get(ONE),
      () => queue.result(ONE),
      () => queue.runNow(ONE),
    ],
    ['the id of a schedule must be a string, not 1', () => queue.unschedule(ONE)],
    [
      'the id of a schedule may have 999 characters, but has 1000',
      () => queue.schedule('a'.repeat(1000), EVERY, ''),
    ],
    [`${times}, not undefined`, () => checkDefinition('a', undefined, {})],
    [`${times}, not 1`, () => queue.schedule('a', ONE, '')],
    [`${times}, not "1s"`, () => queue.schedule('a', { every: '1s' as never }, '')],
    [
      "option 'overlap' must be a boolean, not 1",
      () => queue.schedule('a', EVERY, '', { overlap: ONE }),
    ],
    [
      "option 'missed' must be 'once' or 'skip', not 1",
      () => queue.schedule('a', EVERY, '', { missed: ONE }),
    ],
    [
      "option 'timeZone' needs a cron expression, not { every }",
      () => queue.schedule('a', EVERY, '', { timeZone: 'UTC' }),
    ],
    [
      "unknown option 'x'",
      () => consume({ keepDead: unknown }),
      () => queue.schedule('a', { ...EVERY, x: 1 } as never, ''),
      () => queue.schedule('a', EVERY, '', unknown),
      ...(['cancel', 'runNow', 'unschedule', 'result'] as const).map(
        (call) => () => queue[call]('a', unknown),
      ),
      ...(['pause', 'resume', 'counts', 'deadLetters', 'take', 'retryAll'] as const).map(
        (call) => () => queue[call](unknown),
      ),
    ],
  ]
  for (const [message, ...calls] of rows)
    for (const call of calls) await t.throwsAsync(async () => call(), { code, message })
})

test("a queue's options have their defaults, and accept Infinity where it means no limit", (t) => {
  const rules = { attempts: 1, delayMs: 1000, deaths: 5 }
  t.deepEqual(consume({ attempts: 1 }).rules, { ...rules, delayMsMax: undefined })
  t.like(consume({ attempts: 1, retryDelay: fail }).rules, rules)
  for (const retryDelay of [1, fail])
    t.is(consume({ attempts: 1, retryDelay, deaths: Infinity }).rules?.deaths, Infinity)
  t.is(checkPause({ duration: Infinity }), Infinity)
  t.like(put({ replace: false, delay: 0.1 }), { delayMs: 1 })
})

test('a job stores a carrier of up to 1,024 characters', (t) => {
  const a = 'x'.repeat(1024 - '{"a":""}'.length)
  t.deepEqual(put({}, { a }).carrier, { a })
  t.is(put({}, { ab: a }).carrier, undefined)
})

test('a carrier that is too large keeps its traceparent, and the other fields that fit', (t) => {
  const trace = { traceparent: 'p'.repeat(55), tracestate: 's' }
  for (const baggage of ['x'.repeat(1000), 'x'.repeat(8192)])
    t.deepEqual(put({}, { baggage, ...trace }).carrier, trace)
})

test('the value of a schedule and the progress of a job may fill their limits', async (t) => {
  const queue = queueOf((await simulated(t, { size: 1 })).other)
  t.true(await queue.schedule('a'.repeat(999), EVERY, Buffer.alloc(262_144)))
  await t.throwsAsync(queue.schedule('a', EVERY, Buffer.alloc(262_145)), {
    code: 'DATA_TOO_LARGE',
    message: 'the value of a schedule has 262145 bytes; the limit is 262144',
  })
  const text = 'é'.repeat(2047)
  await queue.put('', { id: 'a' })
  const item = await queue.takeLocked()
  item.progress(text)
  t.is((await queue.get('a'))?.progress, text)
  t.throws(() => item.progress(`${text}x`), {
    code: 'DATA_TOO_LARGE',
    message: 'the progress of a job must be at most 4096 bytes of JSON, not 4097',
  })
})

test('each call of a queue ends at its signal and at its timeout', async (t) => {
  const { world, client } = await simulated(t, { size: 1 })
  const queue = queueOf(client)
  const calls = (options: object): Promise<unknown>[] => [
    queue.put('', options),
    queue.schedule('s', EVERY, '', options),
    queue.list('waiting', options).next(),
    queue.clear('dead', options),
    ...(['cancel', 'runNow', 'unschedule', 'get', 'result'] as const).map((call) =>
      queue[call](call, options),
    ),
    ...(['pause', 'resume', 'isPaused', 'counts', 'schedules', 'retryAll'] as const).map((call) =>
      queue[call](options),
    ),
  ]
  const reason = new Error('enough')
  const aborted = { signal: AbortSignal.abort(reason) }
  const all = [
    ...calls(aborted),
    queue.deadLetters(aborted),
    queue.take(aborted),
    queue.consume(fail, aborted),
  ]
  await Promise.all(all.map((call) => t.throwsAsync(call, { is: reason })))
  await world.pause(1)
  let ended = 0
  const late = calls({ timeout: 100 }).map((call) => call.catch(() => (ended += 1)))
  await world.advance(50)
  t.is(ended, 0)
  await world.advance(200)
  t.is(ended, late.length)
})
