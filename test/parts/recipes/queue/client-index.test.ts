// What a client's index reads, writes and offers, event by event.
import { getEventListeners } from 'node:events'
import test from 'ava'
import { Deferred } from '../../../../lib/app/api/deferred.js'
import { heapBudget } from '../../../../lib/recipes/common/budgets.js'
import { claimFirst } from '../../../../lib/recipes/old-queue/index/claim.js'
import { awaitDelay, forgetDelay } from '../../../../lib/recipes/old-queue/index/delay-scheduler.js'
import { fetchCounts } from '../../../../lib/recipes/old-queue/index/item-scan.js'
import { knownIndex } from '../../../../lib/recipes/old-queue/index/queue-index.js'
import { parseItemName } from '../../../../lib/recipes/old-queue/znodes/queue-format.js'
import { failure, outcomeOf, tick } from '../scripted-session.js'
import { ScriptedQueue, freeOf, long, short } from './scripted-queue.js'

const numbered = (count: number, delay = ''): string[] =>
  Array.from({ length: count }, (_, at) => `item-0100-${delay}${1e9 + at}`)

test("a client's index reads only the stats that decide an order or a time", async (t) => {
  const read = ['items/#2', 'items/#after-5-3', 'temporary/item-0100-1.1', 'temporary/key=k,1.1,']
  const unread = ['items/#1', 'retries/#2', 'temporary/id=a,', 'temporary/#4', 'items/key=x,1.1,']
  const zk = new ScriptedQueue(...unread, ...read)
  const index = await zk.index(t)
  t.deepEqual([zk.reads, freeOf(index)], [read.map(short), '#1 #2 #1.1'])
  t.is(index.heapBytes, 7 * (180 + 150))
  const before = heapBudget.usedBytes
  index.users.end()
  t.deepEqual([before - heapBudget.usedBytes, index.size, freeOf(index)], [index.heapBytes, 0, ''])
  forgetDelay(zk.session, '/q', long('#after-5-3'))
  t.deepEqual([zk.clock.timers, zk.listenerCount('/q/items')], [0, 0])
  t.is(await index.tally({ waiting: 0, running: 0, delayed: 0 }), undefined)
})

test('a failed read of a stat is repeated after 100 ms, unless an ACL has refused it', async (t) => {
  for (const [code, early, reads] of [
    ['CONNECTION_LOSS', '', 2],
    ['NO_AUTH', '#1.1', 1],
  ] as const) {
    const zk = new ScriptedQueue('temporary/item-0100-1.1')
    zk.onRead = () => zk.reads.length === 1 && Promise.reject(failure(code))
    const index = await zk.index(t)
    await zk.advance(99)
    t.is(freeOf(index), early)
    await zk.advance(1)
    t.deepEqual([freeOf(index), zk.reads.length], ['#1.1', reads])
  }
})

test('a free item waits for two groups of more urgent names, and for no others', async (t) => {
  const zk = new ScriptedQueue('temporary/item-0100-1.0')
  const index = await zk.index(t)
  let reply = new Deferred<void>()
  zk.onRead = () => (reply = new Deferred()).promise
  const seen: boolean[] = []
  const kinds = ['0100', '0001-after-5', '0001', '0001', '0001', '0200', '0001']
  for (const [at, kind] of kinds.entries()) {
    zk.add(`temporary/item-${kind}-2.${at}`)
    reply.resolve()
    await tick()
    zk.remove(`temporary/item-${kind}-2.${at}`)
    seen.push(freeOf(index) === '#1.0')
  }
  t.deepEqual([seen, index.size], [[true, true, false, false, true, true, false], 1])
})

test('a long load gives way to a call for 100 ms a slice, and skips deleted names', async (t) => {
  const paths = numbered(1001).map((name) => `items/${name}`)
  const zk = new ScriptedQueue(...paths)
  const index = await zk.index(t)
  const call = new Deferred<void>()
  void index.prioritize(call.promise)
  zk.remove(paths[1000]!)
  for (const ms of [0, 99]) await zk.advance(ms)
  t.deepEqual([index.size, index.isUpToDate], [0, false])
  call.resolve()
  await zk.advance(1)
  t.deepEqual([index.size, freeOf(index)], [1000, ''])
  await zk.advance(0)
  t.true(index.isUpToDate)
})

test("a long queue is counted from its failed items' stats, or from the index", async (t) => {
  const zk = new ScriptedQueue(...numbered(2997).map((name) => `items/${name}`))
  for (const path of ['items/#1', 'locks/#1', 'retries/#2', 'dead/x']) zk.add(path)
  zk.add('items/#2', { version: 1 }).add('items/#3').add('retries/delay-9000-1-1')
  const check = async (waiting: number, itemReads: number): Promise<void> => {
    zk.reads.length = 0
    const counting = fetchCounts(zk.session, '/q')
    for (let turns = 0; turns < 10; turns++) await zk.advance(0)
    t.deepEqual(await counting, { waiting, running: 1, delayed: 1, dead: 1 })
    t.is(zk.reads.filter((path) => path.startsWith('items/')).length, itemReads)
  }
  await check(2998, 3000)
  zk.add('items/#4')
  await check(2999, 1)
  zk.add('retries/delay-9000-1-1', { version: 1 })
  await check(2999, 3001)
  const index = await zk.index(t)
  Object.assign(zk.access, { list: () => t.fail('the names are cached') })
  await check(2999, 3001)
  for (let turns = 0; turns < 10; turns++) await zk.advance(100)
  t.true(index.hasLoaded)
  await check(2999, 0)
})

test("a removed item's records are deleted only when it has no lock", async (t) => {
  const zk = new ScriptedQueue('items/#1', 'items/#2', 'begun/#1@5', 'begun/#2@5', 'locks/#2')
  await zk.index(t)
  t.deepEqual(await zk.remove('items/#1').remove('items/#2').sentAfter(), ['delete begun/#1@5'])
  t.deepEqual(await zk.remove('locks/#2').sentAfter(), ['delete begun/#2@5'])
})

test("another consumer's failure waits only while a retry delay is registered", async (t) => {
  const zk = new ScriptedQueue('items/#1', 'locks/#1', 'retries/delay-50-1-1', 'retries/other')
  const index = await zk.index(t)
  await zk.add('items/#1', { version: 1 }).add('retries/#1').remove('locks/#1').advance(49)
  t.deepEqual([freeOf(index), index.namesOf('retries', '')], ['', ['delay-50-1-1']])
  await zk.remove('retries/delay-50-1-1').advance(0)
  t.is(freeOf(index), '#1')
  zk.add('retries/delay-50-1-2')
  t.is(freeOf(index), '')
  index.users.end()
  t.is(zk.clock.timers, 0)
})

test('a marker is repaired after a second, unless a read shows it with its item', async (t) => {
  const zk = new ScriptedQueue('temporary/id=a,', 'items/#id=b,1', 'temporary/id=c,')
  await zk.add('temporary/id=d,').index(t)
  zk.put(long('/q/items/#id=c,2')).znodes.delete('/q/temporary/id=d,')
  t.deepEqual(await zk.sentAfter(999), [])
  t.deepEqual(await zk.sentAfter(1), [
    'check items/#id=b,1, create temporary/id=b,',
    'check temporary/id=a,, delete temporary/id=a,',
  ])
})

test('waiting calls share the free items, after the backoff of a lost race', async (t) => {
  const zk = new ScriptedQueue('items/#1', 'items/#2', 'items/#3', 'locks/paused')
  const index = await zk.index(t)
  const { signal } = new AbortController()
  index.report(false, zk.clock.mono())
  const first = claimFirst(index, [signal])
  await tick()
  t.deepEqual([index.share, zk.clock.timers], [2, 0])
  await zk.remove('locks/paused').advance(0)
  t.deepEqual([index.free.size, zk.clock.timers], [3, 1])
  await zk.advance(4)
  t.deepEqual([freeOf(index), index.share, getEventListeners(signal, 'abort')], ['', Infinity, []])
  index.report(true, 0)
  t.is(freeOf(index), '#2 #3')
  const claim = await first
  claim.reserve().release()
  claim.release()
  t.deepEqual([freeOf(index), index.users.count], ['#1 #2 #3', 1])
})

test('a broken invariant closes an index, and rejects its present and later calls', async (t) => {
  const zk = new ScriptedQueue('items/#1')
  const index = await zk.index(t)
  index.firstFree(1)[0]!.claims = 1
  for (let calls = 0; calls < 2; calls++)
    await t.throwsAsync(claimFirst(index, []), { message: /a free item has no claim/ })
  t.is(knownIndex(zk.session, '/q'), undefined)
})

test('an index waits for a folder that is loading, but ends if it may not list one', async (t) => {
  const zk = new ScriptedQueue('items/#1')
  const codes = ['CONNECTION_LOSS', 'NO_AUTH']
  zk.local.getChildrenSync = () => {
    throw failure(codes.shift()!)
  }
  const claiming = outcomeOf(claimFirst(await zk.index(t), []))
  zk.add('items/#2').emit('state', 'connected')
  t.is(await claiming, 'NO_AUTH')
})

function delay(zk: ScriptedQueue, name: string, czxid = 1): void {
  awaitDelay(zk.add(`items/${name}`, { czxid }).session, '/q', parseItemName(long(name))!)
}

const probe = (name: string): string => `check items/${name}, setData items/${name}`
const promotion = (name: string, putAt: number): string =>
  `check items/${name}, delete items/${name}, create items/#t${putAt.toString(36)}- sequential`

test("delays end by the leader's clock, in the order of their times and then puts", async (t) => {
  for (const isZooKeeper of [false, true]) {
    const zk = Object.assign(new ScriptedQueue(), { isZooKeeper, skewMs: -10 })
    const [gone, first, second, last] = ['#after-9-1', '#after-50-3', '#after-50-2', '#after-51-4']
    const putAt = zk.clock.wall()
    delay(zk, last, 1)
    delay(zk, second, 3)
    delay(zk, first, 2)
    delay(zk, gone)
    t.deepEqual(await zk.remove(`items/${gone}`).sentAfter(49), [])
    t.deepEqual(await zk.sentAfter(1), [probe(first)])
    t.deepEqual(await zk.sentAfter(9), [])
    t.deepEqual(await zk.sentAfter(1), [
      probe(first),
      promotion(first, putAt),
      promotion(second, putAt),
    ])
    zk.reply([], failure('CONNECTION_LOSS'))
    t.deepEqual(await zk.sentAfter(1), [probe(last), promotion(last, putAt)])
    zk.emit('state', 'connected')
    t.deepEqual([...(await zk.sentAfter(999)), ...(await zk.sentAfter(1))], [])
    zk.reply(failure('NO_NODE'))
    t.deepEqual([await zk.sentAfter(), zk.clock.timers], [[probe(last)], 0])
  }
})

test('a delayed item that is made anew has only its new time, until the session ends', async (t) => {
  const zk = new ScriptedQueue()
  delay(zk, '#after-50-1')
  delay(zk, '#after-90-2')
  await zk.advance(20)
  const putAt = zk.clock.wall()
  delay(zk, '#after-50-1', 2)
  t.deepEqual(await zk.sentAfter(49), [])
  t.deepEqual(await zk.sentAfter(1), [probe('#after-50-1'), promotion('#after-50-1', putAt)])
  zk.endReason = failure('SESSION_CLOSED')
  zk.emit('state', 'closed')
  t.deepEqual([zk.clock.timers, zk.listenerCount('state')], [0, 0])
})

test('a producer looks up 20 delayed items in turn, and four more for each that is gone', async (t) => {
  const zk = new ScriptedQueue()
  const names = numbered(50, 'after-999999-')
  const paths = names.map((name) => short(`items/${name}`))
  const lookups = async (): Promise<string[]> => {
    zk.reads.length = 0
    await zk.advance(30_000)
    return zk.reads
  }
  for (const name of names) delay(zk, name)
  zk.remove(`items/${names[49]}`)
  t.deepEqual(await lookups(), paths)
  t.deepEqual(await lookups(), paths.slice(0, 20))
  zk.remove(`items/${names[20]}`)
  t.deepEqual(await lookups(), paths.slice(20, 44))
  t.deepEqual(await lookups(), [...paths.slice(44, 49), ...paths.slice(0, 15)])
})

test('a burst of delayed items is looked up at once, and promoted in batches of 200', async (t) => {
  const zk = new ScriptedQueue()
  for (const name of numbered(979, 'after-5-')) delay(zk, name)
  await tick()
  t.is(zk.reads.splice(0).length, 979)
  delay(zk, '#after-5-1')
  zk.reply([])
  zk.hold()
  t.deepEqual([(await zk.sentAfter(5)).length, zk.reads.length], [1 + 200, 1 + 980])
})
