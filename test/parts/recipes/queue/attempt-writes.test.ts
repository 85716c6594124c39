// The requests that begin and end an attempt, and what follows each kind of refusal.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Coordinator } from '../../../../lib/index.js'
import { LateResults } from '../../../../lib/recipes/old-queue/consuming/late-results.js'
import { retryRules, storeFailure } from '../../../../lib/recipes/old-queue/consuming/retries.js'
import {
  deleteItem,
  lockItem,
  lockItems,
} from '../../../../lib/recipes/old-queue/dequeuing/dequeue.js'
import type { LockedItem } from '../../../../lib/recipes/old-queue/dequeuing/locked-item.js'
import type { QueueItem } from '../../../../lib/recipes/queue/working/queue-item.js'
import { Claim } from '../../../../lib/recipes/old-queue/index/claim.js'
import { withoutRecord } from '../../../../lib/recipes/old-queue/outcomes/result-writer.js'
import { failure, outcomeOf, statOf } from '../scripted-session.js'
import { ScriptedQueue, freeOf, long } from './scripted-queue.js'

type Item = QueueItem<Coordinator>

const LOCKING = 'check items/#1 v0, create locks/#1 ephemeral, create begun/#1@7'
const UNLOCKING = ['delete begun/#1@7', 'check locks/#1, delete locks/#1']

async function claimed(t: ExecutionContext, ...paths: string[]): Promise<[ScriptedQueue, Claim]> {
  const zk = new ScriptedQueue('items/#1', 'retries', ...paths)
  const index = await zk.index(t)
  return [zk, new Claim(index, index.firstFree(1)[0]!).reserve()]
}

function lock(claim: Claim, signal = new AbortController().signal): Promise<Item[]> {
  return lockItems([claim], { wanted: 1, writes: [], tracking: { isAlone: false }, signal })
}

async function locked(t: ExecutionContext, ...paths: string[]): Promise<[ScriptedQueue, Item]> {
  const [zk, claim] = await claimed(t, ...paths)
  const [item] = await lock(claim)
  zk.sent()
  return [zk, item!]
}

function close(zk: ScriptedQueue): Promise<string[]> {
  for (const job of zk.running) job.onClose?.()
  return zk.sentAfter()
}

test('a refused lock is a lost race only if the item or its lock was the cause', async (t) => {
  for (const [code, index, ...expected] of [
    ['NODE_EXISTS', 1, [], [], ''],
    ['BAD_VERSION', 0, [], ['items/#1'], ''],
    ['NO_AUTH', 1, 'NO_AUTH', [], '#1'],
    ['BAD_VERSION', 2, 'BAD_VERSION', [], '#1'],
    ['NODE_EXISTS', undefined, 'NODE_EXISTS', [], '#1'],
  ] as const) {
    const [zk, claim] = await claimed(t)
    zk.reply(failure(code, { index }))
    t.deepEqual([await outcomeOf(lock(claim)), zk.reads, freeOf(claim.index)], expected)
    t.deepEqual([await close(zk), claim.entry.claims], [[LOCKING], 0])
  }
})

test("a delivery record with the session's own id is no crash, and is replaced", async (t) => {
  const [zk, claim] = await claimed(t, 'begun/#1@7')
  zk.reply(failure('NODE_EXISTS', { index: 2 }))
  t.deepEqual([(await lock(claim)).length, claim.crashRecords], [1, []])
  const again = LOCKING.replace('ephemeral', 'ephemeral, delete begun/#1@7')
  t.deepEqual(await close(zk), [LOCKING, again, 'delete begun/#1@7'])
})

test('a lock is given back if its item must not run when the reply comes', async (t) => {
  const changes: ((zk: ScriptedQueue, call: AbortController) => unknown)[] = [
    (zk) => zk.add('locks/paused'),
    (zk) => zk.remove('items/#1'),
    (zk) => zk.add('items/#1', { mzxid: 10 }),
    (_, call) => call.abort(0),
  ]
  for (const change of changes) {
    const [zk, claim] = await claimed(t)
    const [reply, call] = [zk.hold(), new AbortController()]
    const locking = outcomeOf(lock(claim, call.signal).then(({ length }) => length))
    t.deepEqual(await close(zk), [LOCKING, 'delete begun/#1@7'])
    change(zk, call)
    reply.resolve()
    t.deepEqual([await locking, await zk.sentAfter()], [0, UNLOCKING])
    t.deepEqual([claim.entry.claims, zk.running.size], [0, 0])
  }
})

test('no lock is requested after an abort, or for an item that is known to have one', async (t) => {
  const [zk, claim] = await claimed(t)
  t.is(await outcomeOf(lockItem(claim, AbortSignal.abort('aborted'))), 'aborted')
  t.is(claim.entry.claims, 0)
  zk.add('locks/#1')
  t.deepEqual([await lock(claim), zk.sent()], [[], []])
})

test('take deletes an item with its records, and backs off only after a lost race', async (t) => {
  const write = ['check items/#1, delete items/#1 v0, delete retries/#1, delete retries/#1@0-5']
  const cases: [(zk: ScriptedQueue) => unknown, ...expected: unknown[]][] = [
    [(zk) => zk.add('items/#1', {}, 'x'), 'x', write, '#1 #2', 2],
    [(zk) => zk.reply(failure('NO_AUTH')), 'NO_AUTH', write, '#1 #2', 2],
    [(zk) => zk.reply(failure('NO_NODE')), undefined, write, '', 2],
    [(zk) => zk.add('locks/paused'), undefined, [], '', 2],
    [(zk) => zk.remove('retries/#1').remove('retries/#1@0-5').znodes.clear(), undefined, [], '', 1],
  ]
  for (const [change, ...expected] of cases) {
    const [zk, claim] = await claimed(t, 'items/#2', 'retries/#1', 'retries/#1@0-5')
    change(zk)
    const data = await outcomeOf(deleteItem(claim, new AbortController().signal))
    t.deepEqual([data, await zk.sentAfter(), freeOf(claim.index), claim.index.size], expected)
  }
})

test('a refused result unlocks, and is no error after a replacement or cancellation', async (t) => {
  for (const [code, flag, ...expected] of [
    ['BAD_VERSION', '', undefined, 1],
    ['NO_NODE', 'cancelled', undefined, undefined],
    ['NO_NODE', '', 'NO_NODE', undefined],
    ['NO_AUTH', 'cancelled', 'NO_AUTH', undefined],
  ] as const) {
    const [zk, item] = await locked(t)
    const { entry, index } = item.place.claim
    zk.add('locks/#1', {}, flag).add('items/#1', { version: 1 }).reply(failure(code))
    t.deepEqual([await outcomeOf(item.done()), entry.retry?.version], expected)
    await item.requeue({ atEnd: true })
    item.progress(1)
    t.deepEqual((await zk.sentAfter()).slice(1), UNLOCKING)
    t.deepEqual([entry.claims, index.onRemoval.size, zk.running.size], [0, 0, 0])
  }
})

test('a cancelled item only unlocks and frees its key, even if it is requeued', async (t) => {
  const [name, marker] = ['#key=k,1.1,0', 'temporary/key=k,1.1,']
  const [zk, item] = await locked(t, `items/${name}`, marker)
  await zk.add(`locks/${name}`, {}, 'cancelled').remove(`items/${name}`).advance(0)
  item.progress(1)
  await item.requeue()
  t.deepEqual(await zk.sentAfter(), [
    `delete ${marker}`,
    ...UNLOCKING.map((text) => text.replaceAll('#1', name)),
  ])
})

test('progress overwrites a znode whose creation was not answered', async (t) => {
  const [zk, item] = await locked(t)
  zk.reply(failure('NODE_EXISTS'))
  item.progress(1)
  t.is(
    (await zk.sentAfter())[1],
    'check locks/#1, check items/#1, setData progress/#1@9 {"progress":1}',
  )
})

test('a failure is counted although its write is too large, or its override refused', async (t) => {
  const [held, unlocking] = ['check locks/#1', 'delete begun/#1@7, delete locks/#1']
  const counting = `${held}, setData items/#1, ${unlocking}`
  const override = 'retries/#1@1-00000001000'
  const first = [
    `${held}, create ${override}`,
    `${held}, check ${override}, setData items/#1, ${unlocking}`,
  ]
  const computed = (): number => 1000
  for (const [retryDelay, codes, expected] of [
    [1000, ['DATA_TOO_LARGE'], [counting, 'setData items/#1 v0', `${held}, ${unlocking}`]],
    [1000, ['NO_AUTH'], [counting, ...UNLOCKING]],
    [computed, [], first],
    [computed, ['BAD_VERSION', 'BAD_VERSION'], [...first, ...UNLOCKING]],
    [computed, ['NO_NODE', 'NO_NODE'], [...first, counting]],
    [computed, ['QUOTA_EXCEEDED', 'NO_NODE'], [...first, 'in reserve', counting]],
  ] as const) {
    const [zk, item] = await locked(t)
    zk.reply([], ...codes.map((code) => failure(code)))
    const plan = { rules: retryRules({ retryDelay }), onError: () => t.fail() }
    await outcomeOf(storeFailure(item, 'bad', plan, (ops) => zk.session.multi(ops)))
    const sent = (await close(zk)).map((text) => (text.includes('-reserve') ? 'in reserve' : text))
    t.deepEqual(sent, [`${held}, create retries/#1 {"error":"bad","attempts":1}`, ...expected])
  }
})

test('a late success removes its item, or else is remembered once', async (t) => {
  const [zk, { place }] = await locked(t)
  const removal = 'check items/#1, create locks/#1, delete locks/#1, delete items/#1 v0'
  const both = [removal, 'delete begun/#1@7']
  const late = new LateResults(Object.assign(zk, { resumes: true }).session)
  for (const [code, ...expected] of [
    [undefined, both, undefined],
    ['NO_NODE', both, undefined],
    ['NODE_EXISTS', both, withoutRecord],
    ['BAD_VERSION', both, withoutRecord],
    ['SESSION_CLOSED', [removal], withoutRecord],
    ['OUTCOME_UNKNOWN', [removal, ...both], undefined],
  ] as const) {
    if (code) zk.reply(failure(code))
    await late.onSuccess(place, withoutRecord)
    t.is(late.popSuccess({ ...place, marker: { ...statOf(), path: '' } }), undefined)
    t.deepEqual([await zk.sentAfter(), late.popSuccess(place)], expected)
    t.deepEqual([late.popSuccess(place), zk.running.size], [undefined, 1])
  }
})

test('only the newest 1,000 late successes are remembered', async (t) => {
  const [zk, { place }] = await locked(t)
  const late = new LateResults(zk.session)
  const nth = (czxid: number): LockedItem => ({ ...place, stat: statOf({ czxid }) })
  for (let at = 0; at <= 1000; at++)
    void late.onSuccess(nth(at), () => new Promise(() => undefined))
  t.falsy(late.popSuccess(nth(0)))
  t.truthy(late.popSuccess(nth(1)))
})

test('a late failure notes in its delivery record that the process lives', async (t) => {
  const [zk, { place }] = await locked(t)
  const late = new LateResults(zk.session)
  await late.onFailure(place)
  zk.put(long('/q/begun/#1@7'), {}, 'alone')
  await late.onFailure(place)
  t.deepEqual(await zk.sentAfter(), ['setData begun/#1@7 alone'])
})

test('the locks of one transaction have rising tokens, up to its zxid', async (t) => {
  const zk = new ScriptedQueue('items/#1', 'items/#2', 'items/#3')
  const index = await zk.index(t)
  const claims = index.firstFree(3).map((entry) => new Claim(index, entry))
  zk.reply([5, 9, 9].map((czxid) => ({ kind: 'create', stat: statOf({ czxid }) })))
  const { signal } = new AbortController()
  const items = await lockItems(claims, { wanted: 3, writes: [], signal })
  t.is(items.map(({ token }) => token).join(), '5,8,9')
})
