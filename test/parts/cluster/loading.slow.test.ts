/** A worker loads its program as Node does without `startWorkers`. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { startWorkers } from '../../../lib/cluster/index.js'
import type { WorkersOptions } from '../../../lib/cluster/index.js'
import { rootPath, temporaryDirectory } from '../../support.js'

/** A compiler for a language whose programs say `start`. */
const HOOK = `require.extensions['.ts'] = (module, file) => {
  const joining = \`require(${JSON.stringify(rootPath('dist/commonjs/index.js'))}).join({ dir: process.env.VIVARIUM_DIR }).then(() => process.send('ready'))\`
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
    const options = { dir: join(dir, 'data'), exec, workers: 1, ...optionsOf(hook) }
    await using workers = await startWorkers(options)
    t.like(workers.status(), [{ state: 'ready', failures: 0 }])
  })
}
