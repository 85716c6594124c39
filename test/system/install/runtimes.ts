/** The README's programs on each Node, on Bun and on Deno, after an installation without a compiler. */
import {
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { basename, delimiter, dirname, join } from 'node:path'
import { rootPath } from '../../support.js'
import { NEEDS_ADDON, lendAddon } from './addon.js'
import { Command, base, project, row, said } from './commands.js'
import type { Place } from './commands.js'

/** The start of a command line that runs a program. */
type Runtime = readonly [string, ...string[]]

/** In order: a job, a lock, live configuration, znodes. */
const PROGRAMS = [...readFileSync(rootPath('README.md'), 'utf8').matchAll(/```ts\n([^]*?)```/g)]
const ALL_RUN = /^fencing token \d+ every [\d.]+ ms \/member-\d+ taken over/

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
    const env = { PATH: pathWithoutCompiler(node, `bin-${version}`) }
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
    return console.log('skipped  Bun and Deno: pass a Node from 22.14 on')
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
  if (NEEDS_ADDON) others.push([process.execPath])
  lendAddon(dir)
  for (const other of others) {
    const [version] = (await said(dir, other[0], '--version')).match(/\d+\.\d+\.\d+/) ?? []
    const name = `${basename(other[0])} ${version}, in one directory with the last Node`
    await row(name, () => runPrograms(dir, other, [node]), ALL_RUN)
  }
}

/** The package of a runtime has a package for each system, and installs those that fit. */
function binaryIn(scope: string, file: string): string {
  const [name = ''] = readdirSync(scope).toSorted()
  return join(scope, name, file)
}

/** Runs the short programs with `first`. Then both runtimes start the job, and each takes it over from the other. */
async function runPrograms(cwd: string, first: Runtime, second: Runtime): Promise<string> {
  for (const [index, [, code = '']] of PROGRAMS.entries())
    writeFileSync(join(cwd, `${index}.mjs`), code)
  const place: Place = { cwd, env: { DENO_DIR: join(base, 'deno') } }
  const answers: string[] = []
  for (const [index, pattern] of [/fencing token \d+/, /every .* ms/, /\/member-\d+/].entries()) {
    const output = await said(place, ...first, `${index + 1}.mjs`)
    answers.push(pattern.exec(output)?.[0] ?? output)
  }
  const started: Command[] = []
  try {
    for (const runtime of [first, second, first]) {
      const owner = started.at(-1)
      const next = new Command(place, ...runtime, '0.mjs')
      started.push(next)
      if (owner !== undefined) {
        // The owner prints a line each second.
        const length = owner.stdout.length * 3
        await owner.until('the job goes on', () => owner.stdout.length >= length)
        if (next.stdout !== '') return 'two processes ran the job'
        await owner.stop('SIGKILL')
      }
      await next.until('the job runs', () => next.stdout.includes('runs the job'))
    }
  } finally {
    await Promise.all(started.map((each) => each.stop('SIGKILL')))
  }
  return `${answers.join(' ')} taken over`
}

/** Returns a folder with links to this Node, its npm, git and what git needs. */
function pathWithoutCompiler(node: string, name: string): string {
  const folder = join(base, name)
  mkdirSync(folder)
  const searched = [dirname(node), ...(process.env['PATH'] ?? '').split(delimiter)]
  for (const program of ['node', 'npm', 'git', 'sh', 'sed', 'basename', 'uname']) {
    const found = searched.map((dir) => join(dir, program)).find((path) => existsSync(path))
    if (found !== undefined) symlinkSync(found, join(folder, program))
  }
  return folder
}
