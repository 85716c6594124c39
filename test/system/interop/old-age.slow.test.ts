// Recipes at Apache ZooKeeper, around the end of its sequence numbers and versions.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '../../../lib/client/index.js'
import type { Client } from '../../../lib/client/index.js'
import { ZOOKEEPER_SEQUENCE_HIGH as HIGH } from '../../../lib/core/protocol/sequence.js'
import { ZOOKEEPER_SEQUENCE_LAST as LAST } from '../../../lib/core/protocol/sequence.js'
import { op } from '../../../lib/index.js'
import { replaceData } from '../../../lib/recipes/common/requests.js'
import { ClientSource } from '../../../lib/recipes/log/client-source.js'
import { TopicSubscribers } from '../../../lib/recipes/topic/topic-subscribers.js'
import { Lock, Queue, Semaphore, Store, Topic } from '../../../lib/recipes/index.js'
import { linkOf } from '../../parts/client/simulated.js'
import { snapshotOf } from '../../parts/convert/files.js'
import { AGED_ZXID, USES, WRITES, agedTree, agesBelow } from '../../parts/recipes/old-age.js'
import type { Ages } from '../../parts/recipes/old-age.js'
import { startZooKeeper, zooKeeperMissing } from './apache-zookeeper.js'
import type { ApacheServer } from './apache-zookeeper.js'

const missing = zooKeeperMissing()
const run = missing === undefined ? test.serial : test.serial.skip

/** For each root, the number of children and the version. */
const ROOTS = {
  '/before-switch': [HIGH - WRITES, 2 ** 31 - WRITES],
  '/before-end': [LAST - WRITES, -WRITES],
  '/at-end': [LAST, -1],
} as const
const ACL = [{ perms: 31, scheme: 'ip', id: '127.0.0.1' }]

const JOBS = ['0', '1', '2', '3', '4', '5']

/** A queue that has a znode for each job, in a folder without numbers. */
function oldItems(queue: string, label: string): Ages {
  const items = JOBS.map((job) => [
    `${queue}/items/${label}${job.padStart(10, '0')}`,
    { data: Buffer.from(job) },
  ])
  return { [`${queue}/items`]: { created: LAST }, ...Object.fromEntries(items) }
}

async function takeJobs(queue: Queue<Client>, count: number): Promise<string[]> {
  const taken: string[] = []
  while (taken.length < count)
    taken.push(String(await queue.take({ signal: AbortSignal.timeout(20_000) })))
  return taken.sort()
}

let server: ApacheServer | undefined
let directory: string | undefined

test.before(async () => {
  if (missing !== undefined) return
  const roots = Object.entries(ROOTS).map(([root, [count, at]]) => agesBelow(root, count, at))
  const tree = agedTree({
    ...Object.assign({}, ...roots),
    '/stale/store': { created: LAST },
    '/unaware/store': { created: LAST },
    '/unaware/topic/topic-messages': { created: LAST },
    '/cut/store': { created: HIGH - 50 },
    '/cut/topic/topic-messages': { created: HIGH - 50 },
    '/round/log': { created: LAST - 3 },
    '/late/log': { created: LAST - 1 },
    ...oldItems('/requeued', 'item-0500-'),
    ...oldItems('/delayed', 'item-0500-after-1-'),
    '/gap/topic-messages': { created: LAST },
    '/listed': { created: LAST },
    '/held': { created: LAST - 1, acl: ACL },
    '/crowded': { created: LAST },
    '/crowded/child': {},
    '/number': { version: -1 },
  })
  directory = mkdtempSync(join(tmpdir(), 'vivarium-old-age-'))
  mkdirSync(join(directory, 'version-2'))
  const file = join(directory, 'version-2', `snapshot.${AGED_ZXID.toString(16)}`)
  writeFileSync(file, snapshotOf(tree.znodes, undefined, []))
  server = await startZooKeeper([`dataDir=${directory}`])
})

test.after.always(async () => {
  await server?.stop()
  if (directory !== undefined) rmSync(directory, { recursive: true, force: true })
})

async function open(t: ExecutionContext): Promise<Client> {
  const client = await connect(`127.0.0.1:${server?.port}`, { sessionTimeout: 60_000 })
  t.teardown(() => client.close())
  return client
}

for (const root of ['/before-switch', '/before-end', '/at-end']) {
  for (const [name, use] of Object.entries(USES))
    run(`${root}: ${name}`, async (t) => use(t, [await open(t), await open(t)], root))

  run(`${root}: a new client reads the store`, async (t) => {
    t.is((await new Store(await open(t), `${root}/store`).ready()).get('n'), 48)
  })
}

run('a numbered batch that comes late counts in its place, and a negative one never', async (t) => {
  const [client, late] = [await open(t), await open(t)]
  const store = new Store(client, '/stale/store')
  await store.set('n', 1)
  const commands = [['add', 'n', 10, 0, 0]]
  const data = JSON.stringify({ format: 1, session: 1, seen: 'a', commands })
  const batch = op.create('/stale/store/store-batch-', data, { sequential: true })
  t.like(await late.multi([batch, batch]), [
    { path: `/stale/store/store-batch-${LAST}` },
    { path: '/stale/store/store-batch--2147483648' },
  ])
  t.is(await store.add('n'), 12)
  t.is((await new Store(late, '/stale/store').ready()).get('n'), 12)
})

/**
 * Makes each object of that class deny that the sequence numbers are exhausted, until that method
 * is called without an argument.
 */
function makeUnaware(t: ExecutionContext, prototype: object, method: string): void {
  const original = Object.getOwnPropertyDescriptors(prototype)
  const told = new WeakSet<object>()
  t.teardown(() => void Object.defineProperties(prototype, original))
  Object.defineProperties(prototype, {
    isExhausted: {
      get() {
        return told.has(this)
      },
    },
    [method]: {
      value(number?: number) {
        if (number === undefined) told.add(this)
        return original[method]?.value.call(this, number)
      },
    },
  })
}

run('writers that learn of the end only from the server send their writes again', async (t) => {
  makeUnaware(t, ClientSource.prototype, 'markExhausted')
  makeUnaware(t, TopicSubscribers.prototype, 'onKept')
  const [one, two] = [await open(t), await open(t)]
  const store = new Store(one, '/unaware/store')
  const messages = await new Topic(two, '/unaware/topic').subscribe().ready()
  for (let n = 1; n <= 3; n++) {
    await new Topic(one, '/unaware/topic').publish(n)
    t.is((await messages.next()).value, n)
  }
  // A batch with the last number is there already.
  const data = JSON.stringify({ format: 1, session: 1, seen: 'a', commands: [] })
  await store.ready()
  await two.create('/unaware/store/store-batch-', data, { sequential: true })
  t.deepEqual([await store.add('n'), await store.add('n')], [1, 2])
})

run('a store and a topic lose nothing while connections break at the switch', async (t) => {
  const clients = [await open(t), await open(t), await open(t)]
  const messages = await new Topic<number>(clients[0]!, '/cut/topic').subscribe().ready()
  const sums: number[] = []
  const write = async (client: Client, index: number): Promise<void> => {
    const [store, topic] = [new Store(client, '/cut/store'), new Topic(client, '/cut/topic')]
    for (let round = 0; round < 40; round++) {
      const writing = Promise.all([store.add('n'), store.set('large', 'x'.repeat(20_000))])
      if (round % 10 === index) setImmediate(() => linkOf(client).move())
      const [sum] = await writing
      sums.push(sum)
      await topic.publish(sum)
    }
  }
  await Promise.all(clients.map(write))
  const received = new Set<number>()
  for await (const sum of messages) if (received.add(sum).size === sums.length) break
  t.deepEqual([new Set(sums).size, Math.max(...sums), Math.max(...received)], [120, 120, 120])
})

run('a subscriber is told of an unnumbered message that was gone too soon', async (t) => {
  const [client, other] = [await open(t), await open(t)]
  let gaps = 0
  const messages = await new Topic(client, '/gap').subscribe({ onMissed: () => gaps++ }).ready()
  const topic = new Topic(other, '/gap')
  await topic.publish(1)
  t.is((await messages.next()).value, 1)
  const [marker, kept] = [(await other.getData('/gap/topic-messages')).data, '/gap/topic-messages']
  const gone = `${kept}/kept-by-1-1`
  await other.multi([op.setData(kept, marker), op.create(gone, '2'), op.delete(gone)])
  await topic.publish(3)
  t.deepEqual([(await messages.next()).value, gaps], [3, 1])
})

run('a client does not list a folder again for each child after its last number', async (t) => {
  const client = await open(t)
  const store = new Store(client, '/listed')
  await store.add('n')
  const link = linkOf(client)
  const send = link.send.bind(link)
  let listings = 0
  link.send = (request, receiver) => {
    listings += Number(JSON.stringify(request).includes('"getChildren'))
    return send(request, receiver)
  }
  for (let round = 0; round < 50; round++) await store.add('n')
  t.true(listings < 10, `${listings} listings`)
})

run('new holders wait for the last numbered one, and the znode keeps its ACL', async (t) => {
  const [one, two] = [await open(t), await open(t)]
  const held = await new Semaphore(one, '/held', 2).acquire()
  const { data } = await one.getData('/held')
  t.is(await new Semaphore(two, '/held', 2).tryAcquire(), undefined)
  const waiting = new Semaphore(two, '/held', 2).acquire()
  await held.release()
  t.true((await waiting).token > held.token)
  t.deepEqual([(await one.getData('/held')).data, (await one.getACL('/held')).acl], [data, ACL])
})

run('an item that is requeued for ever outlasts the numbers of its log', async (t) => {
  const client = await open(t)
  const queue = new Queue(client, '/round')
  await queue.put('item', { id: 'item' })
  for (let round = 0; round < 5; round++) await (await queue.takeLocked()).requeue({ atEnd: true })
  t.is(String(await queue.take()), 'item')
  t.is(await queue.get('item'), undefined)
})

run('a delayed item with one of the last numbers becomes due', async (t) => {
  const queue = new Queue(await open(t), '/late')
  await queue.put('item', { delay: 50 })
  t.is(String(await queue.take()), 'item')
})

run('old items that are requeued together after the last number all stay', async (t) => {
  const queue = new Queue(await open(t), '/requeued')
  const items = await Promise.all(JOBS.map(() => queue.takeLocked()))
  await Promise.allSettled(items.map((item) => item.requeue({ atEnd: true })))
  t.deepEqual(await takeJobs(queue, JOBS.length), JOBS)
})

run('old delayed items that become due together after the last number all arrive', async (t) => {
  t.deepEqual(await takeJobs(new Queue(await open(t), '/delayed'), JOBS.length), JOBS)
})

run('a lock whose path has a persistent child names the cause of its end', async (t) => {
  await t.throwsAsync(new Lock(await open(t), '/crowded').acquire(), {
    code: 'OVERLOADED',
    message: /no more sequence numbers/,
  })
})

run('of two writes that have read the version −1, only one succeeds', async (t) => {
  const client = await open(t)
  const { stat } = await client.getData('/number')
  t.like(await replaceData(client, '/number', 'first', stat), { version: 0 })
  t.is(await replaceData(client, '/number', 'second', stat), undefined)
})
