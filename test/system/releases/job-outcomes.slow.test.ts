/** Results, cancellation, computed backoff and stored schedules beside older processes. */
import { fork } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import type { ExecutionContext } from 'ava'
import type { ListedItem, QueueCounts, QueueSchedule } from '../../../lib/recipes/index.js'
import { eventually, pause, programPath, temporaryDirectory } from '../../support.js'
import { TODAY } from './builds.js'
import type { Build } from './builds.js'
import type { Message, Run } from './job-outcomes-program.js'
import { V0_5_0, V0_6_0, test } from './test.js'

interface Worker {
  readonly pid: number
  /** Resolves with the result, or with the code of the error. */
  call<T>(method: string, ...args: unknown[]): Promise<T>
}

/** The processes of one directory, and the attempts that they have run. */
class Service {
  readonly runs: (Run & { readonly build: Build })[] = []
  readonly #t: ExecutionContext
  readonly #dir: string

  constructor(t: ExecutionContext) {
    this.#t = t
    this.#dir = temporaryDirectory(t)
  }

  async start(build: Build): Promise<Worker> {
    const program = programPath('system/releases/job-outcomes-program.js')
    const child = fork(program, [build.library, this.#dir], {
      execArgv: [],
      serialization: 'advanced',
    })
    const exited = once(child, 'exit')
    this.#t.teardown(async () => void (child.kill('SIGKILL'), await exited))
    const answers = new EventEmitter()
    child.on('message', (message: Message) => {
      if ('run' in message) this.runs.push({ ...message.run, build })
      else answers.emit(String(message.call), message.result)
    })
    let calls = 0
    await once(answers, '0')
    const call = async <T>(method: string, ...args: unknown[]): Promise<T> => {
      child.send([(calls += 1), method, args])
      return (await once(answers, String(calls)))[0] as T
    }
    return { pid: child.pid!, call }
  }

  runsOf(id: string): Service['runs'] {
    return this.runs.filter((run) => run.id === id)
  }

  untilRun(id: string, times = 1): Promise<void> {
    return eventually(`${id} has run ${times} times`, () => this.runsOf(id).length >= times)
  }
}

function untilEmpty(worker: Worker): Promise<void> {
  return eventually('the queue is empty', async () =>
    Object.values(await worker.call<QueueCounts>('counts')).every((count) => count === 0),
  )
}

test('a worker of 0.5.0 does what the manual says about it', async (t) => {
  const service = new Service(t)
  const old = await service.start(V0_5_0)
  const today = await service.start(TODAY)

  await today.call('work', { delayMs: 3_600_000 })
  await today.call('put', 'plain', { id: 'kept' })
  await today.call('put', 'flaky', { id: 'flaky' })
  await Promise.all([service.untilRun('kept'), service.untilRun('flaky')])
  await today.call('stop')
  await today.call('schedule', 'tick', { every: 1000 }, 'plain')

  // It obeys a computed delay, although its own is 1 ms, and puts no scheduled job.
  await old.call('work')
  await pause(2100)
  t.is(service.runs.length, 2)
  t.true(Number((await old.call<ListedItem>('get', 'flaky')).dueAt) > Date.now() + 3_000_000)

  // It runs the job, and keeps no result.
  const result = today.call('result', 'flaky')
  t.true(await today.call('runNow', 'flaky'))
  await service.untilRun('flaky', 2)
  t.is(await result, 'NO_RESULT')

  // A cancelled job overlaps with the next of its key, runs to its end, and is not retried.
  await today.call('put', 'held', { id: 'cancelled', key: 'k' })
  await today.call('put', 'plain', { id: 'next', key: 'k' })
  await eventually('the job runs', () => old.call('isHolding'))
  t.true(await today.call('cancel', 'cancelled', { running: true }))
  await service.untilRun('next')
  await old.call('release')
  await service.untilRun('cancelled')
  await untilEmpty(old)
  await old.call('stop')
  t.deepEqual(
    service.runsOf('cancelled').map(({ isAborted }) => isAborted),
    [false],
  )

  // Completed jobs and schedules have stayed for a newer worker.
  t.is(await today.call('result', 'kept'), today.pid)
  t.like(await today.call('schedules'), [{ id: 'tick', lastAt: undefined }])
  await today.call('work', { count: 1, concurrency: 1 })
  await eventually('a scheduled job displaces it', async () => !(await today.call('get', 'kept')))

  // It runs the scheduled jobs that a newer worker puts.
  await today.call('put', 'held', { id: 'busy' })
  await eventually('the newer worker is busy', () => today.call('isHolding'))
  await old.call('work')
  await eventually('it runs a scheduled job', () =>
    service.runs.some(({ id, pid }) => id.startsWith('tick@') && pid === old.pid),
  )
})

test('a rolling upgrade from 0.5.0 and back loses no job, result or schedule', async (t) => {
  const service = new Service(t)
  const workers = [await service.start(V0_5_0), await service.start(V0_5_0)]
  for (const worker of workers) await worker.call('work')
  const expectedRuns = new Map<string, number>()

  const replace = async (index: number, build: Build): Promise<void> => {
    const replacing = (async () => {
      t.true(await workers[index]!.call('drain'))
      const worker = await service.start(build)
      await worker.call('work')
      if (build === TODAY) await worker.call('schedule', 'tick', { every: 1000 }, 'plain')
      workers[index] = worker
      await eventually('it gets a job', () => service.runs.some(({ pid }) => pid === worker.pid))
      return true
    })()
    do {
      const { size } = expectedRuns
      const job = size % 3 === 0 ? 'flaky' : 'plain'
      const options = { id: `job ${size}`, key: `key ${size % 5}` }
      t.true(await workers[1 - index]!.call('put', job, options))
      expectedRuns.set(options.id, job === 'flaky' ? 2 : 1)
    } while (!(await Promise.race([replacing, pause(20)])))
  }
  const ticks = (): string[] =>
    service.runs.map(({ id }) => id).filter((id) => id.startsWith('tick@'))

  for (const index of [0, 1]) await replace(index, TODAY)
  await eventually('a scheduled job runs', () => ticks().length > 0)
  for (const index of [0, 1]) await replace(index, V0_5_0)
  await untilEmpty(workers[0]!)
  for (const worker of workers) await worker.call('drain')

  const reader = await service.start(TODAY)
  const [schedule] = await reader.call<QueueSchedule[]>('schedules')
  for (const id of [...ticks(), `tick@${schedule!.lastAt!.toISOString()}`]) expectedRuns.set(id, 1)
  for (const [id, count] of expectedRuns) {
    const runs = service.runsOf(id).sort((left, right) => left.attempt - right.attempt)
    t.is(runs.length, count, id)
    const { build, pid } = runs.at(-1)!
    t.is(await reader.call('result', id), build === TODAY ? pid : 'NO_RESULT', id)
  }
  t.log(`${expectedRuns.size} jobs, of which ${ticks().length} were scheduled`)
})

test('a worker of 0.6.0 ignores overlap: false and resets the count, but keeps the option', async (t) => {
  const service = new Service(t)
  const [old, today] = [await service.start(V0_6_0), await service.start(TODAY)]
  const tick = ['tick', { every: 1000 }, 'flaky']
  const listed = async (): Promise<QueueSchedule> =>
    (await today.call<QueueSchedule[]>('schedules'))[0]!
  const workUntilSkipped = async (): Promise<void> => {
    await today.call('work', { delayMs: 3_600_000 })
    await eventually('times are skipped', async () => (await listed()).skipped! >= 2)
    await today.call('stop')
  }

  // Without the option, both versions store and return the same, except for the settled times.
  const records = []
  for (const worker of [old, today]) {
    await worker.call('schedule', 'plain', '0 0 29 2 *', 'plain')
    t.deepEqual(await today.call('schedules'), await old.call('schedules'))
    records.push((await worker.call<string>('record', 'plain')).replace(/"\d+-\d+"/, 'revision'))
    await worker.call('unschedule', 'plain')
  }
  t.is(records[1]!.replace(/,"settled":\[\[\d+,\d+\]\]/, ''), records[0]!)

  t.is(await old.call('schedule', ...tick, { overlap: false }), 'BAD_ARGUMENTS')
  await today.call('schedule', ...tick, { overlap: false })
  await workUntilSkipped()
  const { waiting, delayed } = await today.call<QueueCounts>('counts')
  t.is(waiting + delayed, 1)

  t.false(await old.call('schedule', ...tick))
  await old.call('work', { delayMs: 3_600_000 })
  await eventually('jobs pile up', () => service.runs.length >= 3)
  await old.call('stop')
  t.notRegex(await old.call<string>('record', 'tick'), /overlap|skipped/)
  t.like(await listed(), { overlap: false, skipped: 0 })
  await workUntilSkipped()

  t.true(await old.call('schedule', ...tick, { attempts: 2 }))
  t.like(await listed(), { overlap: undefined, skipped: undefined })
})
