/** Gateways in workers, and workers that outlast `stopTimeout`. */
import cluster from 'node:cluster'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { connect } from '../../../lib/client/index.js'
import { startWorkers } from '../../../lib/cluster/index.js'
import type { Workers, WorkersOptions } from '../../../lib/cluster/index.js'
import { eventually, freePorts, temporaryDirectory, warningsLike } from '../../support.js'
import { moduleUrl, untilReady, writeProgram } from './support.js'

/** A limit only for tests that hang. */
const HANG_MS = 240_000

/** Resolves when each worker has sent a text. `said` gets later texts too. */
async function start(
  t: ExecutionContext,
  rest: string,
  options: Pick<WorkersOptions, 'workers' | 'stopTimeout'>,
): Promise<{ workers: Workers; said: string[] }> {
  t.timeout(HANG_MS)
  const said: string[] = []
  const note = (_: unknown, message: unknown): void => {
    if (typeof message === 'string') said.push(message)
  }
  cluster.on('message', note)
  t.teardown(() => void cluster.off('message', note))
  const dir = temporaryDirectory(t)
  const exec = writeProgram(dir, rest, true)
  const workers = await startWorkers({ dir: `${dir}/data`, exec, minUptime: 0, ...options })
  t.teardown(() => workers.close().catch(() => undefined))
  await eventually('the programs run', () => said.length === options.workers, HANG_MS)
  await untilReady(workers)
  return { workers, said }
}

test.serial('workers share a gateway’s port unless `sharePort` is false', async (t) => {
  const port = await freePorts(2)
  const rest = `const { serve } = await import('${moduleUrl('gateway')}')
    const failure = await serve(zk.replica, { port: ${port + 1}, sharePort: false }).then(() => '', (error) => error.code)
    await serve(zk.replica, { port: ${port} })
    process.send(failure)`
  // A worker that waited for its clients would outlast the test.
  const { workers, said } = await start(t, rest, { workers: 2, stopTimeout: 10 * HANG_MS })
  t.is(said.join(''), 'EADDRINUSE')
  const client = await connect(`127.0.0.1:${port}`, { sessionTimeout: 40_000 })
  t.teardown(() => client.close())
  await client.create('/here', '', { ephemeral: true })
  // The port that is not shared stays with the old process until that has stopped.
  await t.throwsAsync(workers.restart(), { message: new RegExp(`without port ${port + 1} `) })
  await workers.restart({ force: true })
  t.not(await client.patient.exists('/here'), null)
})

test.serial(
  'a worker that outlasts `stopTimeout` is killed with a warning, and fails `close`',
  async (t) => {
    const warnings = warningsLike(t, /stopTimeout/)
    const rest = `process.on('SIGTERM', () => undefined)
    setInterval(() => undefined, 1000)
    process.send('begun')`
    const { workers } = await start(t, rest, { workers: 1, stopTimeout: 50 })
    await t.throwsAsync(workers.close(), { code: 'WORKER_FAILED', message: /ended with SIGKILL/ })
    t.regex((await warnings()).join(), /of worker 1 is killed: .* stopTimeout .* 50 ms/)
  },
)
