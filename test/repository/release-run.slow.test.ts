// `.ci/run release` continues where it has stopped. The real script runs in a small repository,
// with stand-ins for the commands that install and test.
import { execFile, execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { rootPath, temporaryDirectory } from '../support.js'
import type { Scope } from '../support.js'
import { onLinux } from '../systems.js'

/** npm notes each call, and runs $ACTION in the one that ends with $AT. */
const COMMANDS = {
  npm: `echo "$*" >>"$CALLS"
case "$*" in 'ci --no-audit'*) rm -rf node_modules; mkdir node_modules; : >node_modules/.package-lock.json; esac
case "$*" in *"$AT") eval "$ACTION"; esac`,
  node: 'echo "$VERSION"',
  npx: '',
  micromamba: '',
  sudo: '',
  'apt-get': '',
}
const INSTALL = 'ci --no-audit --no-fund'
const NODE_24 = 'ci --ignore-scripts --no-audit --no-fund'
/** Ends a run in its first step, to save time. */
const STOP = { AT: 'test', ACTION: 'kill -KILL 0' }

interface Run {
  readonly isPassed: boolean
  readonly output: string
  readonly calls: string[]
}

function checkout(scope: Scope) {
  const base = temporaryDirectory(scope)
  const cwd = join(base, 'checkout')
  const write = (name: string, text = ''): void => {
    mkdirSync(dirname(join(cwd, name)), { recursive: true })
    writeFileSync(join(cwd, name), text, { mode: 0o755 })
  }
  for (const [name, text] of Object.entries(COMMANDS))
    write(`../bin/${name}`, `#!/bin/sh\n${text}\n`)
  for (const name of ['package.json', 'package-lock.json', 'code.ts', 'docs/page.md']) write(name)
  for (const name of ['.ci/run', '.ci/record.sh', '.ci/expected-skips', '.gitignore'])
    cpSync(rootPath(name), join(cwd, name))
  write('.ci/long-runs', 'planted mutants\nplanted planted\nlong soak\nlong fuzz --seed 1\n')
  const PATH = `${base}/bin:${process.env['PATH']}`
  const env = { PATH, TMPDIR: base, CALLS: join(base, 'calls'), VERSION: '24' }
  const commit = (): void => {
    const script = 'git init && git add -A && git -c user.name=a -c user.email=a@b commit -m a'
    execFileSync('sh', ['-c', script], { cwd, env, stdio: 'pipe' })
  }
  const run = (variables: Record<string, string> = {}, args = ['release']): Promise<Run> =>
    new Promise((resolve) => {
      writeFileSync(env.CALLS, '')
      // In a process group of its own, `kill 0` reaches only this run.
      execFile(
        'setsid',
        ['.ci/run', ...args],
        { cwd, env: { ...env, ...variables } },
        (error, output) => {
          const calls = readFileSync(env.CALLS, 'utf8').replaceAll(/run --silent (long -- )?/g, '')
          resolve({ isPassed: error === null, output, calls: calls.split('\n').slice(0, -1) })
        },
      )
    })
  commit()
  return { cwd, write, commit, run }
}

onLinux('a release run continues with the step that was interrupted or has failed', async (t) => {
  const { cwd, run } = checkout(t)
  const interrupted = await run({ AT: 'mutants', ACTION: 'trap "exit 0" INT; kill -INT 0' })
  t.false(interrupted.isPassed)
  t.deepEqual((await run({ AT: 'planted', ACTION: 'kill -KILL 0' })).calls, ['mutants', 'planted'])
  const failed = await run({ AT: 'soak', ACTION: 'exit 1' })
  t.deepEqual(failed.calls, ['planted', 'soak', 'fuzz --seed 1'])
  t.false(failed.isPassed)
  t.regex(failed.output, /^passed earlier .* thorough$[^]*^FAILED +long soak$[^]*^passed +\d+ s/m)
  rmSync(join(cwd, 'node_modules'), { recursive: true })
  const last = await run()
  t.deepEqual(last.calls, [INSTALL, 'soak'])
  t.regex(last.output, /\n(\d+) of \1 steps have passed on this code\n$/)
  const again = await run()
  t.deepEqual([again.isPassed, again.calls], [true, []])
})

onLinux('a change repeats the steps that depend on it', async (t) => {
  const { write, commit, run } = checkout(t)
  t.false((await run({ AT: 'soak', ACTION: 'echo new >docs/page.md' })).isPassed)
  t.deepEqual((await run()).calls, [NODE_24, 'test', 'docs -- check', 'install-matrix'])
  commit()
  t.deepEqual((await run()).calls, ['install-matrix'])
  t.deepEqual((await run({ ...STOP, VERSION: '26' })).calls.sort(), [NODE_24, INSTALL, 'test'])
  for (const name of ['code.ts', 'untracked.ts']) {
    write(name, 'new')
    t.is((await run({ ...STOP, AT: 'planted' })).calls.at(-2), 'mutants', name)
  }
})

onLinux('a step is not recorded if the code changed meanwhile, even temporarily', async (t) => {
  const { run } = checkout(t)
  const { isPassed, output } = await run({ AT: 'test', ACTION: 'echo new >code.ts; : >code.ts' })
  t.false(isPassed)
  t.regex(output, /^CODE CHANGED +thorough$/m)
  t.deepEqual((await run(STOP)).calls, ['test'])
})

onLinux('a step with an unexpected skip is not recorded', async (t) => {
  const { run } = checkout(t)
  const ACTION = 'case "$*" in test) echo "  - [skip] a test";; *mutants) kill -KILL 0; esac'
  await run({ ACTION })
  t.deepEqual((await run({ ACTION })).calls, ['test', 'mutants'])
})

onLinux('a plain run leaves out nothing that a release run has recorded', async (t) => {
  const { run } = checkout(t)
  await run({ ...STOP, AT: 'mutants' })
  const { calls, output } = await run({ AT: 'test', ACTION: 'echo "  ✔ a test"' }, [])
  t.deepEqual(calls.sort(), [NODE_24, INSTALL, 'docs -- check', 'test'])
  t.regex(output, /\n1 passed, 0 failed\n$/)
})
