/**
 * The README's programs on each Node, on Bun and on Deno, after an installation without a compiler.
 * Bun and Deno also run the manual's programs.
 */
import {
  existsSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { basename, delimiter, dirname, join } from 'node:path'
import { rootPath } from '../../support.js'
import { PROGRAMS as MANUAL_PROGRAMS, RECIPE_PROGRAMS, patternOf } from '../examples/manual.js'
import { compileShim } from '../faults/shim.js'
import { expectProgress } from '../../progress.js'
import { NEEDS_ADDON } from './addon.js'
import { Command, base, project, row, said } from './commands.js'
import type { Place } from './commands.js'
import { MODULE_PARTS, REJECTION_IN_SHUTDOWN, SLOW_DISK } from './programs.js'

/** The start of a command line that runs a program. */
export type Runtime = readonly [string, ...string[]]

/** In order: a job, and znodes with a recipe. */
const PROGRAMS = [...readFileSync(rootPath('README.md'), 'utf8').matchAll(/```ts\n([^]*?)```/g)]
const RUNTIME_ENV = { DENO_DIR: join(base, 'deno') }
const ALL_RUN = /^\/member-\d+ [^]*fencing token \d+ taken over/
/** Bun and Deno print objects differently from the manual. */
const LOG_AS_NODE = `import { format as formatAsNode } from 'node:util'
console.log = (...values) => process.stdout.write(formatAsNode(...values) + '\\n')
`

export async function checkRuntimes(
  nodes: readonly string[],
  tarball: string,
  fromGit: string,
): Promise<void> {
  let installed: { dir: string; node: string } | undefined
  for (const node of nodes) {
    const [version, napi] = (
      await said(base, node, '-p', 'process.version + " " + process.versions.napi')
    ).split(' ')
    // An older Node needs the install script, which the rows of the package managers cover.
    if (Number(napi) < 10) continue
    const env = withoutCompiler(node, true)
    const ways = [
      ['the tarball, without scripts', '--ignore-scripts', tarball],
      ['git, with scripts', fromGit],
    ]
    for (const [index, [way, ...args]] of ways.entries()) {
      const dir = project(`node-${version}-${index}`)
      const check = async (): Promise<string> => {
        const begun = performance.now()
        await said({ cwd: dir, env }, 'npm', 'install', ...args)
        const seconds = ((performance.now() - begun) / 1000).toFixed(1)
        return `${await runPrograms(dir, [node], [node])} (installed in ${seconds} s)`
      }
      await row(`Node ${version} without a compiler: from ${way}`, check, ALL_RUN)
      if (index === 0) installed = { dir, node }
    }
  }
  if (installed === undefined)
    return expectProgress('Nodes from 22.14 on, which Bun and Deno need', 0)
  await checkMixed(installed.dir, installed.node)
}

/** Each other runtime writes a directory, and then shares it with this Node. */
async function checkMixed(dir: string, node: string): Promise<void> {
  const runtimes = project('runtimes')
  await said(runtimes, 'npm', 'install', '--ignore-scripts', 'bun', 'deno')
  const others: Runtime[] = [
    [binaryIn(join(runtimes, 'node_modules/@oven'), 'bin/bun')],
    [binaryIn(join(runtimes, 'node_modules/@deno'), 'deno'), 'run', '--allow-all'],
  ]
  writeFileSync(join(dir, 'rejection.mjs'), REJECTION_IN_SHUTDOWN)
  writeFileSync(join(dir, 'slow-disk.mjs'), SLOW_DISK)
  const shim = compileShim(runtimes)
  for (const other of others) {
    const name = basename(other[0])
    await row(`${name}: the manual's programs`, () => runManual(dir, other), /^ran$/)
    await row(
      `${name}: a shutdown goes on after an unhandled rejection`,
      () => said({ cwd: dir, env: RUNTIME_ENV }, ...other, 'rejection.mjs'),
      /ended with 1$[^]*^cleaned up$/m,
    )
    const env = { ...RUNTIME_ENV, LD_PRELOAD: shim, SYNC_IS_SLOW_WHILE: join(runtimes, name) }
    const write = (): Promise<string> => said({ cwd: dir, env }, ...other, 'slow-disk.mjs')
    if (shim !== undefined)
      await row(`${name}: writes to a slow disk`, write, /^0 retries, 26 bytes$/)
  }
  if (NEEDS_ADDON) {
    others.push([process.execPath])
    // A current Node does not install the package that this one needs.
    const sqlite = 'node_modules/better-sqlite3'
    rmSync(join(dir, sqlite), { recursive: true, force: true })
    symlinkSync(rootPath(sqlite), join(dir, sqlite))
  }
  for (const other of others) {
    const [version] = (await said(dir, other[0], '--version')).match(/\d+\.\d+\.\d+/) ?? []
    const name = `${basename(other[0])} ${version}, in one directory with the last Node`
    await row(name, () => runPrograms(dir, other, [node]), ALL_RUN)
  }
  const [bun] = others[0]!
  writeFileSync(join(dir, 'parts.mjs'), MODULE_PARTS)
  await row(
    'bun: the console and workers',
    () => said(dir, bun, 'parts.mjs', 'parts'),
    /^200 true true$/,
  )
  for (const args of [
    ['rejection.mjs', 'listens'],
    ['--unhandled-rejections=none', 'rejection.mjs'],
  ])
    await row(`bun: ${args.join(' ')} exits with 0`, () => said(dir, bun, ...args), /^cleaned up$/)
}

async function runManual(dir: string, runtime: Runtime): Promise<string> {
  // `open` refuses a new ./data below a project that has one.
  rmSync(join(dir, 'data'), { recursive: true, force: true })
  for (const shown of [...MANUAL_PROGRAMS, ...RECIPE_PROGRAMS]) {
    const { title, code, prints } = shown
    const file = RECIPE_PROGRAMS.includes(shown) ? 'try.mts' : 'try.mjs'
    const cwd = mkdtempSync(join(dir, 'manual-'))
    writeFileSync(join(cwd, file), LOG_AS_NODE + code)
    const program = new Command({ cwd, env: RUNTIME_ENV }, ...runtime, file)
    const hasPrinted = (): boolean =>
      program.stdout.split('\n').some((line) => patternOf(prints).test(line))
    try {
      await program.until(`${title} prints ${prints}`, hasPrinted)
    } finally {
      await program.stop('SIGKILL')
    }
  }
  return 'ran'
}

/** The package of a runtime has a package for each system, and installs those that fit. */
function binaryIn(scope: string, file: string): string {
  const [name = ''] = readdirSync(scope).toSorted()
  return join(scope, name, file)
}

export function writePrograms(dir: string): void {
  for (const [index, [, code = '']] of PROGRAMS.entries())
    writeFileSync(join(dir, `${index}.mjs`), code)
}

/**
 * Runs the short program with `first`. Then both runtimes start the job, and each takes it over
 * from the other.
 */
async function runPrograms(cwd: string, first: Runtime, second: Runtime): Promise<string> {
  writePrograms(cwd)
  const place: Place = { cwd, env: RUNTIME_ENV }
  return `${await said(place, ...first, '1.mjs')} ${await takeOver(place, [first, second, first])}`
}

/**
 * Starts the README's first program with each runtime in turn, and then kills the process before
 * it.
 */
export async function takeOver(place: Place, runtimes: readonly Runtime[]): Promise<string> {
  const started: Command[] = []
  try {
    for (const runtime of runtimes) {
      const owner = started.at(-1)
      const next = new Command(place, ...runtime, '0.mjs')
      started.push(next)
      if (owner !== undefined) {
        // The owner prints a line each second.
        const runs = runsOf(owner) + 3
        await owner.until('the job goes on', () => runsOf(owner) >= runs)
        if (runsOf(next) > 0) return 'two processes ran the job'
        await owner.stop('SIGKILL')
      }
      await next.until('the job runs', () => runsOf(next) > 0)
    }
  } finally {
    await Promise.all(started.map((each) => each.stop('SIGKILL')))
  }
  return 'taken over'
}

function runsOf({ stdout }: Command): number {
  return stdout.split('runs the job').length - 1
}

/**
 * Returns variables with which only this Node, its npm, git and what scripts need are found.
 *
 * @param isOffline  True if install scripts must not look for a prebuilt binary.
 */
export function withoutCompiler(node: string, isOffline: boolean): NodeJS.ProcessEnv {
  const folder = mkdtempSync(join(base, 'bin-'))
  const searched = [dirname(node), ...(process.env['PATH'] ?? '').split(delimiter)]
  for (const program of ['node', 'npm', 'git', 'sh', 'sed', 'basename', 'dirname', 'uname']) {
    const found = searched.map((dir) => join(dir, program)).find((path) => existsSync(path))
    if (found !== undefined) symlinkSync(found, join(folder, program))
  }
  return { PATH: folder, npm_config_build_from_source: String(isOffline) }
}
