// For which members a process answers: behind a shared port, on its own port, and for its whole
// directory.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { get } from 'node:http'
import { hostname } from 'node:os'
import { text } from 'node:stream/consumers'
import test from 'ava'
import { admin } from '../../../lib/admin/index.js'
import type { MembersReport } from '../../../lib/admin/console/member-report.js'
import type { SessionsReport } from '../../../lib/admin/console/session-report.js'
import { startWorkers } from '../../../lib/cluster/index.js'
import { stoppedAmong } from '../../../lib/cluster/stopped-processes.js'
import { serve } from '../../../lib/gateway/index.js'
import { join } from '../../../lib/index.js'
import type { Status } from '../../../lib/index.js'
import { ensemble } from '../../virtual-time.js'
import { eventually, freePorts, temporaryDirectory } from '../../support.js'
import { ask } from './support.js'

const PROMTOOL = '/usr/bin/promtool'

async function scrape(port: number, path = '/metrics'): Promise<string> {
  const [response] = await once(get({ host: '127.0.0.1', port, path, agent: false }), 'response')
  return text(response)
}

/** The values of a metric, by their labels. */
function seriesOf(body: string, name: string): Record<string, number> {
  const found = body.matchAll(new RegExp(`^vivarium_${name}(\\{.*\\})? (.+)$`, 'gm'))
  return Object.fromEntries([...found].map(([, labels = '', value]) => [labels, Number(value)]))
}

function sumOf(bodies: readonly string[], name: string): number {
  return bodies.flatMap((body) => Object.values(seriesOf(body, name))).reduce((a, b) => a + b, 0)
}

test('every way to scrape workers counts each member once, also a hosted leader', async (t) => {
  const dir = temporaryDirectory(t)
  const port = await freePorts(3)
  const first = await join({ dir })
  t.teardown(() => first.close())
  const exec = new URL('metrics-worker.js', import.meta.url)
  const workers = await startWorkers({ workers: 2, dir, exec, args: [dir, String(port)] })
  t.teardown(() => workers.close())
  const ownPorts = (path?: string): Promise<string[]> =>
    Promise.all([scrape(port + 1, path), scrape(port + 2, path)])
  const isSettled = async (leaders: number): Promise<boolean> => {
    const [shared, own] = await Promise.all([scrape(port), ownPorts()])
    const isServed = sumOf(own, 'established') >= 2
    return isServed && sumOf([shared], 'sessions') === 2 && sumOf(own, 'leading') === leaders
  }
  await eventually('both workers serve', () => isSettled(0).catch(() => false))
  for (const body of await ownPorts()) t.notRegex(body, /member=/)
  const [one, other] = [await scrape(port), await scrape(port)]
  for (const body of [one, other]) {
    t.deepEqual(seriesOf(body, 'leading'), { '{member="2"}': 0, '{member="3"}': 0 })
    t.is(Object.keys(seriesOf(body, 'write_seconds_count')).length, 2)
    t.is(Object.keys(seriesOf(body, 'job_seconds_count')).length, 2)
  }

  await first.close()
  await eventually('a worker hosts the leader', () => isSettled(1).catch(() => false))
  const own = await ownPorts()
  t.is(sumOf(own, 'established'), 2, 'a hosted vote is no further process')
  t.true(own.some((body) => seriesOf(body, 'leading')['{member="1"}'] === 1))
  const statuses = (await ownPorts('/status')).map((body) => JSON.parse(body) as Status)
  t.is(Math.max(...statuses.map(({ peers }) => peers.length)), 3)
  t.is(sumOf([await scrape(port)], 'leading'), 1)
  const pids = workers.status().map(({ pid }) => pid)
  for (const body of await ownPorts('/api/members')) {
    const { members } = JSON.parse(body) as MembersReport
    t.true(members.length === 3 && members.every(({ pid }) => pids.includes(pid)))
    t.like(members, [
      { id: 1, host: hostname(), adopter: statuses.find(({ adopted }) => adopted.length > 0)?.id },
    ])
  }
  const { sessions } = JSON.parse(await scrape(port, '/api/sessions')) as SessionsReport
  t.deepEqual(
    sessions.map(({ pid, host }) => `${pid} ${host}`).toSorted(),
    pids.map((pid) => `${pid} ${hostname()}`).toSorted(),
  )
  for (const body of await ownPorts('/metrics?scope=directory')) {
    t.is(sumOf([body], 'member_answers'), 3)
    t.true((seriesOf(body, 'fsyncs_total')['{member="1"}'] ?? 0) > 0)
    if (existsSync(PROMTOOL)) execFileSync(PROMTOOL, ['check', 'metrics'], { input: body })
  }

  const index = statuses.findIndex(({ adopted }) => adopted.length === 0)
  const { pid = NaN } = workers.status()[index] ?? {}
  process.kill(pid, 'SIGSTOP')
  // The other threads go on until the one that got the signal is scheduled.
  await eventually('the worker is stopped', () => stoppedAmong([pid]).length > 0)
  const body = await scrape(port + 2 - index, '/metrics?scope=directory').finally(() => {
    process.kill(pid, 'SIGCONT')
  })
  t.is(seriesOf(body, 'member_answers')[`{member="${statuses[index]?.id}"}`], 0)
})

for (const form of ['replicas', 'clients'])
  test(`workers that are ${form} count a crash as a restart, and no reload`, async (t) => {
    t.timeout(180_000)
    const [dir, port] = [temporaryDirectory(t), await freePorts(4)]
    const zk = await join({ dir })
    t.teardown(() => zk.close())
    const gateway = await serve(zk.replica, { port: port + 3, host: '127.0.0.1' })
    t.teardown(() => gateway.close())
    const workers = await startWorkers({
      workers: 2,
      minUptime: 0,
      exec: new URL('metrics-worker.js', import.meta.url),
      args: [form === 'replicas' ? dir : '', String(port)],
      env: form === 'replicas' ? {} : { VIVARIUM_CONNECT: `127.0.0.1:${port + 3}` },
    })
    t.teardown(() => workers.close())
    /** Asks the shared port, and the port of each worker. */
    const allReport = async (restarts: number): Promise<boolean> => {
      const bodies = await Promise.all([0, 1, 2].map((n) => scrape(port + n).catch(() => '')))
      return bodies.every((body) => {
        const values = Object.values(seriesOf(body, 'worker_restarts_total'))
        return values.length > 0 && values.every((value) => value === restarts)
      })
    }
    await eventually('all report no restart', () => allReport(0))
    process.kill(workers.status()[0]!.pid!, 'SIGKILL')
    await eventually('all report the crash', () => allReport(1))
    await workers.restart()
    await eventually('the new processes report it', () => allReport(1))
    t.regex(await scrape(port), /^# TYPE vivarium_worker_restarts_total counter$/m)
  })

test('a replica in memory is its whole directory', async (t) => {
  const world = await ensemble({ size: 1 })
  t.teardown(() => world.close())
  const handler = admin(await world.join(1))
  t.teardown(() => handler.close())
  const { body } = await ask(handler, '/metrics?scope=directory')
  t.deepEqual(seriesOf(body, 'leading'), { '{member="1"}': 1 })
  t.notRegex(body, /worker_restarts/, 'it has no supervisor')
  t.is((await ask(handler, '/metrics?scope=all')).status, 400)
})
