// The real `.ci/run` runs in a small folder, with stand-ins for the commands that install and test.
import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { rootPath, temporaryDirectory } from '../support.js'
import type { Scope } from '../support.js'
import { onLinux } from '../systems.js'

/** Notes each call, and runs $ACTION in the one that ends with $AT. */
const COMMAND = `#!/bin/sh
[ "$1" != -p ] || exec echo 10
echo "$*" >>"$CALLS"
case "$*" in *"$AT") eval "$ACTION"; esac`

function runRelease(scope: Scope, AT: string, ACTION: string) {
  const base = temporaryDirectory(scope)
  const cwd = join(base, 'checkout')
  cpSync(rootPath('.ci'), join(cwd, '.ci'), { recursive: true })
  writeFileSync(join(cwd, '.ci/long-runs'), '# runs\none\ntwo --seed 2\nthree\nfour\n')
  mkdirSync(join(base, 'bin'))
  for (const name of ['npm', 'node', 'npx', 'micromamba', 'sudo', 'apt-get'])
    writeFileSync(join(base, 'bin', name), COMMAND, { mode: 0o755 })
  const CALLS = join(base, 'calls')
  const env = { PATH: `${base}/bin:${process.env['PATH']}`, TMPDIR: base, CALLS, AT, ACTION }
  return new Promise<{ isPassed: boolean; output: string; calls: string }>((resolve) => {
    execFile('.ci/run', ['release'], { cwd, env }, (error, output) =>
      resolve({ isPassed: error === null, output, calls: readFileSync(CALLS, 'utf8') }),
    )
  })
}

onLinux('a release run passes if each of its steps does', async (t) => {
  const { isPassed, output, calls } = await runRelease(t, 'four', 'echo "  ✔ a test"')
  t.true(isPassed)
  t.regex(output, /\n1 passed, 0 failed\n$/)
  for (const call of ['test\n', '--rest', '--long', 'docs', 'install-matrix', 'two --seed 2'])
    t.true(calls.includes(call), call)
})

for (const [what, action, line] of [
  ['a failed step', 'exit 1', '✘ the step run one'],
  ['an unexpected skip', 'echo "  - [skip] a test"', '✘ unexpected skip: a test'],
] as const)
  onLinux(`after ${what}, a release run goes on and fails`, async (t) => {
    const { isPassed, output, calls } = await runRelease(t, 'one', action)
    t.deepEqual([isPassed, output.includes(line), calls.includes('four')], [false, true, true])
  })
