// What the actions of `queue`, `store`, `limit`, `settings` and `schedule` print, on a simulated
// ensemble.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { ThrottlerStore } from '../../../lib/adapters/nestjs-throttler.js'
import type { Flags } from '../../../lib/cli/command.js'
import { Failure } from '../../../lib/cli/failure.js'
import { Output } from '../../../lib/cli/output.js'
import type { Resource, ResourceType } from '../../../lib/cli/resources/dispatch.js'
import { matchesError } from '../../../lib/cli/resources/error-filter.js'
import { LIMIT } from '../../../lib/cli/resources/limit.js'
import { QUEUE } from '../../../lib/cli/resources/queue.js'
import { excerpt, recordText, rowsText } from '../../../lib/cli/resources/records.js'
import { SCHEDULE } from '../../../lib/cli/resources/schedule.js'
import { SETTINGS } from '../../../lib/cli/resources/settings.js'
import { STORE } from '../../../lib/cli/resources/store.js'
import { open } from '../../../lib/index.js'
import type { Session } from '../../../lib/index.js'
import { Queue, RateLimiter, Store } from '../../../lib/recipes/index.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { world } from '../testing/support.js'

const YES = { yes: true }

/** Keeps each result both as text and as JSON. Times become `TIME`. */
class Recorder extends Output {
  readonly lines: string[] = []
  readonly steps: string[] = []

  override result(value: unknown, text: () => string | Uint8Array): void {
    const lines = [String(text()), ...(Array.isArray(value) ? [] : [JSON.stringify(value)])]
    for (const line of lines) this.lines.push(line.replaceAll(/\d{4}-[\d-]+T[\d:.]+Z/g, 'TIME'))
  }

  override note(text: string): void {
    this.lines.push(`note: ${text}`)
  }

  override progress(what: string, done: number, total: number): void {
    this.steps.push(`${what} ${done}/${total}`)
  }
}

interface Scene {
  readonly ensemble: Ensemble
  readonly session: Session
  readonly path: string
  readonly resource: (flags?: Flags) => Resource & { readonly output: Recorder }
  /** Runs an action, or `show`, and compares all that it prints. */
  readonly prints: (words: string, flags: Flags, ...lines: string[]) => Promise<void>
}

async function scene(t: ExecutionContext, type: ResourceType): Promise<Scene> {
  const ensemble = await world(t, { size: 1 })
  const session = await ensemble.join(1)
  const [path, { signal }] = [`${type.parentPath}/x`, new AbortController()]
  const resource: Scene['resource'] = (flags = {}) => ({
    name: 'x',
    path,
    session,
    signal,
    flags,
    output: new Recorder(false),
  })
  const prints: Scene['prints'] = async (words, flags, ...lines) => {
    const [verb = '', word = ''] = words.split(' ')
    const own = resource(flags)
    try {
      await (verb === 'show' ? type.show?.(own) : type.actions[verb]!.run(own, word, { a: 1 }))
    } catch (error) {
      if (!(error instanceof Failure)) throw error
      own.output.lines.push(`${error.exitCode} ${error.code}: ${error.message}`)
    }
    t.deepEqual(own.output.lines, lines, words)
  }
  return { ensemble, session, path, resource, prints }
}

function unconfirmed(what: string): string {
  return `2 USAGE: this would delete ${what} for good: add --yes if you want that`
}

test('the actions on waiting and delayed items say what they did, or why not', async (t) => {
  const { session, path, prints, resource } = await scene(t, QUEUE)
  const queue = new Queue(session, path)
  for (const id of ['a', 'b', 'c']) await queue.put(`"${id}"`, { id })
  await queue.put('4', { id: 'd', delay: 3_600_000 })
  const listing = resource()
  await QUEUE.actions['list']!.run(listing, 'waiting', undefined)
  t.deepEqual(listing.output.steps, ['reading 0/3'])
  const title = 'ID  ATTEMPTS  DATA\n'
  const [a, b, c] = ['a', 'b', 'c'].map((id) => `${id}          0  "${id}"\n`)
  await prints('list waiting', { id: ['c', 'a'] }, title + a + c)
  await prints('list waiting', { count: '3' }, title + a + b + c)
  await prints(
    'list waiting',
    { count: '2' },
    title + a + b,
    'note: these are the first 2; a greater --count shows more',
  )
  await prints('list waiting', { count: 'x' }, '2 USAGE: --count x: expected a number')
  await prints('list dead', {}, '', 'note: there is nothing to list')
  await prints(
    'list dead',
    { error: ['a', ' '] },
    '2 USAGE: --error is empty: expected a part of an error',
  )
  await prints('get z', {}, '1 NOT_FOUND: the queue "x" has no item with the id "z"')
  await prints('run a', {}, '1 NOT_FOUND: the queue "x" has no delayed item with the id "a"')
  await prints(
    'pause',
    {},
    'the queue "x" is paused; running jobs finish\n',
    '{"name":"x","paused":true}',
  )
  await prints(
    'show',
    {},
    'name     x\nwaiting  3\nrunning  0\ndelayed  1\ndead     0\npaused   true\n',
    '{"name":"x","waiting":3,"running":0,"delayed":1,"dead":0,"paused":true,"errors":[]}',
  )
  await prints(
    'run d',
    {},
    'the item "d" is due\n',
    '{"name":"x","id":"d"}',
    'note: the queue "x" is paused, so its items wait until you resume it',
  )
  await prints('resume', {}, 'the queue "x" is resumed\n', '{"name":"x","paused":false}')
  await prints('cancel a', {}, unconfirmed('the waiting item "a" of the queue "x"'))
  await prints('cancel a', YES, 'the item "a" is cancelled\n', '{"name":"x","id":"a"}')
  await prints(
    'cancel a',
    {},
    '1 NOT_FOUND: the queue "x" has no waiting, running or delayed item with the id "a"',
  )
  await prints(
    'clear waiting',
    { id: ['b', 'y'], error: ['z'] },
    '1 NOT_FOUND: no waiting item of the queue "x" fits --error "z" --id "b" --id "y", so nothing was changed',
  )
  await prints('clear waiting', { id: ['b', 'c'] }, unconfirmed('2 waiting items of the queue "x"'))
  await prints(
    'clear waiting',
    { ...YES, id: ['b'] },
    'deleted 1 waiting item\n',
    '{"name":"x","deleted":1,"errors":[]}',
  )
  await prints('clear dead', {}, 'deleted 0 dead letters\n', '{"name":"x","deleted":0,"errors":[]}')
  await prints('unschedule s', {}, unconfirmed('the schedule "s" of the queue "x"'))
  await prints('unschedule s', YES, '1 NOT_FOUND: the queue "x" has no schedule with the id "s"')
})

test('dead letters are shown by their errors, and retried or deleted by them', async (t) => {
  const { ensemble, session, path, prints, resource } = await scene(t, QUEUE)
  const queue = new Queue(session, path)
  const errors = [
    'late',
    'no order 1',
    'no order 2',
    ...'abcdefghij'.split('').map((letter) => `e${letter}`),
  ]
  for (const [at, error] of errors.entries()) await queue.put(error, { id: `i${at}` })
  const stop = new AbortController()
  const consuming = queue.consume((data) => Promise.reject(new Error(String(data))), {
    attempts: 1,
    signal: stop.signal,
    onError: () => undefined,
  })
  await ensemble.advance(1000)
  stop.abort()
  await Promise.allSettled([consuming])
  const shown = resource()
  await QUEUE.show?.(shown)
  t.deepEqual(
    shown.output.lines[0]
      ?.split('\n')
      .slice(7)
      .map((line) => line.trim().replaceAll(/ +/g, ' ')),
    [
      'COUNT LAST_AT ERROR',
      ...errors.slice(0, 10).map((error) => `1 TIME ${error}`),
      '3 - (3 other errors; --json shows all)',
      '',
    ],
  )
  const table = 'COUNT  DISTINCT  ERROR\n    1         1  no order 1\n    1         1  no order 2'
  await prints(
    'clear dead',
    { error: ['no order *'] },
    `${unconfirmed('2 dead letters of the queue "x"')}\n${table}`,
  )
  await prints(
    'clear dead',
    { ...YES, error: ['late'] },
    'note: deleting 1 dead letter of the queue "x":\nCOUNT  DISTINCT  ERROR\n    1         1  late',
    'deleted 1 dead letter\n',
    '{"name":"x","deleted":1,"errors":[{"count":1,"error":"late","distinct":1}]}',
  )
  await prints(
    'cancel i1',
    YES,
    '1 NOT_FOUND: the queue "x" has no waiting, running or delayed item with the id "i1"',
  )
  await prints(
    'retry',
    { error: ['ea', 'eb'] },
    'put back 2 dead letters\n',
    '{"name":"x","retried":2,"skipped":0}',
  )
  await queue.put('again', { id: 'i1' })
  await prints(
    'retry',
    {},
    'put back 9 dead letters\n',
    '{"name":"x","retried":9,"skipped":1}',
    'note: skipped 1, because an item with the same id is in the queue, or another process was faster',
  )
})

test('the actions on a store say what they did, or why not', async (t) => {
  const { session, path, prints, resource } = await scene(t, STORE)
  await prints(
    'set k',
    {},
    'created 1 key\n',
    '{"name":"x","key":"k","created":true}',
    'note: without --ttl, a new key never expires',
  )
  await prints('set k', {}, 'changed 1 key\n', '{"name":"x","key":"k","created":false}')
  await prints('set t', { ttl: '30d' }, 'created 1 key\n', '{"name":"x","key":"t","created":true}')
  await prints('set t', { ttl: '0' }, '2 USAGE: --ttl 0: expected at least 1ms')
  const store = await new Store(session, path).ready()
  t.is(Math.round(store.entry('t')!.ttl / 3_600_000), 720)
  await store.set('b', Buffer.of(255))
  t.deepEqual(await STORE.summary(resource()), { keys: 3 })
  await prints('list', {}, 'KEY\nb\nk\nt\n')
  await prints('get k', {}, 'key    k\nvalue  {"a":1}\n', '{"key":"k","value":{"a":1}}')
  await prints('get b', {}, 'key     b\nbase64  /w==\n', '{"key":"b","base64":"/w=="}')
  await prints('delete z', {}, '1 NOT_FOUND: the store "x" has no key "z"')
  await prints('delete k', {}, unconfirmed('the key "k" of the store "x"'))
  await prints('delete k', YES, 'deleted 1 key\n', '{"name":"x","deleted":1}')
  await prints('clear', {}, unconfirmed('all of the store "x" (now 2 keys)'))
  await prints('clear', YES, 'deleted 2 keys\n', '{"name":"x","deleted":2}')
})

test('the deletion of an absent key keeps its running load from being stored', async (t) => {
  const { ensemble, session, prints } = await scene(t, STORE)
  const store = (await open({ session })).store('x')
  let finish: ((value: string) => void) | undefined
  const loading = store.getOrLoad('k', () => new Promise((resolve) => (finish = resolve)))
  await ensemble.until(() => finish !== undefined)
  await prints('delete z', YES, '1 NOT_FOUND: the store "x" has no key "z"')
  await prints('delete k', {}, unconfirmed('the key "k" of the store "x"'))
  await prints(
    'delete k',
    YES,
    'deleted 0 keys\n',
    '{"name":"x","deleted":0}',
    'note: the key was being loaded, and that value will not be stored',
  )
  finish!('stale')
  await loading
  t.false(await store.has('k'))
})

test('the actions on a rate limit list the busiest key first, and give back points', async (t) => {
  const { session, path, prints, resource } = await scene(t, LIMIT)
  const limiter = new RateLimiter(session, path, { limit: 9, interval: 60_000 })
  for (const key of ['a', 'b', 'b']) await limiter.consume(key)
  t.deepEqual(await LIMIT.summary(resource()), { keys: 2 })
  const listing = resource()
  await LIMIT.actions['list']!.run(listing, '', undefined)
  t.regex(listing.output.lines.join(), /^KEY +USED +RESET_AFTER_MS\nb +2 +\d{5}\na +1 +\d{5}\n$/)
  await prints('reset b', {}, 'gave back 2 points\n', '{"name":"x","key":"b","freed":2}')
  await prints('reset b', {}, '1 NOT_FOUND: the key "b" has used no points of the limit "x"')
  await prints(
    'get b',
    {},
    'key           b\nused          0\nresetAfterMs  0\n',
    '{"key":"b","used":0,"resetAfterMs":0}',
  )
})

test('a key that the NestJS throttler has blocked is shown as blocked', async (t) => {
  const { session, path, prints, resource } = await scene(t, LIMIT)
  const store = new ThrottlerStore(await session.replica.openSession({ resume: true }), path)
  for (const key of 'abb') await store.increment(key, 60_000, 1, 60_000, 'n')
  const listing = resource()
  await LIMIT.actions['list']!.run(listing, '', undefined)
  t.regex(listing.output.lines.join(), /"b"] +blocked +\d{5}\n.*"a"] +1 +\d{5}\n$/)
  await prints(
    'reset ["n","b"]',
    {},
    'unblocked the key\n',
    JSON.stringify({ name: 'x', key: '["n","b"]', freed: 'blocked' }),
  )
  t.like(await store.increment('b', 60_000, 1, 60_000, 'n'), { isBlocked: false })
})

test('the actions on settings say what they did, or why not', async (t) => {
  const { session, path, prints, resource } = await scene(t, SETTINGS)
  await session.create('/settings')
  await session.create(path, '')
  await prints('show', {}, '1 NOT_FOUND: the settings "x" are empty, so the initial value counts')
  await session.setData(path, '{')
  await prints(
    'show',
    {},
    '1 BAD_DATA: the settings "x" are not JSON. vivarium get /settings/x shows them, and the action set replaces them',
  )
  await prints('set', {}, 'stored the settings "x"\n', '{"name":"x","version":2}')
  await prints(
    'show',
    {},
    '{\n  "a": 1\n}\n',
    '{"name":"x","value":{"a":1},"version":2,"changedAt":"TIME"}',
  )
  const { mtime } = await session.setData(path, '9007199254740993')
  const listed = resource()
  t.deepEqual(
    [await SETTINGS.summary(listed), listed.output.lines],
    [{ value: undefined, version: 3, changedAt: new Date(mtime) }, []],
  )
  await prints(
    'show',
    {},
    'note: an integer is too large for JavaScript, so this output and your program have it rounded. vivarium get /settings/x shows the stored digits',
    '9007199254740992\n',
    '{"name":"x","value":9007199254740992,"version":3,"changedAt":"TIME"}',
  )
  await prints('reset', {}, unconfirmed('the value of the settings "x"'))
  await prints(
    'reset',
    YES,
    'the settings "x" have their initial value\n',
    '{"name":"x","deleted":1}',
  )
  t.is(session.existsSync(path), null)
})

test('a schedule that no process runs shows no state, and starts no run', async (t) => {
  const { session, path, prints } = await scene(t, SCHEDULE)
  for (const each of ['/schedules', path]) await session.create(each)
  await prints('show', {}, 'name  x\n', '{"name":"x"}')
  await prints('run', {}, '1 NO_PROCESS: the schedule "x" has no process, so no run was started')
  await prints('remove', {}, unconfirmed('the record of the schedule "x"'))
})

test('records and rows are aligned, and a stored text cannot add a line', (t) => {
  t.is(
    recordText({ value: 'a', error: 'b\nc', none: undefined, stack: 'd\ne', at: new Date(0) }),
    'value  "a"\nerror  b\\nc\nstack  d\n       e\nat     1970-01-01T00:00:00.000Z\n',
  )
  t.is(
    rowsText([
      { id: '😀😀😀', none: undefined, lastAt: 7 },
      { id: 'a', more: true },
    ]),
    'ID   LAST_AT  MORE\n😀😀😀        7  -\na    -        true\n',
  )
  t.deepEqual(
    ['abc', 'abcd', 'ab😀'].map((text) => excerpt(text, 3)),
    ['abc', 'abc…', 'ab…'],
  )
})

test('--error matches whole numbers, statuses, and what a table shows', (t) => {
  const long = 'x'.repeat(61)
  const rows = [
    ['order 15', '15', true],
    ['order 150', '15', false],
    ['order-15', '15', false],
    ['150 or 15', '15', true],
    ['order 15', 'rde', true],
    ['HTTP 503 for order 404', '503', true],
    ['HTTP 503 for order 404', '404', false],
    ['a\nb', 'a\\nb', true],
    [long, `${long.slice(1)}…`, true],
    ['order 15', 'order *', true],
    ['order 15', 'other *', false],
  ] as const
  for (const [error, text, isMatch] of rows)
    t.is(matchesError(error, text), isMatch, `${text} in ${error}`)
})
