// What a queue leaves out or refuses when the state, a request or a client's heap is nearly full.
import test from 'ava'
import { op } from '../../../../lib/index.js'
import type { Coordinator } from '../../../../lib/index.js'
import { knownIndex } from '../../../../lib/recipes/old-queue/index/queue-index.js'
import { checkCapacity, countPut } from '../../../../lib/recipes/old-queue/producing/capacity.js'
import { warningsLike } from '../../../support.js'
import { namesIn } from '../support.js'
import {
  LIMIT_BYTES,
  bury,
  clientOf,
  fail,
  fill,
  oneVoter,
  permit,
  pretendZooKeeper,
  work,
} from './small-state.js'
import { valuesIn } from './support.js'
import { useUpReserve } from './used-reserve.js'
import { withQuotaReserve } from '../../../../lib/recipes/common/reserve.js'
import { PersistentQueue } from './item-kinds.js'

const code = 'QUOTA_EXCEEDED'

/** Refuses each multi that moves an item and matches, as a server with small limits would. */
function refuse(
  { access }: Coordinator,
  refusal: string,
  matches: (path: string, bytes: number) => boolean,
): void {
  const rewrite = access.rewrite.bind(access)
  access.rewrite = (ops, signal) =>
    ops.some((one) => one.kind === 'create' && matches(one.path, one.data?.length ?? 0))
      ? Promise.reject(Object.assign(new Error('refused'), { code: refusal }))
      : rewrite(ops, signal)
}

test('as the state fills, failures lose their stacks, and then their new records', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  await zk.create('/ballast')
  work(queue, fail, { attempts: 9, retryDelay: 60_000 })
  const lengthsAt = async (share: number, id: string, attempts?: number): Promise<unknown[]> => {
    await zk.setData('/ballast', Buffer.alloc(Math.round(share * LIMIT_BYTES)))
    if (!(await queue.runNow(id))) await queue.put('x'.repeat(1100), { id, attempts })
    await world.advance(100)
    const job = (await queue.get(id))!
    return [job.error?.length, job.stack?.length]
  }
  const flags = (): number => zk.existsSync(`/q/retries/${namesIn(zk, '/q/retries')[0]}`)!.version
  t.deepEqual(await lengthsAt(0.45, 'a', 1), [1100, 1000])
  t.deepEqual(await lengthsAt(0.5, 'b', 1), [1100, undefined])
  t.deepEqual(await lengthsAt(0.7, 'c'), [1100, 1000])
  t.deepEqual([await lengthsAt(0.75, 'c'), flags()], [[300, undefined], 0])
  for (const id of ['d', 'e'])
    t.deepEqual([await lengthsAt(0.75, id), flags()], [[undefined, undefined], 1])
})

test("a quota on a queue's ancestor leaves out stacks and error records", async (t) => {
  const { world, zk, queue } = await oneVoter(t, '/a/b/q')
  await zk.create('/a')
  await zk.setQuota('/a', { hardCount: 1000 })
  work(queue, fail, { attempts: 2 })
  for (const attempts of [1, 2]) await queue.put('no', { id: `${attempts}`, attempts })
  await world.advance(100)
  t.like(
    [await queue.get('1'), await queue.get('2')],
    [
      { error: 'no', stack: undefined },
      { attempts: 1, error: undefined },
    ],
  )
})

test('a full state still takes dead letters, with short errors, and puts them back in order', async (t) => {
  const { zk, queue } = await oneVoter(t)
  for (const text of 'abc') await queue.put(text, { key: 'k' })
  await fill(zk)
  for (const length of [700, 701, 1]) await (await queue.takeLocked()).bury('x'.repeat(length))
  t.deepEqual(
    (await queue.deadLetters()).map(({ error }) => error.length),
    [700, 300, 1],
  )
  await t.throwsAsync(new PersistentQueue(zk, '/other').put(''), { code })
  t.is(await queue.retryAll(), 3)
  t.deepEqual(await valuesIn(queue, 'waiting'), ['a', 'b', 'c'])
})

test('a dead letter needs no space for its error', async (t) => {
  const { zk, queue } = await oneVoter(t)
  refuse(zk, code, (path) => path.endsWith('/failure'))
  for (const text of 'abc') await bury(queue, text)
  const [letter] = await queue.deadLetters()
  t.like(letter, {
    attempts: 1,
    createdAt: undefined,
    error: 'the state was full, so the error was not stored',
  })
  t.deepEqual(namesIn(zk, '/q/locks'), [])
  await letter!.delete()
  t.is(await queue.retryAll({ filter: ({ data }) => String(data) === 'b' }), 1)
  t.is(await queue.clear('dead'), 1)
})

test('retryAll waits 10 s for space, and no dead letter overtakes one of its key', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  for (const text of ['a', 'large', 'c']) await bury(queue, text, { key: 'k' })
  await zk.create('/ballast', Buffer.alloc(950_000))
  refuse(zk, code, (_, bytes) => bytes > 1)
  const start = world.now
  t.like(await t.throwsAsync(queue.retryAll()), {
    code,
    path: '/q',
    message:
      '1 dead letters of /q are back in the queue, and there is no room for the others. Retry those when consumers have made room, which they do not while the queue is paused',
  })
  t.is(Math.floor((world.now - start) / 200), 50)
})

test('an item that is too large to be moved stays, with a warning', async (t) => {
  const { world, zk, queue } = await oneVoter(t, '/bulky')
  const warnings = warningsLike(t, /\/bulky/)
  const large = 'x'.repeat(200)
  await bury(queue, large)
  refuse(zk, 'DATA_TOO_LARGE', (_, bytes) => bytes >= 200)
  t.is(await queue.retryAll(), 0)
  await bury(queue, 'y'.repeat(199))
  const letters = await queue.deadLetters()
  t.is(letters[1]?.error, 'y'.repeat(50))
  const reason = 'because it is too large to be moved at this server'
  const message = `the item ${await queue.put(large, { id: 'a' })} is set aside until runNow, cancel or clear, ${reason}: refused`
  for (const free of [
    () => queue.runNow('a'),
    () => queue.put(large, { id: 'a', replace: true }),
    () => queue.cancel('a'),
  ]) {
    await t.throwsAsync((await queue.takeLocked()).bury(''), { code: 'DATA_TOO_LARGE', message })
    t.like(await queue.counts(), { delayed: 1, running: 0 })
    t.truthy(await free())
    t.deepEqual(namesIn(zk, '/bulky/locks'), [])
  }
  const delayed = await queue.put(large, { delay: 10 })
  await world.advance(1500)
  t.deepEqual(await warnings(), [
    `the dead letter ${letters[0]?.path} stays, ${reason}`,
    message,
    message,
    message,
    `the item ${delayed} cannot end its delay, ${reason}: refused (code: DATA_TOO_LARGE)`,
  ])
})

test('a delay that cannot end warns once, and ends when it can', async (t) => {
  const { world, zk, queue } = await oneVoter(t, '/stuck-delay')
  const warnings = warningsLike(
    t,
    /^the delayed items of \/stuck-delay cannot be made ready: .*NO_AUTH/,
  )
  await queue.put('', { delay: 100 })
  await permit(zk, '/stuck-delay/items', 17)
  await world.advance(2500)
  await permit(zk, '/stuck-delay/items', 31)
  await world.advance(1000)
  t.deepEqual(
    [
      namesIn(zk, '/stuck-delay/items').map((name) => name.includes('after-')),
      (await warnings()).length,
    ],
    [[false], 1],
  )
})

test('in a tight state a completed job drops its data, and then its result, beyond 8 KiB', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  await zk.create('/ballast', Buffer.alloc(0.75 * LIMIT_BYTES))
  let length = 0
  work(queue, () => 'r'.repeat(length), { keepCompleted: { count: 9 } })
  const complete = async () => {
    await queue.put('d', { id: 'a' })
    await world.advance(100)
    return (await queue.get('a'))!
  }
  length = 8192 - zk.existsSync((await complete()).path)!.dataLength
  const refusal =
    'the state is three quarters full, so its record must have at most 8192 bytes, not 8193'
  for (const expected of [
    ['d', undefined],
    ['', undefined],
    ['d', refusal],
  ]) {
    const { data, error } = await complete()
    t.deepEqual([String(data), error], expected)
    length += 1
  }
})

test('a worker without space for a lock backs off, and gives up a second after the last job', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  await queue.put('')
  await zk.multi([op.create('/q/locks'), op.create('/q/locks/other')])
  await zk.setQuota('/q', { hardCount: 3 })
  await useUpReserve(zk, '/q')
  const [start, zxid] = [world.now, zk.scope.state.lastZxid]
  const ended = t.throwsAsync(queue.consume(fail), { code }).then(() => world.now - start)
  await world.advance(6000)
  await withQuotaReserve('/q', (ops) =>
    zk.multi([op.delete('/q/locks/other'), op.create('/q/other'), ...ops]),
  )
  t.is(Math.round((await ended) / 1000), 7)
  t.true(zk.scope.state.lastZxid - zxid < 100)
})

test("a client's queue is full when its index exceeds four fifths of the heap", async (t) => {
  const { world, queue } = await oneVoter(t)
  const client = await clientOf(world)
  await queue.put('', { id: 'a' })
  work(new PersistentQueue(client, '/q'), fail, { attempts: 2 })
  await world.advance(300)
  const index = knownIndex(client.current, '/q')!
  const { heapBytes } = index
  t.is(heapBytes, 3 * (180 + 150), 'an item, a marker and an error record')
  Object.assign(client.scope.state, { heapBytes: 5 * 2 ** 20 })
  index.heapBytes = 4 * 2 ** 20
  checkCapacity(client, '/q')
  index.heapBytes += 1
  t.like(
    t.throws(() => checkCapacity(client, '/q')),
    {
      code,
      path: '/q',
      message:
        "the queue /q is full: its names take 4 MiB, which is all that this process's heap can spare. It takes items again when some are done",
    },
  )
  index.heapBytes = heapBytes
})

test('a queue at Apache ZooKeeper is full while its names exceed 60 MiB', async (t) => {
  const { world } = await oneVoter(t)
  const client = await clientOf(world)
  let [numChildren, reads] = [0, 0]
  client.patient.exists = async () => ({ numChildren, version: reads++ }) as never
  const put64 = (path: string): Promise<void> => {
    for (let count = 0; count < 64; count++) countPut(client, '/q', path)
    return world.advance(10)
  }
  await put64('/q/items/any')
  pretendZooKeeper(client)
  // The mean bytes of a name with its length prefix. A temporary item lies beside its marker.
  for (const [path, bytes] of [
    ['/q/items/item-0100-id=ab,0000000001', 30],
    ['/q/temporary/item-0100-id=a,11.1', 16],
  ] as const) {
    numChildren = (60 * 2 ** 20) / bytes + 1
    await put64(path)
    t.is(reads, 1)
    await world.advance(1100)
    checkCapacity(client, '/other')
    t.throws(() => checkCapacity(client, '/q'), {
      code,
      message:
        /is full: its names take more than 60 MiB, and a consumer must list them in one reply\./,
    })
    numChildren -= 1
    await world.advance(1100)
    checkCapacity(client, '/q')
    reads = 0
  }
})
