/**
 * `npm run install-matrix`: installs the package with each package manager, and loads it with the tools that people use, as they are in
 * the registry. Everything is in a temporary folder, which goes at the end. Prints a table; the exit code is 1 if a row fails.
 */
import { spawn } from 'node:child_process'
import { copyFileSync, mkdirSync, mkdtempSync, realpathSync } from 'node:fs'
import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { rootPath } from '../system/support.js'
import { COMMONJS, COMPILER_OPTIONS, MODULE, TYPED } from './programs.js'
import { MORE_SETTINGS, NEW_SETTINGS, OLD_SETTINGS, SETTINGS } from './programs.js'
import { BUNDLERS, RUNNERS, testFor } from './tools.js'

const base = realpathSync(mkdtempSync(join(tmpdir(), 'vivarium-matrix-')))
/** The running process groups. A package manager starts child processes. */
const running = new Set<number>()
process.once('exit', () => {
  for (const group of running) process.kill(-group, 'SIGKILL')
  rmSync(base, { recursive: true, force: true, maxRetries: 9 })
})
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.once(signal, () => process.exit(1))
}

const env = {
  ...process.env,
  NO_COLOR: '1',
  npm_config_cache: join(base, 'cache'),
  npm_config_audit: 'false',
  npm_config_fund: 'false',
  npm_config_update_notifier: 'false',
  // The new folder is no Corepack project, and no user can answer prompts.
  COREPACK_ENABLE_STRICT: '0',
  CI: 'true',
  YARN_ENABLE_IMMUTABLE_INSTALLS: 'false',
  YARN_ENABLE_TELEMETRY: 'false',
  YARN_ENABLE_SCRIPTS: 'false',
  YARN_NODE_LINKER: 'node-modules',
}

/** Returns the command's standard output. If it fails, the error contains all its output. */
function said(cwd: string, command: string, ...args: readonly string[]): Promise<string> {
  const child = spawn(command, args, {
    cwd,
    env,
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const group = child.pid
  if (group !== undefined) running.add(group)
  let stdout = ''
  let all = ''
  child.stdout.on('data', (chunk: Buffer) => void (stdout += chunk.toString()))
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk: Buffer) => void (all += chunk.toString()))
  }
  return new Promise((resolve, reject) => {
    child.once('error', reject)
    child.once('close', (code) => {
      if (group !== undefined) running.delete(group)
      if (code === 0) resolve(stdout.trim())
      else reject(new Error(`${command} ${args.join(' ')} ended with ${code}\n${all}`))
    })
  })
}

let failures = 0

async function row(name: string, check: () => Promise<string>, expected: RegExp): Promise<void> {
  const answer = await check().catch(String)
  const isRight = expected.test(answer)
  if (!isRight) failures++
  const detail = isRight ? '' : `\n       ${answer.trim().slice(-1500)}`
  console.log(`${isRight ? 'right' : 'WRONG'}  ${name}${detail}`)
}

/** A folder with the two programs. */
function project(name: string): string {
  const dir = join(base, name)
  mkdirSync(dir)
  writeFileSync(join(dir, 'package.json'), '{ "private": true }')
  writeFileSync(join(dir, 'module.mjs'), MODULE)
  writeFileSync(join(dir, 'commonjs.cjs'), COMMONJS)
  return dir
}

const ADDON = 'build/Release/better_sqlite3.node'

/** Reuses the native addon of this checkout, because compiling it takes minutes. */
function lendAddon(dir: string): void {
  const own = realpathSync(join(dir, 'node_modules/vivarium'))
  const manifest = createRequire(join(own, 'package.json')).resolve('better-sqlite3/package.json')
  const to = join(dirname(manifest), ADDON)
  mkdirSync(dirname(to), { recursive: true })
  copyFileSync(rootPath(`node_modules/better-sqlite3/${ADDON}`), to)
}

/** Offers the addon to install scripts as a cached prebuilt binary. */
async function lendPrebuilt(): Promise<void> {
  const require = createRequire(rootPath('node_modules/better-sqlite3/package.json'))
  const prebuilt = require('prebuild-install/util')
  const { platform, arch } = process
  const pkg = require('./package.json')
  const url = prebuilt.getDownloadUrl({ pkg, platform, arch, 'tag-prefix': 'v' })
  process.env['npm_config_cache'] = env.npm_config_cache
  const path = prebuilt.cachedPrebuild(url)
  mkdirSync(dirname(path), { recursive: true })
  await said(rootPath('node_modules/better-sqlite3'), 'tar', '-czf', path, ADDON)
}

/** Checks that the ES module and the CommonJS program both join. */
async function loaded(dir: string): Promise<string> {
  lendAddon(dir)
  const answers = await Promise.all(
    ['module.mjs', 'commonjs.cjs'].map((file) => said(dir, process.execPath, file, `data-${file}`)),
  )
  return answers.join(' ')
}

const BOTH_JOINED = /^joined joined$/

const tarball = join(
  base,
  await said(rootPath(), 'npm', 'pack', '--silent', '--pack-destination', base),
)
// An installation from git has only committed files.
const repository = join(base, 'repository')
await said(base, 'git', 'clone', '--quiet', rootPath(), repository)
const fromGit = `git+${pathToFileURL(repository).href}`

const INSTALLERS: readonly (readonly [name: string, ...command: string[]])[] = [
  ['npm', 'npm', 'install', '--ignore-scripts'],
  ['pnpm', 'npx', '--yes', 'pnpm@10', 'add', '--ignore-scripts'],
  ['Yarn 1', 'npx', '--yes', 'yarn@1', 'add', '--ignore-scripts'],
  ['Yarn 4', 'npx', '--yes', '--package=@yarnpkg/cli-dist@4', 'yarn', 'add'],
]
for (const [name, command = '', ...args] of INSTALLERS) {
  const dir = project(`tarball-${name.replace(' ', '-')}`)
  if (name === 'Yarn 4') writeFileSync(join(dir, 'yarn.lock'), '')
  const install = async (): Promise<string> => {
    await said(dir, command, ...args, name === 'Yarn 4' ? `vivarium@file:${tarball}` : tarball)
    return loaded(dir)
  }
  await row(`${name}: from the tarball`, install, BOTH_JOINED)
}

// Scripts run here, as they build the library.
await lendPrebuilt()
const git = project('git-npm')
const installFromGit = async (): Promise<string> => {
  writeFileSync(
    join(git, 'package.json'),
    '{ "private": true, "allowScripts": { "better-sqlite3": true } }',
  )
  await said(git, 'npm', 'install', fromGit)
  return loaded(git)
}
await row('npm: from git', installFromGit, BOTH_JOINED)

const tools = project('tools')
const packages = [
  tarball,
  '@types/node@20',
  'typescript5@npm:typescript@5',
  'typescript7@npm:typescript@7',
  'esbuild',
  'webpack@5',
  'jest@30',
  'jest-environment-jsdom@30',
  'vitest@4',
  'jsdom@26',
]
await said(tools, 'npm', 'install', '--ignore-scripts', ...packages)
lendAddon(tools)

for (const name of ['typed.ts', 'typed.mts', 'typed.cts']) writeFileSync(join(tools, name), TYPED)
for (const version of [5, 7]) {
  const settings = [...SETTINGS, ...MORE_SETTINGS, ...(version === 5 ? OLD_SETTINGS : NEW_SETTINGS)]
  const compiler = `node_modules/typescript${version}/bin/tsc`
  for (const [files, ...options] of settings) {
    const args = [compiler, ...COMPILER_OPTIONS, ...options, ...files]
    const name = `TypeScript ${version}: ${options.join(' ')} (${files.join(', ')})`
    await row(name, () => said(tools, process.execPath, ...args), /^$/)
  }
}

for (const { name, file, args } of RUNNERS) {
  mkdirSync(dirname(join(tools, file)), { recursive: true })
  writeFileSync(join(tools, file), testFor(file))
  const check = async (): Promise<string> => {
    await said(tools, process.execPath, ...args)
    return 'passed'
  }
  await row(name, check, /^passed$/)
}

for (const { file, config, args } of BUNDLERS) {
  if (config !== undefined) writeFileSync(join(tools, `${file}.config.cjs`), config)
  await said(tools, process.execPath, ...args)
}
// The bundle is moved, so that it finds only the packages beside it, and none in its build folder.
const elsewhere = join(base, 'elsewhere')
renameSync(tools, elsewhere)
for (const { name, file, expected } of BUNDLERS) {
  await row(name, () => said(elsewhere, process.execPath, `out/${file}`, `data-${file}`), expected)
}

console.log(failures === 0 ? 'all right' : `${failures} wrong`)
process.exitCode = failures === 0 ? 0 : 1
