/** The buffer of a subscription, and the life of a subscription on a client. */
import test from 'ava'
import { op } from '../../../../lib/app/api/op.js'
import { isKept, keptPath } from '../../../../lib/recipes/topic/topic-messages.js'
import { Topic } from '../../../../lib/recipes/topic/topic.js'
import { oneVoter } from '../one-voter.js'
import { outcomeOf } from '../scripted-session.js'
import { namesIn, watchesOf } from '../support.js'

test('a buffer takes writes up to its exact size, and reports each gap once with its cause', async (t) => {
  const { zk } = await oneVoter(t)
  const [topic, seen] = [new Topic(zk, '/t'), [] as unknown[]]
  // A write takes 32 bytes besides its text.
  const subscription = topic.subscribe({
    maxBufferBytes: 66,
    onMissed: ({ path, message }) => seen.push(`${path}: ${message}`),
  })
  const gap = '/t: a subscriber of /t may have missed messages, because'
  await topic.publish('x'.repeat(99))
  await subscription.next()
  for (const [writes, count] of [
    [['1', '2', '3', '4'], 2],
    [['5', '66', '7'], 2],
    [['8\n \n{\n9'], 2],
  ] as const) {
    for (const data of writes) await zk.setData('/t/topic-messages', data)
    for (let index = 0; index < count; index += 1) seen.push((await subscription.next()).value)
  }
  const full = `${gap} its buffer of 66 bytes was full`
  t.deepEqual(seen, [1, 2, full, 5, full, 7, 8, `${gap} a line was neither JSON nor bytes`, 9])
})

test('a publisher renews the TTL of its znode only after a third of it', async (t) => {
  const { world, zk } = await oneVoter(t)
  for (const [laterMs, version] of [
    [0, 1],
    [9900, 2],
    [10_100, 4],
  ] as const) {
    await world.advance(laterMs)
    await new Topic(zk, '/t').publish(1)
    t.is(zk.existsSync('/t/topic-messages')?.version, version)
  }
})

test('a client gets kept writes across a lost connection or registration, and leaves nothing', async (t) => {
  const { world, zk, machine } = await oneVoter(t)
  const [client, path, gaps] = [await machine.connect(), '/t/topic-messages', [] as string[]]
  const topic = new Topic(zk, '/t')
  const subscription = new Topic(client, '/t').subscribe({
    onMissed: ({ message }) => gaps.push(message),
  })
  const next = async (): Promise<unknown> => (await subscription.next()).value
  await new Topic(client, '/t').publish(1)
  t.is(await subscription.ready(), subscription)
  t.is(await next(), 1)
  await zk.delete(`${path}/subscribers/${namesIn(zk, `${path}/subscribers`)[0]}`)
  await world.until(() => namesIn(zk, `${path}/subscribers`).length === 1)
  machine.cut()
  for (const value of [2, 3]) await topic.publish(value)
  t.deepEqual([await next(), await next(), gaps], [2, 3, []])
  await zk.multi([
    op.create(keptPath(path), '4', { sequential: true }),
    op.delete(keptPath(path, 4)),
  ])
  await topic.publish(5)
  t.is(await next(), 5)
  t.regex(gaps.join('\n'), /^.*gone before this client could read them$/)
  await world.advance(13_000)
  t.deepEqual(namesIn(zk, path), ['subscribers'])
  await topic.publish(6)
  t.is(await next(), 6)
  await subscription.return()
  await world.advance(100)
  await topic.publish(7)
  t.deepEqual([namesIn(zk, path).filter(isKept), watchesOf(zk)], [[], 0])
})

test('a subscription on a client ends if it may not register, or not delete old messages', async (t) => {
  const { zk, machine } = await oneVoter(t)
  const client = await machine.connect()
  for (const perms of [1, 31 - 8]) {
    const topic = new Topic(
      client,
      await zk.create(`/${perms}`, '', { acl: [{ scheme: 'world', id: 'anyone', perms }] }),
    )
    const subscription = await topic.subscribe().ready()
    if (perms > 1) await Promise.all([topic.publish(1), subscription.next()])
    t.is(await outcomeOf(subscription.next()), 'NO_AUTH')
  }
})
