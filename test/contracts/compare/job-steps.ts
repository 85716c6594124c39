/**
 * The steps of a random program that run callbacks: jobs of queues, holders of locks, and
 * schedules.
 */
import type { QueueItem } from '../../../lib/recipes/index.js'
import type { Coordinator } from '../../../lib/index.js'
import { outcomeOf } from './step.js'
import type { Call, Step } from './step.js'

const HOUR_MS = 3_600_000
const show = JSON.stringify

export async function waitingItems(step: Step): Promise<void> {
  const queue = step.stage.shared.queue<number>(step.name)
  let count = 0
  const put = (): Call => {
    const [id, value] = [step.pick('a', 'b', 'é/@'), ++count]
    const options = step.pick<object>(
      {},
      { id },
      { id },
      { key: id },
      { id, delay: HOUR_MS },
      { priority: step.pick(0, 5, -1) },
      { id: '' },
    )
    return [`queue.put(${value}, ${show(options)})`, () => queue.put(value, options)]
  }
  const change = (): Call => {
    const [id, value] = [step.pick('a', 'b', 'é/@'), ++count]
    const cancel: Call = [`queue.cancel(${id})`, () => queue.cancel(id)]
    if (!step.managesQueues) return cancel
    return step.pick<Call>(
      cancel,
      [`queue.put(${value}, replace ${id})`, () => queue.put(value, { id, replace: true })],
      [`queue.runNow(${id})`, () => queue.runNow(id)],
      [`queue.get(${id})`, () => queue.get(id).then((item) => item && [item.value, item.state])],
    )
  }
  for (const [puts, other] of step.times(2, 4, () => [step.times(1, 5, put), change()] as const)) {
    await step.together(...puts)
    await step.together(other)
    await step.together(['queue.counts()', () => queue.counts()])
  }
  const { waiting } = await queue.counts()
  const order: number[] = []
  await using _ = queue.work((value) => void order.push(value))
  await step.stage.until(() => order.length >= waiting)
  step.seen.set('order of the jobs', [...order])
}

const ENDINGS = [
  'resolves',
  'resolves',
  'fails once',
  'always fails',
  'calls done',
  'buries',
  'assigns',
] as const

export async function jobs(step: Step): Promise<void> {
  const { stage } = step
  const queue = stage.shared.queue<number>(step.name)
  const items = step.times(3, 10, () => ({
    ending: step.pick(...ENDINGS),
    key: step.pick(undefined, 'x', 'y'),
    ms: step.pick(0, 0, 3),
  }))
  const options = {
    concurrency: step.pick(1, 4),
    attempts: step.pick(1, 3),
    retryDelay: step.pick(0, 5),
  }
  const attempts = items.map((): unknown[] => [])
  const byKey: Record<string, number[]> = { x: [], y: [] }
  const ended = new Set<number>()
  const job = async (at: number, item: QueueItem<Coordinator>) => {
    const { ending, key, ms } = items[at]!
    attempts[at]!.push(item.attempt)
    if (key !== undefined) byKey[key]!.push(at)
    if (ms > 0) await stage.sleep(ms)
    if (ending === 'assigns')
      step.seen.set(
        'assignment of item.id',
        await outcomeOf(() => Object.assign(item, { id: at, key: at }).id === at),
      )
    const fails = ending === 'always fails' || (ending === 'fails once' && item.attempt === 1)
    if (!fails || item.attempt === options.attempts) ended.add(at)
    if (fails) throw new RangeError(`job ${at}`)
    if (ending === 'calls done') await item.done()
    if (ending === 'buries') await item.bury(new Error('buried'))
  }
  const work = () => step.as('worker', () => queue.work(step.watched('queue.work', job), options))
  const isWorkerFirst = step.pick(true, false)
  let running = isWorkerFirst ? work() : undefined
  if (isWorkerFirst) await stage.sleep(20)
  await step.together(
    ...items.map(({ key }, at): Call => [
      `queue.put(${at}, key ${key})`,
      () => queue.put(at, { key }),
    ]),
  )
  running ??= work()
  await stage.until(() => ended.size === items.length)
  await running.stop()
  const letters = (await queue.deadLetters()).map(({ value, error, attempts: count }) => [
    value,
    error,
    count,
  ])
  step.seen.set('attempts', attempts)
  step.seen.set('order within the keys', byKey)
  step.seen.set(
    'dead letters',
    letters.toSorted((left, right) => Number(left[0]) - Number(right[0])),
  )
  step.seen.set('errors of jobs', step.errors.toSorted())
  await step.together(['queue.counts()', () => queue.counts()])
}

/** Each job ends by arranging a call that concerns its own item. */
export async function afterJobs(step: Step): Promise<void> {
  const { stage } = step
  const { zk } = stage.shared
  const queue = stage.shared.queue<string>(step.name)
  const ids = step.times(12, 20, (at) => `feed ${at}`)
  const pauses = new Map(ids.map((id) => [id, step.pick(0, 1, 2, 3)]))
  const look = step.pick('put', 'exists')
  const isTimer = step.pick(true, false)
  const outcomes: unknown[] = []
  await Promise.all(ids.map((id) => queue.put(id, { id })))
  await using _ = queue.work(
    async (id, { path }) => {
      await stage.sleep(pauses.get(id)!)
      const call = async () => {
        outcomes.push(
          look === 'put'
            ? await queue.put(id, { id, delay: HOUR_MS })
            : (await zk.exists(path)) === null,
        )
      }
      if (isTimer) void stage.sleep(0).then(call)
      else zk.clock.afterTurn(() => void call())
    },
    { concurrency: 5 },
  )
  await stage.until(() => outcomes.length === ids.length)
  step.seen.set(
    `a later ${look} sees each job as finished`,
    outcomes.every((each) => each === true),
  )
}

export async function retryTimes(step: Step): Promise<void> {
  const { stage } = step
  if (!stage.isVirtual) return
  const queue = stage.shared.queue<number>(step.name)
  const delay = step.pick(0, 2000)
  const seconds: number[] = []
  const begunAt = stage.shared.zk.clock.mono()
  await queue.put(0, { delay })
  await using _ = queue.work(
    () => {
      seconds.push(Math.round((stage.shared.zk.clock.mono() - begunAt) / 1000))
      throw new Error('down')
    },
    { attempts: 3 },
  )
  await stage.until(() => seconds.length === 3)
  step.seen.set('seconds of the attempts', seconds)
}

export async function locks(step: Step): Promise<void> {
  const { shared, recipes } = step.stage
  const path = `/${step.name}`
  type Holder = (handle: { token: number }) => Promise<number>
  const [kind, hold] = step.pick<[string, (run: Holder) => Promise<unknown>]>(
    ['shared.lock', (run) => shared.lock(step.name, run)],
    ['Lock.with', (run) => new recipes.Lock(shared.zk, path).with(run)],
    ['Semaphore.with', (run) => new recipes.Semaphore(shared.zk, path, 1).with(run)],
    [
      'ReadWriteLock.write.with',
      (run) => new recipes.ReadWriteLock(shared.zk, path).write.with(run),
    ],
    ['Locks.request', (run) => new recipes.Locks(shared.zk, path).request('a', run)],
  )
  const order: number[] = []
  const tokens: number[] = []
  const calls = step.times(2, 6, (at): Call => {
    const [ms, fails] = [step.pick(0, 2), step.pick(false, false, true)]
    const holder: Holder = async ({ token }) => {
      tokens.push(token)
      order.push(at)
      await step.stage.sleep(ms)
      order.push(at)
      if (fails) throw new RangeError('holder')
      return at
    }
    return [kind, () => hold(step.watched(kind, holder))]
  })
  await step.together(...calls)
  step.seen.set('order of the holders', order)
  step.seen.set(
    'tokens grow',
    tokens.every((token, at) => token > (tokens[at - 1] ?? 0)),
  )
}

export async function background(step: Step): Promise<void> {
  const { stage, name } = step
  const kind = step.pick('singleton', 'shards', stage.isVirtual ? 'schedule' : 'singleton')
  const wanted = kind === 'singleton' ? 1 : 3
  let runs = 0
  const begin = () => {
    const count = step.watched(kind, () => void (runs += 1))
    const stay = (signal: AbortSignal) => {
      count()
      return new Promise((resolve) => signal.addEventListener('abort', resolve))
    }
    if (kind === 'schedule') return stage.shared.schedule(name, '* * * * * *', count)
    if (kind === 'singleton') return stage.shared.singleton(name, stay)
    return stage.shared.shards(name, wanted, stay)
  }
  const running = step.as(kind, begin)
  step.seen.set(`${kind} runs`, await stage.until(() => runs >= wanted))
  await step.together([`stop of ${kind}`, () => running.stop()])
  step.seen.set('errors', step.errors)
}
