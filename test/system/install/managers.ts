/** The README's first program after each package manager, with its defaults and the steps of docs/reference/installing.md. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { lendPrebuilt } from './addon.js'
import { Command, base, project, row, said } from './commands.js'
import { COMMONJS_PARTS, MODULE_PARTS } from './programs.js'
import { takeOver, withoutCompiler, writePrograms } from './runtimes.js'
import type { Runtime } from './runtimes.js'

interface Manager {
  readonly name: string
  readonly add: Runtime
  readonly node: Runtime
  readonly vivarium: Runtime
  /** Fields of package.json. */
  readonly fields?: object
}

/** @param needsScript  True if this Node needs the install script of SQLite. */
function managersIn(tools: string, needsScript: boolean): Manager[] {
  const tool = (path: string): Runtime => ['node', join(tools, 'node_modules', path)]
  const plain = { node: ['node'], vivarium: ['node_modules/.bin/vivarium'] } as const
  const yarn = tool('@yarnpkg/cli-dist/bin/yarn.js')
  const builds = `--allow-build=${needsScript ? '' : '!'}better-sqlite3,!msgpackr-extract`
  const scripts = needsScript ? [] : ['--ignore-scripts']
  return [
    { name: 'npm', add: ['npm', 'install'], ...plain },
    { name: 'pnpm', add: [...tool('pnpm/bin/pnpm.mjs'), 'add', builds], ...plain },
    { name: 'Yarn 1', add: [...tool('yarn/bin/yarn.js'), 'add', ...scripts], ...plain },
    {
      name: 'Yarn 4',
      add: [...yarn, 'add'],
      node: [...yarn, 'node'],
      vivarium: [...yarn, 'vivarium'],
      fields: needsScript ? { dependenciesMeta: { 'better-sqlite3': { built: true } } } : {},
    },
  ]
}

export async function checkManagers(nodes: readonly string[], tarball: string): Promise<void> {
  const tools = project('managers')
  await said(tools, 'npm', 'install', '--ignore-scripts', 'pnpm', 'yarn@1', '@yarnpkg/cli-dist@4')
  await lendPrebuilt()
  for (const node of nodes) {
    const version = await said(base, node, '--version')
    const needsScript = Number(await said(base, node, '-p', 'process.versions.napi')) < 10
    const env = withoutCompiler(node, !needsScript)
    for (const manager of managersIn(tools, needsScript))
      await checkManager(`Node ${version} after ${manager.name}`, manager, env, tarball)
  }
}

async function checkManager(
  title: string,
  { add, node, vivarium, fields = {} }: Manager,
  env: NodeJS.ProcessEnv,
  tarball: string,
): Promise<void> {
  const place = { cwd: project(title), env }
  const files = {
    'package.json': JSON.stringify(fields),
    'parts.mjs': MODULE_PARTS,
    'parts.cjs': COMMONJS_PARTS,
  }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(place.cwd, name), text)
  writePrograms(place.cwd)
  const install = async (): Promise<string> => {
    await said(place, ...add, `vivarium@file:${tarball}`)
    return takeOver(place, [node, node])
  }
  await row(`${title}: the first program`, install, /^taken over$/)
  const watching: Runtime = [...node, '--watch']
  await row(`${title}: with --watch`, () => takeOver(place, [watching, watching]), /^taken over$/)
  for (const file of ['parts.mjs', 'parts.cjs']) {
    const run = (): Promise<string> => said(place, ...node, file, `data-${file}`)
    await row(`${title}: the console and workers (${file})`, run, /^200 true true$/)
  }
  const lock = async (): Promise<string> => {
    const service = new Command(place, ...node, '0.mjs')
    await service.until('the job runs', () => service.stdout !== '')
    const args = ['lock', '/a', '--dir', 'data', '--', 'sh', '-c', 'echo held']
    return said(place, ...vivarium, ...args).finally(() => void service.stop('SIGKILL'))
  }
  await row(`${title}: vivarium lock`, lock, /^held$/)
}
