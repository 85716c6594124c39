/**
 * Reads a stored service through the public API, and runs its jobs. A release reads its own files
 * with this code, as far as it has the calls, and today's code must then find the same.
 */
import { createHash } from 'node:crypto'
import type * as Main from '../../../lib/index.js'
import type * as Recipes from '../../../lib/recipes/index.js'
import { eventually } from '../../support.js'
import { isSince } from './service-forms.js'
import { schema } from '../../schema.js'

/** The code that runs, and the version that writes or has written the data. */
export interface Release {
  readonly version: string
  readonly main: typeof Main
  readonly recipes: typeof Recipes
}

/** The values of each queue's jobs. A job that ran or awaited a retry counts as waiting. */
export type Jobs = Record<string, Record<'waiting' | 'delayed' | 'dead', string[]>>

export type Reading = Record<string, unknown>

/** The content of `expected.json`, for each form and for `backup` and `export`. */
export type Expected = Record<string, { writtenAt: number; jobs: Jobs; reading: Reading }>

/** A schema that is also a function which returns the value, as releases up to 0.9.0 need. */
export const ANY_VALUE = Object.assign(
  (value: unknown) => value,
  schema((value) => value),
)

export const YEAR_MS: number = 365 * 86_400_000
export const LOGIN = 'application:secret'
export const POISON = { attempts: 1, deaths: 2 } as const
/** Whether their retries and short delays are over depends on the time of the reading. */
export const TIMED_QUEUES: readonly string[] = ['/app/retries', '/app/due']

const JOB_FIELDS = ['id', 'key', 'priority', 'attempts', 'error', 'stack', 'progress', 'result']
const WAIT_MS = 60_000

export function limitOf(version: string): { limit: number; interval: number } {
  return { limit: 5, interval: isSince(version, '0.3.0') ? YEAR_MS : 86_400_000 }
}

/** Abbreviates a large value. */
export function textOf(data: Buffer | string): string {
  if (data.length < 100) return String(data)
  return `${data.length} bytes, SHA-256 ${createHash('sha256').update(data).digest('hex')}`
}

/** Waits until the sessions of the killed process have ended. */
export async function awaitExpiry(zk: Main.Session): Promise<void> {
  await zk.sync()
  await eventually('no ephemeral is left', () => zk.replica.status().ephemerals === 0, WAIT_MS)
}

/** With `isImported`, it leaves out the zxids and times, which an import assigns anew. */
export async function read(
  release: Release,
  zk: Main.Session,
  jobs: Jobs,
  isImported = false,
): Promise<Reading> {
  await zk.addAuth('digest', LOGIN)
  const reading: Reading = await readZnodes(zk, isImported)
  if (zk.existsSync('/app/counter')) Object.assign(reading, await readRecipes(release, zk))
  for (const [path, { waiting }] of Object.entries(jobs)) {
    const queue = new release.recipes.Queue(zk, path)
    reading[path] = {
      ...(await inspect(queue, isImported)),
      runs: await run(release, queue, waiting.length),
    }
    queue.close()
  }
  return reading
}

/** A field that the release lacks is left out, and one without a value is `null`. */
function fieldsOf(object: object, names: readonly string[]): Reading {
  const present = names.filter((name) => name in object)
  return Object.fromEntries(present.map((name) => [name, Reflect.get(object, name) ?? null]))
}

async function readZnodes(zk: Main.Session, isImported: boolean): Promise<Reading> {
  const names = (await zk.getChildren('/app/znodes')).children.toSorted()
  const history = isImported ? [] : ['czxid', 'mzxid', 'ctime', 'mtime']
  const znodes = []
  for (const name of [...names, 'container/child']) {
    const { data, stat } = await zk.getData(`/app/znodes/${name}`)
    const { acl } = await zk.getACL(`/app/znodes/${name}`)
    znodes.push({
      name,
      hex: data.toString('hex'),
      acl,
      ...fieldsOf(stat, ['version', ...history]),
    })
  }
  const quota = await zk.getQuota('/app/znodes')
  return { znodes, quota, next: await zk.create('/app/znodes/n-', '', { sequential: true }) }
}

async function readRecipes({ recipes, version }: Release, zk: Main.Session): Promise<Reading> {
  const config = new recipes.Config(zk, '/app/config', { validate: ANY_VALUE })
  await config.ready()
  await (await new recipes.Lock(zk, '/app/lock').acquire()).release()
  const reading: Reading = {
    counter: await new recipes.Counter(zk, '/app/counter').add(1),
    config: config.value,
  }
  if (isSince(version, '0.4.0')) {
    const state = await recipes.fetchScheduleState(zk, '/app/schedules/tick')
    reading.lastRun = state?.lastRun
  }
  if (isSince(version, '0.6.0')) {
    const schedules = await new recipes.Queue(zk, '/app/scheduled').schedules()
    reading.schedules = schedules.map((schedule) => ({ ...schedule, nextAt: undefined }))
  }
  if (!isSince(version, '0.2.0')) return reading
  const store = await new recipes.Store(zk, '/app/store').ready()
  const keys = ['user', 'bytes', 'deleted', 'visits', 'expiring', 'expired']
  reading.store = keys.map((key) => [key, store.get(key) ?? null])
  reading.nextVisit = await store.add('visits')
  const limiter = new recipes.RateLimiter(zk, '/app/limit', limitOf(version))
  reading.remaining = (await limiter.consume('ann')).remaining
  const topic = new recipes.Topic(zk, '/app/topic')
  const messages = await topic.subscribe().ready()
  await topic.publish('after')
  return { ...reading, message: (await messages.next()).value }
}

async function inspect(queue: Recipes.Queue, isImported: boolean): Promise<Reading> {
  const times = (...names: string[]): string[] => (isImported ? [] : names)
  const reading: Reading = {}
  if ('deadLetters' in queue) {
    reading.deadLetters = (await queue.deadLetters()).map((letter) => ({
      value: textOf(letter.data),
      ...fieldsOf(letter, [...JOB_FIELDS, ...times('time', 'createdAt')]),
    }))
  }
  const isTimed = TIMED_QUEUES.includes(queue.path)
  if ('counts' in queue && !isTimed) reading.counts = await queue.counts()
  if (!Reflect.has(queue, 'list')) return reading
  reading.isPaused = await queue.isPaused()
  const fields = [...JOB_FIELDS, ...times('createdAt', 'failedAt')]
  const list = async (state: 'waiting' | 'delayed' | 'dead' | 'completed'): Promise<Reading[]> => {
    const items = []
    for await (const item of queue.list(state as Recipes.QueueState))
      items.push({
        value: textOf(item.data),
        ...fieldsOf(item, isTimed ? fields : [...fields, 'dueAt']),
      })
    return items
  }
  if (queue.path === '/app/due') return reading
  const [waiting, delayed] = [await list('waiting'), await list('delayed')]
  if (isTimed) return { ...reading, pending: sortedBy('value', [...waiting, ...delayed]) }
  if (queue.path === '/app/reports') {
    reading.completed = await list('completed')
    reading.results = [await queue.result('march'), await queue.result('april')]
  }
  return { ...reading, waiting, delayed, dead: await list('dead') }
}

function sortedBy(field: string, items: Reading[]): Reading[] {
  const textIn = (item: Reading): string => JSON.stringify(item[field] ?? item.value)
  return items.toSorted((a, b) => textIn(a).localeCompare(textIn(b), 'en'))
}

/** Runs `count` jobs, and then a new one of the last priority, to show that no other is left. */
async function run({ version }: Release, queue: Recipes.Queue, count: number): Promise<unknown> {
  const runs: Reading[] = []
  const isPoison = queue.path === '/app/poison'
  if (isSince(version, '0.4.0')) {
    await queue.resume()
    await queue.runNow('own')
  }
  const stop = new AbortController()
  const retrying = isSince(version, '0.1.0') && { attempts: 3, retryDelay: 0 }
  const consuming = queue.consume(
    (data, item) =>
      void runs.push({ value: textOf(data), ...fieldsOf(item, ['id', 'key', 'attempt']) }),
    { signal: stop.signal, ...(isPoison ? POISON : retrying) },
  )
  const ended = consuming.catch(
    (error: unknown) => void (stop.signal.aborted || runs.push({ error })),
  )
  const deaths = async (): Promise<string[]> => {
    if (!isPoison) return []
    const errors = (await queue.deadLetters()).map(({ error }) => error)
    // Its crash has interrupted other jobs too, so it backs off if their records are there.
    if (isSince(version, '0.10.0'))
      for await (const { error = '' } of queue.list('delayed')) errors.push(error)
    return errors.map((error) => /\d+/.exec(error)?.[0] ?? error)
  }
  const isDone = async (): Promise<boolean> => runs.length + (await deaths()).length >= count
  await eventually(`the jobs of ${queue.path} have run`, isDone, WAIT_MS)
  if (runs.at(-1)?.error) throw runs.at(-1)!.error
  await queue.put('new', { priority: 9999 })
  await eventually('a new job has run', () => runs.at(-1)?.value === 'new', WAIT_MS)
  stop.abort()
  await ended
  runs.pop()
  if (isPoison) return { runs, deaths: await deaths() }
  if (queue.path !== '/app/retries') return runs
  // Retries keep their order only within a key, which an item tells since 0.4.0.
  return sortedBy(isSince(version, '0.4.0') ? 'key' : 'value', runs)
}

/** Reads what `writeShared` has written. */
export async function readShared(shared: Main.Shared): Promise<Reading> {
  const mails = shared.queue('mails')
  await eventually('no job runs', async () => (await mails.counts()).running === 0, WAIT_MS)
  const limit = shared.limit('logins', { limit: 5, interval: YEAR_MS })
  const reading = {
    cart: await shared.store('carts').get('ann'),
    logo: await shared.store('files').get('logo'),
    remaining: (await limit.consume('ann')).remaining,
    flags: (await shared.settings('flags', { initial: { isNew: false } })).value,
    counts: await mails.counts(),
    isDuplicateAdded: await mails.put('duplicate', { id: 'later' }),
  }
  const runs: Reading[] = []
  mails.work(
    (value, item) => void runs.push({ value, ...fieldsOf(item, ['id', 'key', 'attempt']) }),
  )
  await eventually('the jobs have run', () => runs.length === 3, WAIT_MS)
  return { ...reading, runs }
}
