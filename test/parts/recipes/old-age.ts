/**
 * Znodes that have had billions of children or writes, and uses of recipes that go past the end of
 * those numbers.
 */
import type { ExecutionContext } from 'ava'
import { recordsOf } from '../../../lib/app/convert/records.js'
import type { ZooKeeperTree, ZooKeeperZnode } from '../../../lib/app/convert/zookeeper-tree.js'
import type { Coordinator } from '../../../lib/app/session/coordinator.js'
import { OPEN_ACL } from '../../../lib/core/protocol/acl.js'
import { parentOf } from '../../../lib/core/protocol/path.js'
import { Restoration } from '../../../lib/core/replica/restoration.js'
import { Counter, DoubleBarrier, GroupMembership, Lock } from '../../../lib/recipes/index.js'
import { Queue, RateLimiter, Semaphore, Store, Topic } from '../../../lib/recipes/index.js'
import { emptyTree } from '../convert/files.js'

export type Ages = Record<string, Partial<ZooKeeperZnode>>

/** The zxid of the aged state. */
export const AGED_ZXID = 0x1000

/** Returns a tree with these znodes and their parents. */
export function agedTree(ages: Ages): ZooKeeperTree {
  const tree = emptyTree()
  const add = (path: string): void => {
    if (tree.znodes.has(path)) return
    add(parentOf(path))
    const [zxid, time] = [tree.znodes.size, Date.now()]
    const moments = { czxid: zxid, mzxid: zxid, pzxid: zxid, ctime: time, mtime: time }
    const blank = { data: Buffer.of(), acl: OPEN_ACL, owner: 0, version: 0, aversion: 0 }
    tree.put(path, { ...blank, ...moments, created: 0, ...ages[path] })
    if (ages[parentOf(path)]?.created === undefined) tree.znodes.get(parentOf(path))!.created += 1
  }
  for (const path of Object.keys(ages)) add(path)
  return tree
}

export function agedBackup(ages: Ages): Restoration {
  const backup = new Restoration()
  const tree = agedTree({})
  // The conversion takes only numbers of 32 bits.
  const small = Object.keys(ages).map((path) => [path, { ...ages[path], created: 100 }])
  for (const [path, znode] of agedTree(Object.fromEntries(small)).znodes)
    if (!tree.znodes.has(path)) tree.put(path, znode)
  tree.znodes.get('/')!.created = 100
  const records = recordsOf(tree, AGED_ZXID, () => undefined)
  backup.znodes(records.map((one) => ({ ...one, created: ages[one.path]?.created ?? one.created })))
  const { digest } = backup.tree
  backup.tail({ start: AGED_ZXID, end: AGED_ZXID, digest, sessions: [], members: [] })
  return backup
}

/** Returns the znodes that `USES` need below `root`. Each has had that many children and writes. */
export function agesBelow(root: string, created: number, version: number): Ages {
  const folders = ['store', 'limit', 'lock', 'semaphore', 'group', 'barrier', 'queue/log']
  return {
    ...Object.fromEntries(folders.map((name) => [`${root}/${name}`, { created }])),
    [`${root}/topic/topic-messages`]: { created, version },
    [`${root}/counter`]: { version, data: Buffer.from('0') },
    [`${root}/permits`]: { version },
  }
}

/** Each use makes more writes than this. */
export const WRITES = 10

const ROUNDS = 12

type Use = (
  t: ExecutionContext,
  sessions: readonly [Coordinator, Coordinator],
  root: string,
) => Promise<void>

function upTo(length: number): number[] {
  return Array.from({ length }, (_, index) => index)
}

/** Calls `call` sequentially `ROUNDS` times for each object, and for all objects at once. */
async function concurrently<T, R>(all: readonly T[], call: (one: T) => Promise<R>): Promise<R[]> {
  const results: R[] = []
  const run = async (one: T): Promise<void> => {
    for (let round = 0; round < ROUNDS; round++) results.push(await call(one))
  }
  await Promise.all(all.map(run))
  return results
}

function checkEachSumOnce(t: ExecutionContext, sums: readonly number[]): void {
  t.deepEqual(
    sums.map((sum) => sum - 1).sort((left, right) => left - right),
    upTo(sums.length),
  )
}

export const USES: Record<string, Use> = {
  async 'a store gives each sum once, and keeps its keys through a compaction'(t, sessions, root) {
    const stores = sessions.map((session) => new Store(session, `${root}/store`))
    const sums = await concurrently(stores, (store) => store.add('n'))
    // These values make the log long enough for compactions.
    for (let round = 0; round < 8; round++)
      await stores[round % 2]!.set('large', 'x'.repeat(400_000))
    sums.push(...(await concurrently(stores, (store) => store.add('n'))))
    checkEachSumOnce(t, sums)
    const { children } = await sessions[0].getChildren(`${root}/store`)
    t.true(children.some((name) => name.startsWith('store-keys-')))
    for (const store of stores) t.is((await store.ready()).get('n'), sums.length)
  },

  async 'a limit allows exactly its points'(t, sessions, root) {
    const options = { limit: 20, interval: 600_000 }
    const limits = sessions.map((session) => new RateLimiter(session, `${root}/limit`, options))
    const results = await concurrently(limits, (limit) => limit.consume('key'))
    t.is(results.filter(({ allowed }) => allowed).length, 20)
  },

  async 'all subscribers of a topic get all messages in one order'(t, sessions, root) {
    const topics = sessions.map((session) => new Topic<number>(session, `${root}/topic`))
    const subscriptions = await Promise.all(topics.map((topic) => topic.subscribe().ready()))
    let count = 0
    // Calls with different signals share no write.
    const publish = (topic: Topic<number>): Promise<void> =>
      topic.publish(count++, { signal: new AbortController().signal })
    await concurrently(topics, (topic) => Promise.all([publish(topic), publish(topic)]))
    const received: number[][] = []
    for (const subscription of subscriptions) {
      const messages: number[] = []
      for await (const message of subscription) if (messages.push(message) === count) break
      received.push(messages)
    }
    t.deepEqual(received[0], received[1])
    t.deepEqual(
      received[0]?.toSorted((left, right) => left - right),
      upTo(count),
    )
  },

  async 'a lock has one holder, and its tokens grow'(t, sessions, root) {
    const locks = [...sessions, ...sessions].map((session) => new Lock(session, `${root}/lock`))
    let [holders, lastToken] = [0, 0]
    await concurrently(locks, async (lock) => {
      const handle = await lock.acquire()
      t.is(++holders, 1)
      t.true(handle.token > lastToken)
      lastToken = handle.token
      await sessions[0].sync()
      holders -= 1
      await handle.release()
    })
  },

  async 'a semaphore has no more holders than permits'(t, sessions, root) {
    const all = [...sessions, ...sessions].map((one) => new Semaphore(one, `${root}/semaphore`, 2))
    let holders = 0
    await concurrently(all, async (semaphore) => {
      const handle = await semaphore.acquire()
      t.true(++holders <= 2)
      await sessions[0].sync()
      holders -= 1
      await handle.release()
    })
  },

  async 'a group takes new members'(t, sessions, root) {
    const groups = sessions.map((session) => new GroupMembership(session, `${root}/group`))
    await concurrently(groups, (group) => group.join({}))
    t.is((await sessions[0].getChildren(`${root}/group`)).children.length, 2 * ROUNDS)
  },

  async 'a double barrier has further rounds'(t, sessions, root) {
    const barriers = sessions.map((session) => new DoubleBarrier(session, `${root}/barrier`, 2))
    const rounds = await concurrently(barriers, async (barrier) => {
      await barrier.enter()
      await barrier.leave()
    })
    t.is(rounds.length, 2 * ROUNDS)
  },

  async 'a queue gives each item once'(t, sessions, root) {
    const queues = sessions.map((session) => new Queue(session, `${root}/queue`))
    let count = 0
    await concurrently(queues, (queue) =>
      Promise.all([queue.put(`${++count}`), queue.put(`${++count}`)]),
    )
    const taken: number[] = []
    while (taken.length < count) taken.push(Number(await queues[0]!.take()))
    checkEachSumOnce(t, taken)
  },

  async 'a counter gives each sum once'(t, sessions, root) {
    const counters = sessions.map((session) => new Counter(session, `${root}/counter`))
    checkEachSumOnce(t, await concurrently(counters, (counter) => counter.add(1)))
  },

  async 'a rate limiter gives exactly its permits'(t, sessions, root) {
    const options = { limit: 20, interval: 600_000 }
    const all = sessions.map((session) => new RateLimiter(session, `${root}/permits`, options))
    const taken = (await concurrently(all, (one) => one.tryAcquire())).filter(Boolean).length
    t.true(taken > WRITES && taken <= 20, `${taken} permits`)
  },
}
