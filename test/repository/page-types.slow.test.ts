/** The scripts of the console's page, checked by the compiler against the types of its reports. */
import { spawnSync } from 'node:child_process'
import test from 'ava'
import { rootPath } from '../support.js'

test("the console's page uses only what its reports have", (t) => {
  t.timeout(300_000)
  const { status, stdout } = spawnSync(
    process.execPath,
    [rootPath('node_modules/typescript/bin/tsc'), '-b', rootPath('.build/tsconfig.page.json')],
    { encoding: 'utf8' },
  )
  t.deepEqual({ status, stdout }, { status: 0, stdout: '' })
})
