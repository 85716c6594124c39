// Completed jobs and stored schedules after an import and after a restore.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { open } from '../../../lib/index.js'
import type { Shared } from '../../../lib/index.js'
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
    const lost = way === 'import' && { completedAt: undefined }
    t.deepEqual(
      { ...(await copy.get('twice')), ...lost },
      { ...(await queue.get('twice')), ...lost },
    )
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
