/**
 * The rows of the size table. Each has a call that accepts a text, and the later steps that the
 * text must survive.
 */
import { strict as assert } from 'node:assert'
import { RateLimitStore } from '../../../lib/adapters/express-rate-limit.js'
import { SessionStore } from '../../../lib/adapters/express-session.js'
import { createStore } from '../../../lib/adapters/fastify-rate-limit.js'
import { KeyvStore } from '../../../lib/adapters/keyv.js'
import { ThrottlerStore } from '../../../lib/adapters/nestjs-throttler.js'
import { Deferred } from '../../../lib/app/api/deferred.js'
import { op } from '../../../lib/index.js'
import type { Coordinator, Shared } from '../../../lib/index.js'
import * as recipes from '../../../lib/recipes/index.js'
import { called, collect } from '../stage.js'
import { schema } from '../../schema.js'

export interface Place {
  readonly zk: Coordinator
  readonly shared: Shared
  /** A name that nobody else uses, and its path. Their length is the same in each run. */
  readonly name: string
  readonly path: string
}

type Step = (place: Place, text: string) => unknown

export interface SizeRow {
  /** Set for the rows with completed jobs. */
  readonly keepsJobs?: true
  /** Throws if the text is too long. */
  readonly accept: Step
  readonly later?: Step
  /**
   * Throws unless the text is stored, as `later` has left it. Without it, the text ends with its
   * session.
   */
  readonly verify?: Step
}

const HOUR_MS = 3_600_000
const RATE = { limit: 5, interval: HOUR_MS }
const ignore = (): void => undefined
const validate = (value: unknown): unknown => value

/** The difference between two large texts would take minutes to print. */
function same(found: unknown, text: string): void {
  assert(String(found) === text, `${String(found).slice(0, 20)}… is not the text`)
}

async function until({ zk }: Place, condition: () => Promise<boolean>): Promise<void> {
  while (!(await condition())) await new Promise<void>((resolve) => zk.clock.setTimer(20, resolve))
}

/** On a busy machine, the largest value takes longer than an adapter's default timeout. */
const PATIENT = { timeout: 60_000 }

/** What the text is to an item. */
type Part = 'value' | 'id' | 'key' | 'name'

function queueRow(api: 'Queue' | 'SharedQueue', part: Part): SizeRow {
  const queueOf = ({ zk, shared, name, path }: Place, text: string) =>
    api === 'Queue'
      ? new recipes.Queue<Coordinator>(zk, part === 'name' ? `${path}${text}` : path)
      : shared.queue(part === 'name' ? name + text : name)
  const itemOf = (text: string) => ({ value: 'v', id: 'i', key: 'k', [part]: text })
  const verify: Step = async (place, text) => {
    const queue = queueOf(place, text)
    const { value, id, key } = itemOf(text)
    const listed = [
      await queue.get(id),
      ...(await collect<recipes.ListedItem<unknown>>(queue.list('dead'))),
    ]
    const items = [...listed, ...(await queue.deadLetters())]
    assert.equal(items.length, 3)
    for (const item of items)
      same(
        [(item as { value?: unknown }).value ?? item?.data, item?.id, item?.key],
        String([value, id, key]),
      )
  }
  return {
    accept: (place, text) => {
      const { value, id, key } = itemOf(text)
      return queueOf(place, text).put(value, { id, key })
    },
    later: async (place, text) => {
      const queue = queueOf(place, text)
      const { value, id, key } = itemOf(text)
      await queue.put(value, { id, key, replace: true })
      assert.equal((await collect<unknown>(queue.list('waiting'))).length, 1)
      if (queue instanceof recipes.Queue) {
        await (await queue.takeLocked()).requeue({ atEnd: true })
        await (await queue.takeLocked()).requeue({ delay: 10 })
        await (await queue.takeLocked()).requeue({ delay: HOUR_MS })
        await queue.put(value, { id, key, replace: true })
        await (await queue.takeLocked()).requeue({ delay: HOUR_MS })
        assert(await queue.runNow(id))
        await (await queue.takeLocked()).bury(new Error('€'.repeat(10_000)))
        assert.equal(await queue.retryAll(), 1)
      }
      let runs = 0
      const job = (): never => {
        runs += 1
        throw new Error('€'.repeat(10_000))
      }
      const [rules, ending] = [{ attempts: 2, retryDelay: 1 }, new AbortController()]
      const working = queue instanceof recipes.Queue ? undefined : queue.work(job, rules)
      if (queue instanceof recipes.Queue)
        queue.consume(job, { ...rules, signal: ending.signal, onError: ignore }).catch(ignore)
      const buriedAfter = async (count: number): Promise<void> => {
        await until(place, async () => runs > count || (await queue.counts()).dead === 1)
        assert.equal(runs, count, 'the job has run more often than its attempts allow')
      }
      try {
        await buriedAfter(2)
        await (await queue.deadLetters())[0]!.retry()
        await buriedAfter(4)
        assert.equal(await queue.retryAll(), 1)
        await buriedAfter(6)
      } finally {
        ending.abort()
        await working?.stop()
      }
    },
    verify,
  }
}

/** A job is cancelled while it runs. Another one reports progress, is retried, and is kept. */
function outcomeRow(part: Part | 'result' | 'progress'): SizeRow {
  const queueOf = ({ shared, name }: Place, text: string) =>
    shared.queue<string>(part === 'name' ? name + text : name).withResults<string>()
  const jobOf = (text: string) => ({
    value: 'v',
    id: 'i',
    key: 'k',
    result: 'r',
    progress: 'p',
    [part]: text,
  })
  const put: Step = (place, text) => {
    const { value, id, key } = jobOf(text)
    return queueOf(place, text).put(value, { id, key })
  }
  const take = (place: Place, text: string) =>
    new recipes.Queue<Coordinator>(place.zk, queueOf(place, text).path).takeLocked()
  const complete: Step = async (place, text) => {
    const [queue, { id, result, progress }] = [queueOf(place, text), jobOf(text)]
    await using _ = queue.work(
      (_value, item) => {
        item.progress(progress)
        assert.equal(item.attempt, 2)
        return result
      },
      { keepCompleted: { count: 10 }, retryDelay: () => 1 },
    )
    same(await queue.result(id), result)
  }
  return {
    keepsJobs: true,
    accept: async (place, text) => {
      await put(place, text)
      if (part === 'progress') {
        const item = await take(place, text)
        item.progress(text)
        await item.done()
      }
      // A result is refused only after its job has ended.
      if (part === 'result') await complete(place, text)
    },
    later: async (place, text) => {
      const [queue, { id, progress }] = [queueOf(place, text), jobOf(text)]
      await put(place, text)
      const item = await take(place, text)
      item.progress(progress)
      // In this process, `get` would also show progress that is not stored.
      await until(place, async () => (await queue.get(id))?.progress === progress)
      assert(await queue.cancel(id, { running: true }))
      await until(place, async () => item.signal.aborted)
      await item[Symbol.asyncDispose]()
      await queue.clear('completed')
      await put(place, text)
      await complete(place, text)
    },
    verify: async (place, text) => {
      const [queue, { id, key, result, progress }] = [queueOf(place, text), jobOf(text)]
      same(await queue.result(id), result)
      // The value is left out if it does not fit beside the result.
      for (const job of [await queue.get(id), (await collect(queue.list('completed')))[0]]) {
        assert(job?.state === 'completed')
        same([job.id, job.key, job.result, job.progress], String([id, key, result, progress]))
      }
    },
  }
}

/** A schedule puts a job, which is kept. Then it is removed, stored again, and changed. */
function scheduleRow(part: Part): SizeRow {
  const queueOf = ({ shared, name }: Place, text: string) =>
    shared.queue<string>(part === 'name' ? name + text : name)
  const partsOf = (text: string) => ({ value: 'v', id: 'i', key: 'k', [part]: text })
  const store = (place: Place, text: string, every = 1000): Promise<boolean> => {
    const { value, id, key } = partsOf(text)
    return queueOf(place, text).schedule(id, { every }, value, { key })
  }
  return {
    keepsJobs: true,
    accept: store,
    later: async (place, text) => {
      const [queue, { value, id }] = [queueOf(place, text), partsOf(text)]
      const started = new Deferred<string>()
      await using _ = queue.work(
        (given, item) => {
          started.resolve(item.id!)
          return given
        },
        { keepCompleted: { count: 10 } },
      )
      same(await queue.result(await started.promise), value)
      assert(await queue.unschedule(id))
      for (const every of [HOUR_MS, 2 * HOUR_MS]) assert(await store(place, text, every))
    },
    verify: async (place, text) => {
      const [[found], { value, id, key }] = [await queueOf(place, text).schedules(), partsOf(text)]
      same([found?.value, found?.id, found?.key], String([value, id, key]))
      assert.equal(await store(place, text, 2 * HOUR_MS), false)
    },
  }
}

function storeRow(
  api: 'Store' | 'SharedStore',
  part: Exclude<Part, 'id'>,
  write: 'set' | 'update' | 'add' | 'getOrLoad',
): SizeRow {
  const storeOf = async ({ zk, shared, name, path }: Place, text: string) =>
    api === 'Store'
      ? new recipes.Store(zk, part === 'name' ? path + text : path).ready()
      : shared.store(part === 'name' ? name + text : name)
  const entryOf = (text: string) => ({ key: 'k', value: '1', [part]: text })
  const accept: Step = async (place, text) => {
    const [store, { key, value }] = [await storeOf(place, text), entryOf(text)]
    if (write === 'add') await store.add(key, 1)
    else if (write === 'getOrLoad' && 'getOrLoad' in store) await store.getOrLoad(key, () => value)
    else await (write === 'set' ? store.set(key, value) : store.update(key, () => value))
  }
  return {
    accept,
    later: async (place, text) => {
      const [store, { key }] = [await storeOf(place, text), entryOf(text)]
      assert(await store.delete(key))
      await accept(place, text)
      assert(await store.touch(key, { ttl: HOUR_MS }))
      await store.update(key, (value) => value)
      let others = 0
      await untilCheckpoint(place, store.path, () =>
        store.set(`other ${others++ % 4}`, 'o'.repeat(100_000)),
      )
    },
    verify: async (place, text) => {
      const [store, { key, value }] = [await storeOf(place, text), entryOf(text)]
      same(await store.get(key), value)
      same(new Map(await store.entries()).get(key), value)
    },
  }
}

/** Writes until a checkpoint has replaced the batches that exist now. */
async function untilCheckpoint(
  place: Place,
  path: string,
  write: () => Promise<unknown>,
): Promise<void> {
  const batches = async (): Promise<string[]> =>
    (await place.zk.getChildren(path)).children.filter((name) => name.includes('-batch-'))
  const before = await batches()
  let writes = 0
  await until(place, async () => {
    assert((writes += 1) < 100, 'the store is not compacted')
    await write()
    return !(await batches()).some((name) => before.includes(name))
  })
}

function limitRow(
  limiterOf: (
    place: Place,
    text: string,
  ) => Promise<recipes.RateLimiter> | ReturnType<Shared['limit']>,
  keyOf = (text: string) => text,
): SizeRow {
  return {
    accept: async (place, text) => (await limiterOf(place, text)).consume(keyOf(text)),
    later: async (place, text) => {
      const limiter = await limiterOf(place, text)
      await limiter.reset(keyOf(text))
      await limiter.consume(keyOf(text), 3)
      await limiter.refund(keyOf(text))
    },
    verify: async (place, text) =>
      assert.equal(
        (await (await limiterOf(place, text)).peek(keyOf(text))).remaining,
        RATE.limit - 2,
      ),
  }
}

function keyvRow(
  entryOf: (text: string) => { key: string; value: string },
  isMany = false,
): SizeRow {
  const storeOf = ({ zk, path }: Place): KeyvStore =>
    new KeyvStore(zk, path, PATIENT).on('error', ignore)
  return {
    accept: async (place, text) => {
      const [store, entry] = [storeOf(place), entryOf(text)]
      const results = isMany
        ? await store.setMany([entry])
        : [await store.set(entry.key, entry.value)]
      if (results?.[0] === false)
        throw Object.assign(new Error('not cached'), { code: 'DATA_TOO_LARGE' })
    },
    verify: async (place, text) => {
      const [store, { key, value }] = [storeOf(place), entryOf(text)]
      same(await store.get(key), value)
      same(await collect(store.iterator()), String([key, value]))
    },
  }
}

function loginRow(entryOf: (text: string) => { id: string; name: string }): SizeRow {
  const loginOf = (text: string) => ({ name: entryOf(text).name, cookie: {} })
  return {
    accept: ({ zk, path }, text) =>
      called((done) =>
        new SessionStore(zk, path, PATIENT).set(entryOf(text).id, loginOf(text), done),
      ),
    later: ({ zk, path }, text) =>
      called((done) =>
        new SessionStore(zk, path, PATIENT).touch(entryOf(text).id, loginOf(text), done),
      ),
    verify: async ({ zk, path }, text) => {
      const [store, { id, name }] = [new SessionStore(zk, path, PATIENT), entryOf(text)]
      same((await called<{ name: string }>((done) => store.get(id, done))).name, name)
      same((await store.all()).find((login) => login.id === id)?.name, name)
    },
  }
}

function dataRow(accept: Step): SizeRow {
  return {
    accept,
    verify: async ({ zk, path }, text) => {
      same((await zk.getData(path)).data, text)
      same(((await zk.multiRead([op.getData(path)]))[0] as { data: Buffer }).data, text)
      const cache = await new recipes.Cache(zk, path).ready()
      same(cache.get(path)?.data, text)
      cache.close()
    },
  }
}

/** The subscriber must exist before the message, so `later` publishes again. */
function topicRow(part: 'value' | 'name'): SizeRow {
  const topicOf = ({ shared, name }: Place, text: string) =>
    shared.topic(part === 'name' ? name + text : name)
  const valueOf = (text: string): string => (part === 'name' ? 'v' : text)
  return {
    accept: (place, text) => topicOf(place, text).publish(valueOf(text)),
    later: async (place, text) => {
      const [topic, heard] = [topicOf(place, text), new Deferred<unknown>()]
      await using running = topic.subscribe((value) => heard.resolve(value))
      await running.ready()
      await topic.publish(valueOf(text))
      same(await heard.promise, valueOf(text))
    },
  }
}

/** A second call must wait for the first, and get the lock after it. */
function lockRow(
  hold: (place: Place, text: string, run: () => unknown) => Promise<unknown>,
): SizeRow {
  return {
    accept: (place, text) => hold(place, text, ignore),
    later: (place, text) => Promise.all([1, 2].map(() => hold(place, text, () => place.zk.sync()))),
  }
}

/** A job's name is accepted if the job starts. */
function jobRow(start: (place: Place, name: string, job: () => void) => AsyncDisposable): SizeRow {
  const run: Step = async (place, text) => {
    const started = new Deferred<void>()
    await using _ = start(place, place.name + text, () => started.resolve())
    await started.promise
  }
  return { accept: run, later: run }
}

/** The path of a recipe is accepted if its first use works. */
function pathRow(use: (zk: Coordinator, path: string) => Promise<unknown>, later = use): SizeRow {
  return {
    accept: ({ zk, path }, text) => use(zk, path + text),
    later: ({ zk, path }, text) => later(zk, path + text),
  }
}

function hitsOf({ zk, path }: Place): RateLimitStore {
  const store = new RateLimitStore(zk, path)
  store.init({ windowMs: HOUR_MS })
  return store
}

const throttle = ({ zk, path }: Place, key: string) =>
  new ThrottlerStore(zk, path).increment(key, HOUR_MS, 1, HOUR_MS, 'default')
const fastifyOf = ({ zk, path }: Place) => new (createStore(zk, path))({})
const configOf = ({ zk, path }: Pick<Place, 'zk' | 'path'>) =>
  new recipes.Config<unknown, Coordinator>(zk, path, { validate: schema(validate), initial: '' })
const setOf = ({ zk, path }: Pick<Place, 'zk' | 'path'>) =>
  new recipes.ConfigSet<Coordinator>(zk, path, { ready: true })
const groupOf = ({ zk, path }: Pick<Place, 'zk' | 'path'>) =>
  new recipes.GroupMembership<Coordinator>(zk, path)
const settingsOf = ({ shared, name }: Place, suffix = '') =>
  shared.settings(name + suffix, { initial: '' })
const verifyConfig: Step = async (place, text) => same(await configOf(place).ready(), text)
const verifySet: Step = async (place, text) => same((await setOf(place).ready())['a'], text)
const verifySettings: Step = async (place, text) => same((await settingsOf(place)).value, text)
const showsMember: Step = async (place, text) =>
  same(
    [...(await groupOf(place).ready()).members.values()].map(({ metadata }) => metadata),
    text,
  )

export const ROWS: Readonly<Record<string, SizeRow>> = {
  'Queue.put: value': queueRow('Queue', 'value'),
  'Queue.put: id': queueRow('Queue', 'id'),
  'Queue.put: key': queueRow('Queue', 'key'),
  'Queue.constructor: path': queueRow('Queue', 'name'),
  'SharedQueue.put: value': queueRow('SharedQueue', 'value'),
  'SharedQueue.put: id': queueRow('SharedQueue', 'id'),
  'SharedQueue.put: key': queueRow('SharedQueue', 'key'),
  'SharedQueue.add: value': {
    ...queueRow('SharedQueue', 'value'),
    accept: ({ shared, name }, text) => shared.queue(name).add(text, { id: 'i', key: 'k' }),
  },
  'SharedQueue.addAll: value': {
    ...queueRow('SharedQueue', 'value'),
    accept: ({ shared, name }, value) => shared.queue(name).addAll([{ value, id: 'i', key: 'k' }]),
  },
  'Job.update: value': {
    ...queueRow('SharedQueue', 'value'),
    async accept({ shared, name }, text) {
      const queue = shared.queue(name)
      let worker: { stop(): Promise<void> } | undefined
      await queue.add('v', { id: 'i', key: 'k' })
      await new Promise((resolve, reject) => {
        worker = queue.work((_, job) =>
          job
            .update(text)
            .then(resolve, reject)
            .then(() => job.requeue({ delay: HOUR_MS })),
        )
      }).then(
        () => worker!.stop(),
        (error: unknown) => worker!.stop().then(() => Promise.reject(error)),
      )
      await queue.runNow('i')
    },
  },
  'Shared.queue: name': queueRow('SharedQueue', 'name'),
  'Queue.consume SharedQueue.work: result': outcomeRow('result'),
  'QueueItem.progress: value': outcomeRow('progress'),
  'SharedQueue.put: value of a kept job': outcomeRow('value'),
  'SharedQueue.put: id of a kept job': outcomeRow('id'),
  'SharedQueue.put: key of a kept job': outcomeRow('key'),
  'Shared.queue: name, with a kept job': outcomeRow('name'),
  'Queue.schedule SharedQueue.schedule: value': scheduleRow('value'),
  'SharedQueue.schedule: id': scheduleRow('id'),
  'SharedQueue.schedule: key': scheduleRow('key'),
  'Shared.queue: name, with a schedule': scheduleRow('name'),
  'QueueItem.bury: error': {
    accept: async ({ zk, path }, text) => {
      const queue = new recipes.Queue<Coordinator>(zk, path)
      await queue.put('')
      await (await queue.takeLocked()).bury(text)
    },
    verify: async ({ zk, path }, text) => {
      const [letter] = await new recipes.Queue<Coordinator>(zk, path).deadLetters()
      same(letter?.error.slice(0, 100), text.slice(0, 100))
    },
  },

  'Store.set: value': storeRow('Store', 'value', 'set'),
  'Store.set: key': storeRow('Store', 'key', 'set'),
  'Store.update: value': storeRow('Store', 'value', 'update'),
  'Store.add: key': storeRow('Store', 'key', 'add'),
  'Store.constructor: path': storeRow('Store', 'name', 'set'),
  'SharedStore.set: value': storeRow('SharedStore', 'value', 'set'),
  'SharedStore.update: key': storeRow('SharedStore', 'key', 'update'),
  'SharedStore.getOrLoad: key': storeRow('SharedStore', 'key', 'getOrLoad'),
  'SharedStore.add: key': storeRow('SharedStore', 'key', 'add'),
  'Shared.store: name': storeRow('SharedStore', 'name', 'set'),
  'RateLimiter.consume: key': limitRow(({ zk, path }) =>
    new recipes.RateLimiter(zk, path, RATE).ready(),
  ),
  'RateLimiter.constructor: path': limitRow(
    ({ zk, path }, text) => new recipes.RateLimiter(zk, path + text, RATE).ready(),
    () => 'k',
  ),
  'SharedLimit.consume: key': limitRow(({ shared, name }) => shared.limit(name, RATE)),
  'Shared.limit: name': limitRow(
    ({ shared, name }, text) => shared.limit(name + text, RATE),
    () => 'k',
  ),

  'KeyvStore.set: value': keyvRow((value) => ({ key: 'k', value })),
  'KeyvStore.set: key': keyvRow((key) => ({ key, value: 'v' })),
  'KeyvStore.setMany: value': keyvRow((value) => ({ key: 'k', value }), true),
  'SessionStore.set: value': loginRow((name) => ({ id: 'i', name })),
  'SessionStore.set: id': loginRow((id) => ({ id, name: 'n' })),
  'RateLimitStore.increment: key': {
    accept: (place, key) => hitsOf(place).increment(key),
    verify: async (place, key) => assert.equal((await hitsOf(place).get(key))?.totalHits, 1),
  },
  'ThrottlerStore.{constructor,increment}: key': {
    accept: throttle,
    verify: async (place, key) => assert.ok((await throttle(place, key)).isBlocked),
  },
  'FastifyStore.incr: key': {
    accept: (place, key) => called((done) => fastifyOf(place).incr(key, done, HOUR_MS, RATE.limit)),
    verify: async (place, key) =>
      assert.equal(
        (await called<{ current: number }>((done) => fastifyOf(place).read(key, done))).current,
        1,
      ),
  },

  'Topic.publish SharedTopic.publish: value': topicRow('value'),
  'Shared.topic: name': topicRow('name'),
  'SharedSettings.set: value': {
    accept: async (place, text) => (await settingsOf(place)).set(text),
    later: async (place) => (await settingsOf(place)).update((value) => value),
    verify: verifySettings,
  },
  'SharedSettings.update: value': {
    accept: async (place, text) => (await settingsOf(place)).update(() => text),
    verify: verifySettings,
  },
  'Shared.settings: name': {
    accept: async (place, text) => (await settingsOf(place, text)).set('v'),
    verify: async (place, text) => same((await settingsOf(place, text)).value, 'v'),
  },
  'Config.set: value': {
    accept: (place, text) => configOf(place).set(text),
    later: (place) => configOf(place).update((value) => value),
    verify: verifyConfig,
  },
  'Config.update: value': {
    accept: (place, text) => configOf(place).update(() => text),
    verify: verifyConfig,
  },
  'ConfigSet.change: value': {
    accept: (place, a) => setOf(place).change({ a }),
    later: (place, a) => setOf(place).replace({ a }),
    verify: verifySet,
  },
  'ConfigSet.replace: value': {
    accept: (place, a) => setOf(place).replace({ a }),
    verify: verifySet,
  },
  'ConfigSet.change: name': {
    accept: (place, name) => setOf(place).change({ [name]: 1 }),
    later: async (place, name) => {
      await setOf(place).replace({})
      await setOf(place).replace({ [name]: 2 })
    },
    verify: async (place, name) => assert.equal((await setOf(place).ready())[name], 2),
  },

  'Shared.lock: name': lockRow(({ shared, name }, text, run) => shared.lock(name + text, run)),
  'Locks.request: name': lockRow(({ zk, path }, text, run) =>
    new recipes.Locks(zk, path).request(text, run),
  ),
  'Lock.constructor: path': lockRow(({ zk, path }, text, run) =>
    new recipes.Lock<Coordinator>(zk, path + text).with(run),
  ),
  'SimpleLock.constructor: path': lockRow(({ zk, path }, text, run) =>
    new recipes.SimpleLock<Coordinator>(zk, path + text).with(run),
  ),
  'Semaphore.constructor: path': lockRow(({ zk, path }, text, run) =>
    new recipes.Semaphore<Coordinator>(zk, path + text, 1).with(run),
  ),
  'ReadWriteLock.constructor: path': lockRow(({ zk, path }, text, run) =>
    new recipes.ReadWriteLock<Coordinator>(zk, path + text).write.with(run),
  ),
  'Shared.singleton singleton: name': jobRow(({ shared }, name, job) =>
    shared.singleton(name, job),
  ),
  'Shared.shards shards: name': jobRow(({ shared }, name, job) => shared.shards(name, 1, job)),
  'Shared.schedule schedule: name': {
    accept: ({ shared, name }, text) => shared.schedule(name + text, '0 0 1 1 *', ignore).stop(),
    later: async (place, text) => {
      const [{ shared }, name] = [place, place.name + text]
      await using _ = shared.schedule(name, '0 0 1 1 *', () =>
        Promise.reject(new Error('€'.repeat(10_000))),
      )
      await until(place, async () => (await shared.scheduleState(name)) !== undefined)
      await shared.requestRun(name)
      await until(place, async () =>
        JSON.stringify(await shared.scheduleState(name)).includes('€€'),
      )
    },
    verify: async ({ shared, name }, text) => assert(await shared.scheduleState(name + text)),
  },
  'LeaderElection.campaign: data': {
    accept: ({ zk, path }, data) =>
      new recipes.LeaderElection<Coordinator>(zk, path).campaign({ data }),
    later: async ({ zk, path }, data) => {
      using election = new recipes.LeaderElection<Coordinator>(zk, path)
      await election.ready()
      same(election.leader()?.data, data)
    },
  },
  'GroupMembership.join: metadata': {
    accept: (place, text) => groupOf(place).join(text),
    later: showsMember,
  },
  'GroupMembership.join: name': {
    accept: (place, name) => groupOf(place).join(0, { name }),
    later: async (place, name) => assert((await groupOf(place).ready()).members.has(name)),
  },
  'Membership.update: metadata': {
    accept: async (place, text) => (await groupOf(place).join(0)).update(text),
    later: showsMember,
  },
  'PersistentEphemeral.{constructor,update}: data': {
    accept: async ({ zk, path }, text) => {
      const znode = new recipes.PersistentEphemeral<Coordinator>(zk, path, '')
      await znode.ready()
      await znode.update(text)
    },
    later: async (place, text) => {
      const { zk, path } = place
      await zk.delete(path)
      await until(place, async () => (await zk.exists(path)) !== null)
      same((await zk.getData(path)).data, text)
    },
  },
  'Rendezvous.offer: data': {
    accept: ({ zk, path }, text) =>
      new recipes.Rendezvous(zk, path).offer(text, { ephemeral: false }),
    verify: async ({ zk, path }, text) =>
      same((await new recipes.Rendezvous(zk, path).wait()).data, text),
  },

  'Barrier.constructor: path': pathRow(
    (zk, path) => new recipes.Barrier(zk, path).close(),
    (zk, path) =>
      Promise.all([new recipes.Barrier(zk, path).wait(), new recipes.Barrier(zk, path).open()]),
  ),
  'DoubleBarrier.constructor: path': pathRow(async (zk, path) => {
    const members = [1, 2].map(() => new recipes.DoubleBarrier(zk, path, 2))
    await Promise.all(members.map((member) => member.enter()))
    await Promise.all(members.map((member) => member.leave()))
  }),
  'Counter.constructor: path': pathRow(
    (zk, path) => new recipes.Counter(zk, path).add(1),
    (zk, path) => Promise.all([1, 2, 3].map((n) => new recipes.Counter(zk, path).add(n))),
  ),
  'Config.constructor: path': pathRow(
    (zk, path) => configOf({ zk, path }).set('v'),
    (zk, path) => configOf({ zk, path }).update(() => 'w'),
  ),
  'ConfigSet.constructor: path': pathRow(
    (zk, path) => setOf({ zk, path }).change({ a: 1 }),
    (zk, path) => setOf({ zk, path }).replace({ a: 2 }),
  ),
  'GroupMembership.constructor: path': pathRow(async (zk, path) =>
    (await groupOf({ zk, path }).join(0)).update(1),
  ),
  'LeaderElection.constructor: path': pathRow(async (zk, path) =>
    (await new recipes.LeaderElection<Coordinator>(zk, path).campaign()).resign(),
  ),
  'Locks.constructor: path': pathRow((zk, path) =>
    new recipes.Locks(zk, path).request('a', ignore),
  ),
  'Rendezvous.constructor: path': pathRow(
    (zk, path) => new recipes.Rendezvous(zk, path).offer('v'),
    (zk, path) => new recipes.Rendezvous(zk, path).wait(),
  ),
  'Topic.constructor: path': pathRow(
    (zk, path) => new recipes.Topic(zk, path).publish(0),
    async (zk, path) => {
      const topic = new recipes.Topic(zk, path)
      await using messages = topic.subscribe()
      await messages.ready()
      await Promise.all([topic.publish(1), messages.next()])
    },
  ),

  'Coordinator.create: data': dataRow(({ zk, path }, text) => zk.create(path, text)),
  'Coordinator.createPath: data': dataRow(({ zk, path }, text) => zk.createPath(path, text)),
  'Coordinator.setData: data': dataRow(async ({ zk, path }, text) =>
    zk.setData(await zk.create(path), text),
  ),
  'Coordinator.multi Transaction.{create,setData,commit}: data': dataRow(({ zk, path }, text) =>
    zk.transaction().create(path).setData(path, text).commit(),
  ),
  'Coordinator.create: path': {
    accept: ({ zk, path }, text) => zk.create(path + text, 'v'),
    later: async ({ zk, path }, text) => {
      await zk.deleteRecursive(path + text)
      await zk.createPath(path + text)
      await zk.setData(path + text, 'v')
    },
    verify: async ({ zk, path, name }, text) => {
      same((await zk.getData(path + text)).data, 'v')
      assert((await zk.getChildren('/')).children.includes(name + text))
    },
  },
  'Coordinator.create: path with a sequence number': {
    accept: async ({ zk, path }, text) =>
      zk.create(`${await zk.create(path)}/${text}`, 'v', { sequential: true }),
    verify: async ({ zk, path }) =>
      same((await zk.getData(`${path}/${(await zk.getChildren(path)).children[0]}`)).data, 'v'),
  },
  'Coordinator.namespace: path': {
    accept: async ({ zk, path }, text) =>
      zk.namespace(await zk.create(path)).create(`/${text}`, 'v'),
    verify: async ({ zk, path }, text) =>
      same((await zk.namespace(path).getData(`/${text}`)).data, 'v'),
  },
  'Coordinator.setQuota: path': {
    accept: async ({ zk, path }, text) => zk.setQuota(await zk.create(path + text), { count: 5 }),
    verify: async ({ zk, path }, text) => assert.equal((await zk.getQuota(path + text))?.count, 5),
  },
  'Coordinator.setACL: id': {
    accept: async ({ zk, path }, text) =>
      zk.setACL(await zk.create(path), [
        { scheme: 'world', id: 'anyone', perms: 31 },
        { scheme: 'digest', id: `${text}:hash`, perms: 1 },
      ]),
    verify: async ({ zk, path }, text) => same((await zk.getACL(path)).acl[1]?.id, `${text}:hash`),
  },
}
