/**
 * The README's first program after each package manager, with its defaults and the steps of
 * docs/reference/installing.md.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { rootPath } from '../../support.js'
import { lendPrebuilt } from './addon.js'
import { Command, base, project, row, said } from './commands.js'
import { COMMONJS_PARTS, MODULE_PARTS } from './programs.js'
import { takeOver, withoutCompiler, writePrograms } from './runtimes.js'
import type { Runtime } from './runtimes.js'

interface Manager {
  readonly name: string
  readonly add: Runtime
  /** A second command that completes the installation. */
  readonly restore?: Runtime | undefined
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
  const pnpm = (builds: string): Runtime => [
    ...tool('pnpm/bin/pnpm.mjs'),
    'add',
    `--allow-build=${needsScript ? builds.replace('!', '') : builds}`,
  ]
  const manual = readFileSync(rootPath('docs/reference/installing.md'), 'utf8')
  const [, builds = ''] = /^pnpm add --allow-build='(.*)'/m.exec(manual) ?? []
  const yarn1 = tool('yarn/bin/yarn.js')
  return [
    { name: 'npm', add: ['npm', 'install'], ...plain },
    { name: 'pnpm', add: pnpm(builds), ...plain },
    {
      name: 'Yarn 1',
      add: [...yarn1, 'add'],
      restore: needsScript ? undefined : [...yarn1, 'install', '--ignore-scripts'],
      ...plain,
    },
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
    await checkDockerfile(`Node ${version} after the guide's Dockerfile`, env, tarball)
  }
}

/**
 * The guide's installation from a lock file keeps SQLite, and runs the script of another package.
 */
async function checkDockerfile(
  title: string,
  env: NodeJS.ProcessEnv,
  tarball: string,
): Promise<void> {
  const guide = readFileSync(rootPath('docs/guide/deploying.md'), 'utf8')
  const [, commands = 'false'] = /^RUN (npm ci.*)$/m.exec(guide) ?? []
  const other = project(`${title} other`)
  const manifest = { name: 'other', version: '1.0.0', scripts: { postinstall: 'echo > built' } }
  writeFileSync(join(other, 'package.json'), JSON.stringify(manifest))
  const place = { cwd: project(title), env }
  writePrograms(place.cwd)
  const install = async (): Promise<string> => {
    const packed = join(other, await said(other, 'npm', 'pack', '--silent'))
    await said(place, 'npm', 'install', '--package-lock-only', tarball, packed)
    await said(place, 'sh', '-c', commands)
    if (!existsSync(join(place.cwd, 'node_modules/other/built')))
      return 'the other script did not run'
    return takeOver(place, [['node'], ['node']])
  }
  await row(`${title}: the first program`, install, /^taken over$/)
}

async function checkManager(
  title: string,
  { add, restore, node, vivarium, fields = {} }: Manager,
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
    if (restore !== undefined) await said(place, ...restore)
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
