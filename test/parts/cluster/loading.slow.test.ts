/** A worker loads its program as Node does without `startWorkers`. */
import cluster from 'node:cluster'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import test from 'ava'
import { startWorkers } from '../../../lib/cluster/index.js'
import type { WorkersOptions } from '../../../lib/cluster/index.js'
import { reportIn } from '../../../lib/cluster/report.js'
import { eventually, rootPath, temporaryDirectory } from '../../support.js'
import { writeProgram } from './support.js'

/** A compiler for a language whose programs say `start`. */
const HOOK = `require.extensions['.ts'] = (module, file) => {
  const joining = \`require(${JSON.stringify(rootPath('dist/commonjs/index.js'))}).join({ dir: process.env.VIVARIUM_DIR })\`
  module._compile(require('node:fs').readFileSync(file, 'utf8').replace('start', joining), file)
}
if (require.main === module) require(process.argv[2])`

const WAYS: Record<string, (hook: string) => Partial<WorkersOptions>> = {
  'a flag': (hook) => ({ execArgv: ['-r', hook] }),
  NODE_OPTIONS: (hook) => ({ env: { NODE_OPTIONS: `-r ${hook}` } }),
  'a script in execArgv, as under the command ts-node': (hook) => ({ execArgv: [hook] }),
}

for (const [way, optionsOf] of Object.entries(WAYS)) {
  test.serial(`a hook of require compiles the program of a worker: ${way}`, async (t) => {
    const dir = temporaryDirectory(t)
    const [hook, exec] = [join(dir, 'hook.cjs'), join(dir, 'service.ts')]
    writeFileSync(hook, HOOK)
    writeFileSync(exec, 'start')
    await using workers = await startWorkers({ dir: join(dir, 'data'), exec, ...optionsOf(hook) })
    t.like(workers.status(), [{ state: 'ready', failures: 0 }])
  })
}

test.serial('a primary process of 0.2.0 gets the reports of an upgraded worker', async (t) => {
  const dir = temporaryDirectory(t)
  const preload = `${pathToFileURL(rootPath('dist/module/cluster/worker.js')).href}?drainMs=7`
  const endless = `const { singleton } = await import('${pathToFileURL(rootPath('dist/module/recipes.js')).href}')
    await singleton(zk, 'job', () => new Promise(() => process.send('begun')))`
  const exec = writeProgram(dir, endless, true)
  cluster.setupPrimary({ exec, execArgv: ['--import', preload], silent: true })
  const worker = cluster.fork({ VIVARIUM_DIR: join(dir, 'data'), VIVARIUM_SIZE: '1' })
  t.teardown(() => void worker.process.kill('SIGKILL'))
  const said: unknown[] = []
  let stderr = ''
  worker.on('message', (message: unknown) => void said.push(message))
  worker.process.stderr?.on('data', (chunk: Buffer) => (stderr += chunk.toString()))
  await eventually('the job runs', () => said.includes('begun'))
  t.true(said.some((message) => reportIn(message)?.inSync))
  worker.process.kill('SIGTERM')
  await once(worker.process, 'close')
  t.regex(stderr, /unfinished jobs, 7 ms after SIGTERM/)
})
