/** The rows of the cost table for a queue that has the others in each state. */
import { strict as assert } from 'node:assert'
import { Deferred } from '../../../lib/app/api/deferred.js'
import type { Coordinator } from '../../../lib/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import type { ListedItem, PutOnceOptions, QueueState } from '../../../lib/recipes/index.js'
import { compact } from '../../../lib/recipes/log/compaction.js'
import { lockPath } from '../../../lib/recipes/log/log-znodes.js'
import { OpenQueue } from '../../../lib/recipes/queue/stored/open-queue.js'
import { collect, finished } from '../stage.js'
import type { Bench } from './scenario.js'

const PATH = '/queues/jobs'
const HOUR_MS = 3_600_000
const STATES = ['waiting', 'blocked', 'delayed', 'failed', 'dead', 'running'] as const
/** The share of the others that is in each state but `running`. */
const SHARE = 0.2
/** The workers' concurrency bounds these, and a worker looks at all of them twice a second. */
const RUNNING = 100
const LISTED: readonly QueueState[] = ['waiting', 'delayed', 'dead', 'running']
/** Items with a lower number are taken first, so these pass the others. */
const FIRST = { priority: 0 }
const LAST = { priority: 9999 }

function countIn(state: string, names: readonly string[]): number {
  return state === 'running' ? RUNNING : SHARE * names.length
}

/**
 * The id of an item begins with its state. A blocked item waits for an earlier item with its key.
 */
async function fillQueue({ world, other, names, fill }: Bench): Promise<void> {
  const queue = new Queue(other, PATH)
  const put = (state: string, options?: object): Promise<unknown> =>
    fill(
      (name) => queue.put('0', { id: state + name, key: state + name, ...LAST, ...options }),
      countIn(state, names) / names.length,
    )
  for (const state of ['dead', 'failed']) await put(state)
  const ending = new AbortController()
  const options = { concurrency: 100, attempts: 2, retryDelay: HOUR_MS, signal: ending.signal }
  let rest = 2 * SHARE * names.length
  const consuming = queue.consume(
    (_, item) => {
      rest -= 1
      return item.id?.startsWith('dead') ? item.bury('no') : Promise.reject(new Error('not now'))
    },
    { ...options, onError: () => undefined },
  )
  await world.until(() => rest === 0, { timeout: HOUR_MS })
  await world.advance(1000)
  ending.abort()
  await finished(
    world,
    consuming.catch(() => undefined),
  )
  await put('running')
  await fill(() => queue.takeLocked(), RUNNING / names.length)
  await put('waiting')
  await put('blocked', { key: 'one key' })
  await put('delayed', { key: undefined, delay: HOUR_MS })
  // A periodic compaction would count against whichever call runs then. So this is the last one.
  const { log, copy } = OpenQueue.of(other, PATH)
  await world.advance(2000)
  await finished(world, compact(log, copy, undefined))
  await other.create(lockPath(log), '', { ephemeral: true })
  await world.advance(10_000)
}

function untilAborted(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => signal.addEventListener('abort', resolve))
}

export async function queue(bench: Bench): Promise<void> {
  const { world, zk, shared, names, one, all } = bench
  await fillQueue(bench)
  const jobs = new Queue<Coordinator>(zk, PATH)
  const named = shared.queue('jobs')
  const both = [
    ['Queue', jobs],
    ['SharedQueue', named],
  ] as const
  // The items in the middle are as far from the beginning of a scan as from its end.
  const used = new Map<string, number>()
  const idIn = (state: string): string => {
    used.set(state, (used.get(state) ?? countIn(state, names) / 2) + 1)
    return state + names[used.get(state)!]
  }

  const aboutOne = async (where: string): Promise<void> => {
    await one(`SharedQueue.add: ${where}`, () => named.add('0', LAST))
    await one(`SharedQueue.addAll: ${where}`, () =>
      named.addAll([{ value: '0', ...LAST }], { maxLength: 1e9 }),
    )
    for (const state of [...STATES, 'absent'])
      await one(`SharedQueue.remove: ${state} id, ${where}`, () => named.remove(idIn(state)))
    for (const [owner, calls] of both) {
      const put = (options: object) => calls.put('0', options as PutOnceOptions)
      const row = (call: string, what: string, run: () => unknown): Promise<unknown> =>
        one(`${owner}.${call}: ${what}, ${where}`, run)
      await row('put', 'plain', () => put(LAST))
      await row('put', 'with a delay', () => put({ ...LAST, delay: HOUR_MS }))
      await row('put', 'with a busy key', () => put({ ...LAST, key: 'one key' }))
      for (const state of [...STATES, 'absent']) {
        const replace = { ...LAST, replace: true }
        await row('put', `${state} id`, () => put({ ...LAST, id: idIn(state) }))
        await row('put', `replace ${state} id`, () => put({ ...replace, id: idIn(state) }))
        await row('get', `${state} id`, async () => {
          assert.equal((await calls.get(idIn(state))) === undefined, state === 'absent')
        })
        await row('cancel', `${state} id`, () => calls.cancel(idIn(state)))
        await row('runNow', `${state} id`, () => calls.runNow(idIn(state)))
      }
      await row('cancel', 'even if running', async () => {
        assert(await calls.cancel(idIn('running'), { running: true }))
      })
      await row('result', 'dead id', () =>
        assert.rejects(calls.result(idIn('dead')), { code: 'JOB_FAILED' }),
      )
      await row('pause', 'a full queue', () => calls.pause())
      await row('pause', 'for a duration', () => calls.pause({ duration: HOUR_MS }))
      await row('isPaused', 'a full queue', () => calls.isPaused())
      await row('resume', 'a full queue', () => calls.resume())
    }
  }
  // A process loads the jobs once, and then follows the log.
  await all('Queue.get: the first call of a process', () => jobs.get(idIn('waiting')))
  await aboutOne('in a producer')
  for (const [owner, calls] of both) {
    await one(`${owner}.counts`, () => calls.counts())
    for (const state of owner === 'Queue' ? LISTED : LISTED.slice(-1))
      await all(`${owner}.list: ${state}`, () => collect<unknown>(calls.list(state)))
  }

  const held = await one('Queue.takeLocked: the first', () => jobs.takeLocked())
  await aboutOne('in a consumer')
  await one('QueueItem.progress', () => held.progress(1))
  await one('QueueItem.done', () => held.done())
  await one('Queue.take', () => jobs.take())
  const disposed = await one('Queue.takeLocked', () => jobs.takeLocked())
  await one('QueueItem.[Symbol.asyncDispose]', () => disposed[Symbol.asyncDispose]())
  for (const options of [{}, { atEnd: true }, { delay: HOUR_MS }]) {
    const item = await jobs.takeLocked()
    await one(`QueueItem.requeue: ${JSON.stringify(options)}`, () => item.requeue(options))
  }
  const buried = await jobs.takeLocked()
  await one('QueueItem.bury', () => buried.bury('no'))

  // The consumer gets the job of the row, and stays busy with one of the others afterwards.
  for (const [owner, calls] of both) {
    for (const outcome of ['succeeds', 'is retried', 'is buried']) {
      const id = `${owner} ${outcome}`
      await calls.put('0', { ...FIRST, id })
      const [started, ending] = [new Deferred<void>(), new AbortController()]
      const job = async (_: unknown, item: { id: string | undefined }): Promise<void> => {
        if (item.id !== id) return void (await untilAborted(ending.signal))
        started.resolve()
        if (outcome !== 'succeeds') throw new Error('not now')
      }
      const rules = { attempts: outcome === 'is buried' ? 1 : 2, retryDelay: HOUR_MS }
      const title = `${owner}.${owner === 'Queue' ? 'consume' : 'work'}: a job that ${outcome}`
      let stop = (): unknown => undefined
      await one(title, () => {
        if (owner === 'SharedQueue') {
          const running = named.work(job, rules)
          stop = () => running.stop()
        } else {
          const running = jobs.consume(job, { ...rules, signal: ending.signal, onError() {} })
          stop = () => running.catch(() => undefined)
        }
        return started.promise
      })
      const stopping = stop()
      ending.abort()
      await finished(world, stopping)
    }
  }

  for (const [owner, calls] of both) {
    const [first, second] = await all<{ retry(): unknown; delete(): unknown }[]>(
      `${owner}.deadLetters`,
      () => calls.deadLetters(),
    )
    const letter = owner === 'Queue' ? 'DeadLetter' : 'SharedDeadLetter'
    await one(`${letter}.retry`, () => first!.retry())
    await one(`${letter}.delete`, () => second!.delete())
  }
  const endsWith = (digits: RegExp) => ({
    filter: ({ id }: ListedItem<unknown>) => digits.test(id ?? ''),
  })
  await all('SharedQueue.retryAll', () => named.retryAll(endsWith(/0$/)))
  await all('SharedQueue.clear', () => named.clear('dead', endsWith(/1$/)))
  await all('Queue.clear: dead', () => jobs.clear('dead', endsWith(/[2-5]$/)))
  await all('Queue.retryAll', () => jobs.retryAll())
  await all('Queue.clear: delayed', () => jobs.clear('delayed'))
  await all('Queue.clear: waiting', () => jobs.clear('waiting'))
  await all('Queue.{close,[Symbol.asyncDispose]}', () => jobs[Symbol.asyncDispose]())
}
