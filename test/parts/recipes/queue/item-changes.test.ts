// The exact writes of the calls that change or find one job, and how they meet races.
import test from 'ava'
import {
  removeScanned,
  retryDeadLetters,
} from '../../../../lib/recipes/old-queue/management/bulk-changes.js'
import {
  cancelItem,
  changeById,
  endDelay,
  replaceItem,
} from '../../../../lib/recipes/old-queue/management/item-changes.js'
import { fetchByState } from '../../../../lib/recipes/old-queue/index/item-scan.js'
import {
  fetchById,
  findEndedOrMarker,
} from '../../../../lib/recipes/old-queue/outcomes/job-lookup.js'
import { checkPut } from '../../../../lib/recipes/queue/options/put-options.js'
import { failure, outcomeOf } from '../scripted-session.js'
import { ScriptedQueue, long } from './scripted-queue.js'

const [ITEM, LOCK, MARKER] = ['items/#id=a,1', 'locks/#id=a,1', 'temporary/id=a,']
const DELAYED = 'items/#after-50-id=a,1'
const UNLOCKED = `create ${LOCK}, delete ${LOCK}`
const OVERRIDE = 'retries/#id=a,1@1-00'

const queueOf = (...paths: string[]): ScriptedQueue => new ScriptedQueue('locks', MARKER, ...paths)
const failed = (...paths: string[]): ScriptedQueue => queueOf(...paths).add(ITEM, { version: 1 })

/** Resolves with the outcome, and the requests after the first `sync`. */
async function run(
  zk: ScriptedQueue,
  change: typeof endDelay,
  ...codes: string[]
): Promise<unknown[]> {
  zk.reply([], ...codes.map((code) => failure(code)))
  const changing = changeById(
    { session: zk.session, queue: '/q', signal: undefined },
    'id=a,',
    change,
  )
  return [await outcomeOf(changing), ...(await zk.sentAfter()).slice(1)]
}

async function replace(zk: ScriptedQueue, delay?: number): Promise<string[]> {
  const item = checkPut(
    'new',
    { id: 'a', ...(delay !== undefined && { delay }) },
    { isTemporary: false, signal: undefined },
  )
  await replaceItem(zk.session, '/q', item)
  return (await zk.sentAfter()).flatMap((request) =>
    request.split(/, (?=check|create|delete|setData)/),
  )
}

test('cancel removes an unlocked or parked item, and tries again only after a race', async (t) => {
  const removal = `delete ${ITEM}, delete ${MARKER}`
  const plain = `${removal}, ${UNLOCKED}`
  t.deepEqual(await run(queueOf(ITEM), cancelItem, 'NODE_EXISTS'), [true, plain, 'sync /q', plain])
  t.deepEqual(await run(queueOf(ITEM), cancelItem, 'NO_AUTH'), ['NO_AUTH', plain])
  t.deepEqual(await run(queueOf(ITEM, LOCK), cancelItem), [false])
  t.deepEqual(await run(queueOf(DELAYED), cancelItem), [
    true,
    `delete ${DELAYED}, delete ${MARKER}`,
  ])
  const parked = queueOf(ITEM, OVERRIDE, 'retries/#2').add(LOCK, { version: 1 })
  t.deepEqual(await run(parked, cancelItem), [
    true,
    `${removal}, delete ${LOCK} v1`,
    `delete ${OVERRIDE}`,
  ])
})

test("runNow is true only if it ends a wait, by the leader's clock", async (t) => {
  const write = `check ${ITEM} v1, create ${OVERRIDE}`
  const waiting = (skewMs: number): ScriptedQueue =>
    Object.assign(failed('retries/delay-50-1-1'), { skewMs })
  for (const [zk, ...expected] of [
    [queueOf(ITEM), false],
    [failed(LOCK), false],
    [failed('retries/#id=a,1@1-00000000000'), false],
    [failed(), true, write],
    [waiting(49), true, write],
    [waiting(50), false, write],
    [waiting(-1).add(ITEM, { version: 1, mtime: waiting(0).clock.wall() - 50 }), true, write],
    [waiting(50).add(LOCK, { version: 1 }), true, `${write}, delete ${LOCK} v1`],
  ] as const)
    t.deepEqual(await run(zk, endDelay), expected)
})

test('runNow may use the reserve for a delayed item, and for 200 overrides', async (t) => {
  for (const [zk, numChildren, expected] of [
    [failed(), 199, true],
    [failed(), 200, 'QUOTA_EXCEEDED'],
    [queueOf(DELAYED), 200, true],
  ] as const)
    t.is((await run(zk.add('retries', { numChildren }), endDelay, 'QUOTA_EXCEEDED'))[0], expected)
})

test("a replacement deletes the old data's records, and a lock only if it parks", async (t) => {
  const old = JSON.stringify({ replaced: long('#id=a,1@0-5') })
  for (const [zk, expected] of [
    [queueOf(ITEM).add(MARKER, {}, old), UNLOCKED],
    [
      queueOf(ITEM, 'retries/#id=a,1@0-5').add(MARKER, {}, old),
      `${UNLOCKED}, delete retries/#id=a,1@0-5`,
    ],
    [queueOf(ITEM, LOCK), `check ${LOCK}, delete ${LOCK}`],
    [
      queueOf(ITEM, 'begun/#id=a,1@5').add(LOCK, { ephemeralOwner: 5 }),
      `check ${LOCK}, delete begun/#id=a,1@5`,
    ],
  ] as const)
    t.deepEqual(await replace(zk), [
      `setData ${ITEM} new v0`,
      `setData ${MARKER} {"replaced":"#id=a,1@1-00"} v0`,
      ...expected.split(', '),
      `create ${OVERRIDE}`,
    ])
})

test("a replacement keeps the rest of a put's delay, unless it has its own", async (t) => {
  for (const [skewMs, metadata, delay, expected] of [
    [20, '', undefined, 'after-30-'],
    [60, '', undefined, ''],
    [20, '', 7, 'after-7-'],
    [20, '{"requeued":true}', undefined, ''],
  ] as const) {
    const zk = Object.assign(queueOf(DELAYED).add(MARKER, {}, metadata), { skewMs })
    const ops = await replace(zk, delay)
    t.is(ops.at(-1), `create items/#${expected}id=a, new sequential`)
    t.is(ops.length === 3, delay !== undefined)
  }
})

test('a replacement whose item or marker vanishes writes nothing but a clean-up', async (t) => {
  const zk = queueOf(ITEM)
  zk.onRead = (path) => path === ITEM && zk.remove(MARKER)
  t.deepEqual(await replace(zk), ['sync /q'])
  zk.add(MARKER).znodes.delete(`/q/${long(ITEM)}`)
  zk.onRead = (path) => path === ITEM && zk.remove(ITEM)
  t.deepEqual(await replace(zk), ['sync /q', `check ${MARKER}`, `delete ${MARKER}`])
})

test('clear skips an item that has changed or started, and reports other errors', async (t) => {
  const zk = failed()
  const batch = await fetchByState(zk.session, '/q', 'waiting')
  const clear = (signal?: AbortSignal): Promise<unknown> =>
    outcomeOf(removeScanned(zk.session, '/q', batch, signal))
  t.deepEqual([await clear(AbortSignal.abort('aborted')), await clear()], ['aborted', 1])
  t.deepEqual(await zk.sentAfter(), [
    `check ${ITEM} v1, delete ${ITEM}, delete ${MARKER}, ${UNLOCKED}`,
  ])
  zk.reply(failure('BAD_VERSION'), failure('NO_AUTH'))
  t.deepEqual([await clear(), await clear()], [0, 'NO_AUTH'])
  zk.add(LOCK)
  t.is(await clear(), 0)
})

test("a lookup of an ended job returns its id's marker only if the job may have moved", async (t) => {
  const [letter, completed] = [`dead/${long('#id=a,1')}-5`, 'completed/id=a,1.1']
  const changed = (folder: string, pzxid: number, ...paths: string[]): ScriptedQueue =>
    queueOf(...paths).add(folder, { pzxid })
  for (const [zk, ...expected] of [
    [queueOf(), undefined, false, 1],
    [queueOf(letter), 'dead', false, 1],
    [queueOf(completed), 'completed', false, 1],
    [changed('dead', 1, completed), 'completed', true, 1],
    [changed('dead', 1, completed).remove(MARKER), 'completed', false, 2],
    [changed('dead', 0), undefined, false, 2],
    [changed('dead', 0, 'completed'), undefined, true, 2],
  ] as const) {
    const [job, marker] = await findEndedOrMarker(zk.session, '/q', 'id=a,')
    const rounds = zk.reads.filter((path) => path === MARKER).length
    t.deepEqual([job?.state, marker !== undefined, rounds], expected)
  }
})

test('a lookup repeats once while other jobs end, and once for an orphaned marker', async (t) => {
  const busy = new ScriptedQueue('dead', 'completed')
  let rounds = 0
  busy.onRead = (path) => path === MARKER && rounds < 9 && busy.add('dead', { pzxid: ++rounds })
  await findEndedOrMarker(busy.session, '/q', 'id=a,')
  t.is(rounds, 4)
  const zk = queueOf('dead')
  t.deepEqual([await fetchById(zk.session, '/q', 'id=a,'), zk.sent()], [undefined, ['sync /q']])
})

test('retryAll sends one letter and then the rest, but no key twice if space is short', async (t) => {
  const names = ['#1', '#2', '#3', '#key=a,1.1,4', '#key=b,1.2,5', '#key=a,1.3,6']
  for (const [stateBytes, ...expected] of [
    [90, 1, 5, 0],
    [91, 1, 4, 1],
  ]) {
    const zk = new ScriptedQueue(...names.map((name) => `dead/${long(name)}-1`))
    Object.assign(zk.access, { stateBytes })
    Object.assign(zk.origin, { stateLimitBytes: () => 100 })
    const replies = [zk.hold(), zk.hold(), zk.hold()]
    void retryDeadLetters({ session: zk.session, queue: '/q', step: (one) => one() })
    t.deepEqual(await zk.sentAfter(), ['sync /q'])
    for (const [at, reply] of replies.entries()) {
      reply.resolve()
      t.is((await zk.sentAfter()).length, expected[at]!)
    }
  }
})
