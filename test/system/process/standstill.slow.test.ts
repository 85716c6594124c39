// A process or a replica's thread that stands still is named, and one that runs is not. These tests
// mostly wait, so they run together.
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { startWorkers } from '../../../lib/cluster/index.js'
import type { Status } from '../../../lib/index.js'
import { request, writeProgram } from '../../parts/cluster/support.js'
import { CAN_COMPILE_SHIM, compileShim } from '../faults/shim.js'
import { Remote } from '../remote.js'
import { Child, eventually, pause, programPath, temporaryDirectory } from '../../support.js'

const HANG_MS = 240_000

interface Service {
  readonly child: Child
  readonly get: (path: string) => Promise<string>
}

async function service(
  t: ExecutionContext,
  dir: string,
  env: Record<string, string> = {},
): Promise<Service> {
  t.timeout(HANG_MS)
  const child = Child.start(t, programPath('system/process/standstill-program.js'), [dir], { env })
  await eventually('the service listens', () => child.lines.length > 0)
  const port = Number(child.lines[0])
  return { child, get: (path) => request(port, path) }
}

function countOf(part: string, text: string): number {
  return text.split(part).length - 1
}

test('a stopped voter is named by members and by a process that joins, once for each incident', async (t) => {
  const dir = temporaryDirectory(t)
  const voter = await Remote.join(t, { dir })
  const { child, get } = await service(t, dir)
  const stalled = async (): Promise<Status['stalled']> => JSON.parse(await get('/status')).stalled
  const named = `process ${voter.pid} holds the vote of replica 1`
  voter.stop()
  const late = Remote.start(t)
  const joined = late.join({ dir })
  await eventually('both warn', () => child.stderr.includes(named) && late.output.includes(named))
  t.like(await stalled(), [{ id: 1, pid: voter.pid }])
  t.true((await get('/readyz')).includes(named))
  // By then the warning of `join` is due, and several further reports have arrived.
  await pause(3000)
  t.notRegex(late.output, /is new|another directory/)
  t.is(countOf(`no leader: ${named}`, child.stderr), 1)
  voter.continue()
  await joined
  await eventually('it is ready again', async () => (await get('/readyz')) === 'ok\n')
  t.deepEqual(await stalled(), [])
})

test('a process that was paused itself accuses no other one', async (t) => {
  t.timeout(HANG_MS)
  // Two of three voters never elect a leader, so each watches the other one all the time.
  const options = { dir: temporaryDirectory(t), size: 3, readWithoutLeader: true }
  const [paused, other] = await Promise.all([Remote.join(t, options), Remote.join(t, options)])
  await pause(1000)
  paused.stop()
  await eventually('it is named', () => other.output.includes(`process ${paused.pid} holds`))
  await pause(3000)
  paused.continue()
  await eventually('it answers', async () => (await other.call('status')).stalled.length === 0)
  await pause(1000)
  t.false(paused.output.includes('holds the vote'), paused.output)
})

const withShim = CAN_COMPILE_SHIM ? test : test.skip

for (const wasSlow of [false, true])
  withShim(
    `while its ${wasSlow ? 'slow ' : ''}disk hangs a process is not ready, says why, and is named by the others`,
    async (t) => {
      const base = temporaryDirectory(t)
      const shim = compileShim(base) ?? t.fail('the shim does not compile')
      const [dir, sign] = [join(base, 'data'), join(base, 'hangs')]
      const slowSign = join(base, 'slow')
      const env = { LD_PRELOAD: shim, SYNC_HANGS_WHILE: sign, SYNC_IS_SLOW_WHILE: slowSign }
      const { child, get } = await service(t, dir, env)
      const other = await Remote.join(t, { dir })
      if (wasSlow) {
        writeFileSync(slowSign, '300\n')
        await other.call('setData', '/', '')
      }
      writeFileSync(sign, '')
      const written = get('/write')
      await eventually('it warns', () => child.stderr.includes('its disk may hang'))
      t.regex(await get('/readyz'), /thread of this replica, which does not answer/)
      t.regex(await get('/metrics'), /^vivarium_established 0$/m)
      t.is(await get('/livez'), 'ok\n')
      const named = `process ${child.process.pid} holds the vote of replica 1 and does not answer`
      await eventually('the other one names it', () => other.output.includes(named))
      rmSync(sign)
      t.is(await written, '/written')
      await eventually('it is ready again', async () => (await get('/readyz')) === 'ok\n')
      await eventually('its events say so', () => child.lines.at(-1) === 'quorum true')
      t.is(child.lines[1], 'quorum false')
      t.is(countOf('its disk may hang', child.stderr), 1)
    },
  )

test('startWorkers replaces a stopped worker that has the only vote', async (t) => {
  t.timeout(HANG_MS)
  const base = temporaryDirectory(t)
  const workers = await startWorkers({
    dir: join(base, 'data'),
    exec: writeProgram(base, ''),
    execArgv: ['--no-warnings'],
    workers: 2,
    stallTimeout: 0,
  })
  t.teardown(() => workers.close())
  const { number, pid } = workers.status().find(({ votes }) => votes)!
  process.kill(pid!, 'SIGSTOP')
  await eventually('all workers are ready without it', () => {
    return workers.status().every((worker) => worker.state === 'ready' && worker.pid !== pid)
  })
  const { death } = workers.status()[number - 1]!
  t.is(death?.signal, 'SIGKILL')
  t.regex(String(death?.error), /it was suspended/)
})
