// Jobs and stored schedules after an import and after a restore.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { open } from '../../../lib/index.js'
import type { Shared } from '../../../lib/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import { oldBacklog, writeOld } from '../recipes/queue/old-znodes.js'
import { HOUR_MS, PATH, fail, never, queueOf, valuesIn, work } from '../recipes/queue/support.js'
import { eventually, temporaryDirectory } from '../../support.js'
import { vivarium } from './support.js'

const KEEP = { keepCompleted: { count: 1000 }, attempts: 1 }

async function openAt(t: ExecutionContext, dir: string): Promise<Shared> {
  const shared = await open({ dir, timeout: 60_000, onError() {} })
  t.teardown(() => shared.zk.close({ timeout: 0 }))
  return shared
}

async function copyOf(t: ExecutionContext, from: string, way: string): Promise<Shared> {
  const run = async (args: string[], input?: string): Promise<string> => {
    const { code, stdout, stderr } = await vivarium(args, input)
    t.is(code, 0, stderr)
    t.notRegex(stderr, /order of its items/)
    return stdout
  }
  const [dir, file] = [temporaryDirectory(t), `${temporaryDirectory(t)}/backup`]
  if (way === 'restore') {
    await run(['backup', '--dir', from, file])
    await run(['restore', '--after-token=none', '--dir', dir, file])
  }
  const copy = await openAt(t, dir)
  if (way === 'import') {
    // An export from a running server can miss a timer.
    const lines = (await run(['export', '/', '--dir', from])).replace(/.*\/timers\/.*\n/, '')
    await run(['import', '/', '--dir', dir], lines)
  }
  return copy
}

for (const way of ['import', 'restore']) {
  test.serial(`a reused id means its newest job after the ${way}`, async (t) => {
    const dir = temporaryDirectory(t)
    const queue = (await openAt(t, dir)).queue<string>('reports').withResults<string>()
    queue.work((value) => (value === 'bad' ? Promise.reject(new Error(value)) : value), KEEP)
    const jobs = { twice: ['old', 'new'], repaired: ['bad', 'good'], broken: ['once', 'bad'] }
    for (const [id, values] of Object.entries(jobs)) {
      for (const value of values) {
        await queue.put(value, { id })
        await Promise.allSettled([queue.result(id)])
      }
    }
    const copy = (await copyOf(t, dir, way)).queue<string>('reports').withResults<string>()
    t.is(await copy.result('twice'), 'new')
    t.is(await copy.result('repaired'), 'good')
    await t.throwsAsync(copy.result('broken'), { code: 'JOB_FAILED' })
    const results = []
    for await (const { result } of copy.list('completed')) results.push(result)
    t.deepEqual(results, ['old', 'new', 'good', 'once'])
    const unlabelled = async (one: typeof queue) => ({ ...(await one.get('twice')), path: '' })
    t.deepEqual(await unlabelled(copy), await unlabelled(queue))
    copy.work((value) => value, KEEP)
    await copy.put('newest', { id: 'twice' })
    t.is(await copy.result('twice'), 'newest')
  })

  test.serial(
    `a stored schedule keeps its phase, and repeats no time, after the ${way}`,
    async (t) => {
      const dir = temporaryDirectory(t)
      const queue = (await openAt(t, dir)).queue('ticks')
      const times: number[] = []
      const workOn = async (one: typeof queue, count: number): Promise<void> => {
        const worker = one.work((_, { id }) => void times.push(Date.parse(id!.slice('a@'.length))))
        await eventually('the jobs have run', () => times.length >= count, 60_000)
        await worker.stop()
      }
      await queue.schedule('a', { every: 1000 }, 1)
      await workOn(queue, 1)
      const copy = (await copyOf(t, dir, way)).queue('ticks')
      t.deepEqual(await copy.schedules(), await queue.schedules())
      await workOn(copy, times.length + 2)
      t.true(
        times.every((time, at) => time > (times[at - 1] ?? 0) && (time - times[0]!) % 1000 === 0),
      )
    },
  )
}

async function exportOf(t: ExecutionContext, dir: string): Promise<string> {
  const { code, stdout, stderr } = await vivarium(['export', PATH, '--dir', dir])
  t.is(code, 0, stderr)
  return stdout
}

test.serial('imported jobs keep their history, and a running one waits', async (t) => {
  const dir = temporaryDirectory(t)
  const { zk } = await openAt(t, dir)
  const queue = queueOf(zk)
  await queue.put('dead', { id: 'dead', attempts: 1 })
  await queue.put('failed', { id: 'failed', key: 'ann', retryDelay: HOUR_MS })
  await queue.put('behind', { id: 'behind', key: 'ann', priority: 1 })
  await queue.put('running', { id: 'running' })
  const { runs } = work(queue, (value) => (value === 'running' ? never() : fail()))
  await eventually(
    'a job runs',
    async () => runs.length === 3 && (await queue.counts()).delayed > 0,
  )
  await queue.put('x'.repeat(2 ** 20), { id: 'large', delay: HOUR_MS })
  const { code, stderr } = await vivarium(['import', '/copy', '--dir', dir], await exportOf(t, dir))
  t.is(code, 0, stderr)
  const copy = new Queue(zk, '/copy')
  const read = async (one: Pick<Queue, 'get'>, id: string) => {
    const job = (await one.get(id))!
    return { ...job, path: '', value: '', data: String(job.data) }
  }
  for (const id of ['dead', 'failed', 'behind', 'large'])
    t.deepEqual(await read(copy, id), await read(queue, id))
  t.like(await copy.takeLocked(), { id: 'running', attempt: 1 })
  await copy.runNow('failed')
  t.like(await copy.takeLocked(), { id: 'failed', attempt: 2 })
})

test.serial('an interrupted import is continued, and doubles no job', async (t) => {
  const dir = temporaryDirectory(t)
  const { zk } = await openAt(t, dir)
  const values = Array.from({ length: 12 }, (_, at) => String(at).padEnd(at < 8 ? 50_000 : 1))
  await Promise.all(values.map((value) => queueOf(zk).put(value)))
  const file = await exportOf(t, dir)
  await zk.create('/copy')
  await zk.setQuota('/copy', { hardBytes: 250_000 })
  const run = () => vivarium(['import', '/copy', '--plain', '--raise-existing', '--dir', dir], file)
  t.regex((await run()).stderr, /QUOTA_EXCEEDED/)
  await zk.setQuota('/copy', { hardBytes: 10_000_000 })
  t.like(await run(), { code: 0 })
  t.true((await valuesIn(new Queue(zk, '/copy'), 'waiting')).join() === values.join())
})

test.serial('a queue is exported before its conversion, and runs at once elsewhere', async (t) => {
  const [from, to] = [temporaryDirectory(t), temporaryDirectory(t)]
  await writeOld((await openAt(t, from)).zk, PATH, [...oldBacklog(50), ['items/mine', 'foreign']])
  const { zk } = await openAt(t, to)
  const { runs } = work(queueOf(zk))
  const { code, stderr } = await vivarium(['import', PATH, '--dir', to], await exportOf(t, from))
  t.is(code, 0, stderr)
  await eventually('all jobs have run', () => runs.length === 50)
  t.true(runs.every((value, at) => value === String(at)))
  t.is(String((await zk.getData(`${PATH}/items/mine`)).data), 'foreign')
})

test.serial("a program's znodes that a queue could have too are moved unchanged", async (t) => {
  const dir = temporaryDirectory(t)
  const { zk } = await openAt(t, dir)
  const names = ['locks/paused', 'completed/1800000000000.1']
  for (const name of names) await zk.createPath(`${PATH}/${name}`, 'mine')
  t.like(await vivarium(['import', '/copy', '--dir', dir], await exportOf(t, dir)), { code: 0 })
  await zk.sync()
  for (const name of names) t.is(String((await zk.getData(`/copy/${name}`)).data), 'mine')
})

test.serial('the export of a busy queue has each job that stays, once', async (t) => {
  const dir = temporaryDirectory(t)
  const { zk } = await openAt(t, dir)
  const queue = queueOf(zk)
  const stop = new AbortController()
  const staying: string[] = []
  const worker = work(queue, undefined, { concurrency: 10 })
  const putting = (async () => {
    while (!stop.signal.aborted) {
      const value = String(staying.length)
      await Promise.all([queue.put(value, { delay: HOUR_MS }), queue.put('x'.repeat(100_000))])
      await queue.put('y'.repeat(100_000))
      staying.push(value)
    }
  })()
  await eventually('the queue is busy', () => staying.length > 20)
  const before = [...staying]
  const file = await exportOf(t, dir).finally(() => stop.abort())
  await Promise.all([putting, worker.stop()])
  t.like(await vivarium(['import', '/copy', '--dir', dir], file), { code: 0 })
  const delayed = await valuesIn(new Queue(zk, '/copy'), 'delayed')
  t.true(delayed.length >= before.length)
  t.deepEqual(delayed, staying.slice(0, delayed.length))
})
