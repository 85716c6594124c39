/**
 * `npm run install-matrix -- [--only PART] [NODE …]`: installs the package with each package
 * manager, and loads it with the runtimes, tools and frameworks that people use, as they are in the
 * registry. Each NODE is the path of another Node, with its npm beside it. Prints a table; the exit
 * code is 1 if a row fails.
 */
import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { rootPath } from '../../support.js'
import { lendAddon, lendPrebuilt } from './addon.js'
import { base, project, row, said } from './commands.js'
import { checkFrameworks } from './frameworks.js'
import { checkKeyv } from './keyv-suite.js'
import { checkManagers } from './managers.js'
import { COMPILER_OPTIONS, TYPED } from './programs.js'
import { MORE_SETTINGS, NEW_SETTINGS, OLD_SETTINGS, SETTINGS } from './programs.js'
import { checkRuntimes } from './runtimes.js'
import { BUNDLERS, RUNNERS, testFor } from './tools.js'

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

async function checkGit(): Promise<void> {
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
}

/** The oldest versions that docs/reference/installing.md names, with the flags that they need. */
const OLDEST_COMPILERS = [['5.0', '--skipLibCheck'], ['5.6']]

async function checkTools(): Promise<void> {
  const tools = project('tools')
  const packages = [
    tarball,
    '@types/node@20',
    'typescript5@npm:typescript@5',
    'typescript7@npm:typescript@7',
    ...OLDEST_COMPILERS.map(([version]) => `typescript${version}@npm:typescript@${version}`),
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
    const settings = [
      ...SETTINGS,
      ...MORE_SETTINGS,
      ...(version === 5 ? OLD_SETTINGS : NEW_SETTINGS),
    ]
    const compiler = `node_modules/typescript${version}/bin/tsc`
    for (const [files, ...options] of settings) {
      const args = [compiler, ...COMPILER_OPTIONS, ...options, ...files]
      const name = `TypeScript ${version}: ${options.join(' ')} (${files.join(', ')})`
      await row(name, () => said(tools, process.execPath, ...args), /^$/)
    }
  }

  for (const [version, ...flags] of OLDEST_COMPILERS) {
    const compiler = `node_modules/typescript${version}/bin/tsc`
    const args = [compiler, ...COMPILER_OPTIONS, ...flags, '--module', 'node16']
    const compile = () => said(tools, process.execPath, ...args, 'typed.mts', 'typed.cts')
    await row(['TypeScript', version, ...flags].join(' '), compile, /^$/)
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
  // The bundle is moved, so that it finds only the packages beside it, and none in its build
  // folder.
  const elsewhere = join(base, 'elsewhere')
  renameSync(tools, elsewhere)
  for (const { name, file, expected } of BUNDLERS) {
    await row(
      name,
      () => said(elsewhere, process.execPath, `out/${file}`, `data-${file}`),
      expected,
    )
  }
}

const { values, positionals } = parseArgs({
  options: { only: { type: 'string' } },
  allowPositionals: true,
})
const nodes = [process.execPath, ...positionals]
const PARTS = {
  managers: () => checkManagers(nodes, tarball),
  git: checkGit,
  runtimes: () => checkRuntimes(nodes, tarball, fromGit),
  tools: checkTools,
  keyv: () => checkKeyv(nodes.at(-1) ?? process.execPath, tarball),
  frameworks: () => checkFrameworks(nodes.at(-1) ?? process.execPath, tarball),
}
const chosen = Object.entries(PARTS).filter(([name]) => (values.only ?? name) === name)
if (chosen.length === 0) throw new Error(`--only takes one of ${Object.keys(PARTS).join(', ')}`)
for (const [, check] of chosen) await check()
console.log(process.exitCode === 1 ? 'some are wrong' : 'all right')
