// `Topic`: order, sharing of writes, missed messages, and what stays behind.
import test from 'ava'
import { acl } from '../../../../lib/index.js'
import type { Session } from '../../../../lib/index.js'
import { Topic } from '../../../../lib/recipes/index.js'
import type { SubscribeOptions } from '../../../../lib/recipes/index.js'
import { startEnsemble } from '../../../../lib/testing/ensemble.js'
import { checkEnsembleOptions } from '../../../../lib/testing/ensemble-options.js'
import { codeOf, namesIn, scene, watchesOf } from '../support.js'
import type { Scene } from '../support.js'

const ZNODE = '/events/topic-messages'

/**
 * Collects the messages, the word `missed` for each gap, and at last `done` or the code of the
 * iterator's error.
 */
function listen(session: Session, options: SubscribeOptions = {}, path = '/events'): unknown[] {
  const seen: unknown[] = []
  const onMissed = (): void => void seen.push('missed')
  const read = async (): Promise<void> => {
    for await (const value of new Topic(session, path).subscribe({ onMissed, ...options }))
      seen.push(value)
    throw Object.assign(new Error('done'), { code: 'done' })
  }
  void codeOf(read()).then((end) => seen.push(end))
  return seen
}

/** Runs `away` while process 3 is cut off, and writes so much that it catches up by a snapshot. */
async function behindSnapshot(
  { world, sessions }: Scene,
  away: () => Promise<void>,
): Promise<void> {
  const [one, , three] = sessions
  const before = three.scope.core.localState.tree
  await world.partition([3])
  await world.advance(6000)
  await away()
  for (let count = 0; count < 10; count += 1) await one.setData('/bulk', new Uint8Array(2000))
  await world.advance(1000)
  await world.heal()
  await world.until(() => three.scope.core.localState.tree !== before && three.alive)
}

test('every subscriber gets every message in one order, and calls of one tick share a write', async (t) => {
  const { world, sessions } = await scene(t)
  const seen = sessions.map((session) => listen(session))
  const numbers = Array.from({ length: 100 }, (_, index) => index)
  await Promise.all(
    sessions.flatMap((session, from) =>
      numbers.map((number) => new Topic(session, '/events').publish([from, number])),
    ),
  )
  await world.advance(100)
  const [first = []] = seen as [number, number][][]
  t.deepEqual(seen, [first, first, first])
  for (const from of [0, 1, 2])
    t.deepEqual(
      first.filter(([sender]) => sender === from).map(([, number]) => number),
      numbers,
    )
  t.true((sessions[0].existsSync(ZNODE)?.version ?? Infinity) <= 5)
})

test('JSON values and bytes arrive as they were at the call, and each subscriber has its own copy', async (t) => {
  const { sessions } = await scene(t)
  const topic = new Topic(sessions[0].namespace('/'), '/events')
  const [seen, other] = [listen(sessions[0]), listen(sessions[0])]
  const large = [Buffer.alloc(512 * 1024, 10), '€'.repeat(174_762)]
  const values = [
    null,
    '',
    'b',
    'a\nb\u2028\ud800',
    0,
    false,
    { a: [1] },
    Buffer.alloc(0),
    ...large,
  ]
  const bytes = new Uint8Array([9, 10, 255, 9])
  const sent = [...values, bytes.subarray(1, 3)].map((value) => topic.publish(value))
  bytes.fill(0)
  await Promise.all([...sent, sessions[0].sync()])
  await sessions[0].sync()
  t.deepEqual(seen, [...values, Buffer.from([10, 255])])
  t.not(seen[6], other[6])
})

test('bad values and options are refused', async (t) => {
  const { sessions } = await scene(t)
  const topic = new Topic(sessions[0], '/events')
  for (const value of [undefined, /a/, () => 1])
    t.is(await codeOf(topic.publish(value)), 'BAD_ARGUMENTS')
  for (const value of [Buffer.alloc(512 * 1024 + 1), '€'.repeat(174_763)])
    t.is(await codeOf(topic.publish(value)), 'DATA_TOO_LARGE')
  for (const options of [{ maxBufferBytes: 0 }, { onMissed: 1 }, { signal: 1 }, { buffer: 1 }])
    t.throws(() => topic.subscribe(options as never), { code: 'BAD_ARGUMENTS' })
  t.throws(() => new Topic(sessions[0], 'events'), { code: 'BAD_ARGUMENTS' })
  t.is(await codeOf(new Topic(sessions[0].namespace('/no/root'), '/a').publish(1)), 'NO_NODE')
})

test('messages keep their place among the writes, reads and the close of their session', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const order: string[] = []
  await one.create('/value')
  await two.sync()
  await two.addWatch('/', 'persistentRecursive', ({ type, path }) => {
    if (type === 'NodeDataChanged') order.push(two.getDataSync(path, { encoding: 'utf8' }).data)
  })
  const topic = new Topic(one, '/events')
  void topic.publish(1)
  void topic.publish(2)
  void one.setData('/value', 'x')
  void topic.publish(3)
  t.is((await one.getData(ZNODE, { encoding: 'utf8' })).data, '3')
  void topic.publish(4)
  await one.close()
  await world.advance(100)
  t.deepEqual(order, ['1\n2', 'x', '3', '4'])
})

test('a full buffer ends a subscription after its messages, or is reported at the place of the gap', async (t) => {
  const { sessions } = await scene(t)
  const topic = new Topic(sessions[0], '/events')
  const seen: unknown[] = []
  const strict = topic.subscribe({ maxBufferBytes: 70 })
  const lenient = topic.subscribe({ maxBufferBytes: 70, onMissed: ({ code }) => seen.push(code) })
  for (const value of [1, 2, 3, 4]) await topic.publish(value)
  t.deepEqual([(await strict.next()).value, (await strict.next()).value], [1, 2])
  t.is(await codeOf(strict.next()), 'MESSAGES_MISSED')
  t.true((await strict.next()).done)
  seen.push((await lenient.next()).value)
  await topic.publish(5)
  for await (const value of lenient) if (seen.push(value) === 4) break
  t.deepEqual(seen, [1, 2, 'MESSAGES_MISSED', 5])
  t.is(watchesOf(sessions[0]), 0)
})

test('after a snapshot only the subscribers that may have missed messages are told', async (t) => {
  const world = await startEnsemble({
    ...checkEnsembleOptions({ seed: 7, time: 'virtual', sessionTimeout: 120_000 }),
    bounds: { logBytesBeforeSnapshot: 4000, logBytesRetained: 500 },
  })
  t.teardown(() => world.close())
  const [one, two, three] = [await world.join(1), await world.join(2), await world.join(3)]
  const place: Scene = { world, sessions: [one, two, three] }
  const paths = ['/busy', '/single', '/quiet', '/unused', '/vanished']
  for (const path of ['/bulk', ...paths]) await one.create(path)
  await three.sync()
  const seen = paths.map((path) => listen(three, {}, path))
  await behindSnapshot(place, async () => {
    await new Topic(one, '/vanished').publish(1)
    await world.advance(35_000)
  })
  for (const path of paths.slice(0, 3)) await new Topic(one, path).publish(0)
  await world.advance(100)
  await behindSnapshot(place, async () => {
    for (const value of [1, 2]) await new Topic(one, '/busy').publish(value)
    await new Topic(one, '/single').publish(1)
  })
  t.deepEqual(seen, [[0, 'missed', 2], [0, 1], [0], [], ['missed']])
})

test('a write of another program is a message if it is JSON, and a gap if not', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const seen = listen(one)
  await new Topic(one, '/events').publish(1)
  for (const data of ['\ufeff{"a":1}\r\n\r\n2\r\n', 'hello', 'bad!', new Uint8Array([255]), '3'])
    await one.setData(ZNODE, data)
  await world.advance(10)
  t.deepEqual(seen, [1, { a: 1 }, 2, 'missed', 'missed', 'missed', 3])
})

test('the ACL of the path protects the messages, and a subscriber that may not read is told', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  await one.addAuth('digest', 'ops:secret')
  await one.create('/events', '', { acl: acl.creatorAll })
  await two.sync()
  const seen = [listen(one), listen(two)]
  t.is(await codeOf(new Topic(two, '/events').publish(0)), 'NO_AUTH')
  await new Topic(one, '/events').publish(1)
  t.is(await codeOf(new Topic(two, '/events').publish(2)), 'NO_AUTH')
  await world.advance(10)
  t.deepEqual(seen, [[1], ['NO_AUTH']])
})

test('an unused topic leaves no znode, and its subscribers get later messages', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const seen = listen(two, {}, '/rooms/a/b')
  const topic = new Topic(one, '/rooms/a/b')
  await topic.publish(1)
  await world.advance(40_000)
  t.deepEqual(namesIn(one, '/rooms'), [])
  await topic.publish(2)
  await world.advance(100)
  t.deepEqual(seen, [1, 2])
})

test('messages that find their znode deleted are sent again in their order', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const seen = listen(one)
  const topic = new Topic(one, '/events')
  await topic.publish(0)
  void one.delete(ZNODE)
  const sent = [topic.publish(1), one.sync().then(() => topic.publish(3)), topic.publish(2)]
  await Promise.all(sent)
  await world.advance(10)
  t.deepEqual(seen, [0, 1, 2, 3])

  void one.delete(ZNODE)
  const overtaken = codeOf(topic.publish(4))
  void one.create(ZNODE)
  await topic.publish(5)
  t.is(await overtaken, 'NO_NODE')
  await world.advance(10)
  t.deepEqual(seen.slice(4), [5])
})

test('a subscription ends with its signal or session, and continues with `resume`', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const zk = await one.replica.openSession({ timeout: 4000, resume: true })
  const stop = new AbortController()
  const seen = [listen(zk), listen(one), listen(two, { signal: stop.signal })]
  stop.abort('stopped')
  t.is(await codeOf(new Topic(two, '/events').publish(0, { signal: stop.signal })), 'stopped')
  const { id } = zk
  const blocked = world.blockMainThread(1, 9000)
  await world.advance(7000)
  await new Topic(two, '/events').publish(1)
  await blocked
  await new Topic(zk, '/events').publish(2)
  t.not(zk.id, id)
  const last = new Topic(zk, '/events').publish(3)
  t.true(await zk.drain())
  await last
  await world.advance(10)
  t.deepEqual(seen, [[1, 2, 3, 'done'], ['SESSION_EXPIRED'], ['stopped']])
  t.is(one.scope.core.localState.onSnapshot.size, 0)
})
