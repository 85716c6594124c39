// The programs of the README work when pasted: they compile under strict settings, run, and run
// again.
import type { ExecutionContext } from 'ava'
import { execFile } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Child, eventually, rootPath } from '../../support.js'
import { project } from './manual.js'
import { withCompiler, withLinks } from '../../systems.js'

const run = promisify(execFile)

/** The README's programs, in order: a job with `open`, and znodes with a recipe. */
const PROGRAMS = [
  ...readFileSync(rootPath('README.md'), 'utf8').matchAll(/```ts\n([^]*?)```/g),
].map(([, code = '']) => code)

/** The name of each program's file, which is in its first line. */
const FILES = PROGRAMS.map((code) => /^\/\/ (\S+)\n/.exec(code)?.[1] ?? 'unnamed.js')

/**
 * A project that depends on this package, and has the type that `npm init -y` gives it. Has the
 * README's programs under their own names, and as 0.mts, 1.mts …
 */
function application(t: ExecutionContext): string {
  const dir = project(t)
  writeFileSync(join(dir, 'package.json'), '{ "type": "commonjs" }')
  for (const [index, code] of PROGRAMS.entries()) {
    for (const file of [`${index}.mts`, FILES[index]!]) writeFileSync(join(dir, file), code)
  }
  return dir
}

withCompiler('the programs of the README compile in strict TypeScript', async (t) => {
  t.timeout(120_000)
  const dir = application(t)
  t.is(PROGRAMS.length, 2)
  const tsc = rootPath('node_modules/typescript/bin/tsc')
  const flags = ['--strict', '--exactOptionalPropertyTypes', '--module', 'nodenext', '--noEmit']
  // The second program names another way to get its session.
  const other = PROGRAMS[1]?.replace(/= await join.*\/\/ or /, '= ').replace('{ join }', '{ open }')
  writeFileSync(join(dir, 'other.mts'), other ?? '')
  const files = [...PROGRAMS.map((_, index) => `${index}.mts`), 'other.mts']
  const { stdout } = await run(process.execPath, [tsc, ...flags, '--types', 'node', ...files], {
    cwd: dir,
  })
  t.is(stdout, '')
})

withLinks(
  'the job of the README runs in one process, and in the other one when that is killed',
  async (t) => {
    t.timeout(120_000)
    const dir = application(t)
    const start = (): Child => Child.start(t, join(dir, FILES[0]!), [], { cwd: dir })
    const runs = (child: Child): boolean =>
      child.lines.includes(`process ${child.process.pid} runs the job`)
    const first = start()
    await eventually('the first process runs the job', () => runs(first))
    const second = start()
    await eventually('the second process has a database', () => existsSync(join(dir, 'data/2.db')))
    t.false(runs(second))
    await first.kill()
    await eventually('the second process runs the job', () => runs(second))
  },
)

withLinks('the other program of the README runs, ends by itself, and runs again', async (t) => {
  t.timeout(120_000)
  const dir = application(t)
  for (let round = 1; round <= 2; round += 1) {
    const { code, stdout, stderr } = await Child.start(t, join(dir, FILES[1]!), [], {
      cwd: dir,
    }).end()
    t.is(code, 0, stderr)
    t.regex(stdout, /\/member-\d+ is one of \[[^]*fencing token \d+/)
  }
})
