/**
 * Installs the packed package in a new project, then loads it and compiles against it, without a
 * network.
 */
import { execFile } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { promisify } from 'node:util'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { build } from 'esbuild'
import { withoutComments } from '../../repository/declarations/published-api.js'
import { isBrokenIn, linksOf, readPage } from '../../repository/pages.js'
import { rootPath, temporaryDirectory } from '../../support.js'
import { ADAPTERS, ATTEMPT, COMMONJS, COMMONJS_PARTS, MODULE, MODULE_PARTS } from './programs.js'
import { COMPILER_OPTIONS, EXTREMES, NEW_SETTINGS, SETTINGS } from './programs.js'
import { INFERRED, MISUSED, TYPED, WHOLE_API } from './programs.js'
import { SQLITE_PACKAGE } from './sqlite-package.js'
import { withLinks } from '../../systems.js'
import { IS_WINDOWS } from '../../../lib/shell/platform/system.js'

const test = withLinks
const run = promisify(execFile)

const project = mkdtempSync(join(tmpdir(), 'vivarium-package-'))
const own = join(project, 'node_modules/vivarium')
const manifest = JSON.parse(readFileSync(rootPath('package.json'), 'utf8'))
/** The unbundled dependencies, which a test project takes from this checkout. */
const LENT = [...Object.keys(manifest.dependencies), SQLITE_PACKAGE].filter((name) => {
  return !manifest.bundleDependencies.includes(name)
})
let tarballBytes = 0

async function pack(cwd: string, to: string, ...flags: readonly string[]) {
  const args = ['pack', ...flags, '--silent', '--json', '--pack-destination', to]
  // On Windows, the command `npm` would need a shell.
  if (IS_WINDOWS) args.unshift(join(process.execPath, '../node_modules/npm/bin/npm-cli.js'))
  const { stdout } = await run(IS_WINDOWS ? process.execPath : 'npm', args, {
    cwd,
    maxBuffer: 1e8,
  })
  // npm 12 prints an object, and earlier versions an array.
  return Object.values<{ filename: string; size: number }>(JSON.parse(stdout))[0]!
}

ava.before(async () => {
  const { filename, size } = await pack(rootPath(), project, '--ignore-scripts')
  tarballBytes = size
  mkdirSync(own, { recursive: true })
  await run('tar', ['-xzf', `../../${filename}`, '--strip-components=1'], { cwd: own })
  for (const name of LENT) lend(name, project)
  for (const name of ['typed.ts', 'typed.mts', 'typed.cts']) write(name, TYPED)
  write('whole-api.mts', WHOLE_API)
  write('inferred.mts', INFERRED)
  write('misused.mts', MISUSED)
  write('module.mjs', MODULE)
  write('commonjs.cjs', COMMONJS)
  write('parts.mjs', MODULE_PARTS)
  write('parts.cjs', COMMONJS_PARTS)
})

ava.after.always(() => rmSync(project, { recursive: true, force: true, maxRetries: 9 }))

function write(name: string, text: string): void {
  writeFileSync(join(project, name), text)
}

function lend(name: string, to: string, as: string = name): void {
  const path = join(to, 'node_modules', as)
  mkdirSync(dirname(path), { recursive: true })
  symlinkSync(rootPath(`node_modules/${name}`), path, 'junction')
}

/** A project in which the package is installed, perhaps without one of its dependencies. */
function otherProject(t: ExecutionContext, without?: string): string {
  const dir = temporaryDirectory(t)
  const filter = (path: string): boolean => !/\.(ts|md)$/.test(path)
  cpSync(own, join(dir, 'node_modules/vivarium'), { recursive: true, filter })
  for (const name of LENT) if (name !== without) lend(name, dir)
  writeFileSync(join(dir, 'attempt.mjs'), ATTEMPT)
  return dir
}

/** Returns the result of `join` in that project. The program must not crash. */
async function attempt(dir: string): Promise<string> {
  return (await run(process.execPath, ['attempt.mjs'], { cwd: dir })).stdout
}

/** The compiler's messages; empty if there are none. */
function compile(...args: readonly string[]): Promise<string> {
  return compileIn(project, ...args)
}

async function compileIn(cwd: string, ...args: readonly string[]): Promise<string> {
  const compiler = rootPath('node_modules/typescript/bin/tsc')
  const words = [compiler, '--skipDefaultLibCheck', ...args]
  const { stdout } = await run(process.execPath, words, { cwd }).catch((e) => e)
  return stdout
}

async function said(...args: readonly string[]): Promise<string> {
  const dir = mkdtempSync(join(project, 'data-'))
  const { stdout } = await run(process.execPath, [...args, dir], { cwd: project })
  return stdout.trim()
}

test('the package bundles node-ipc and its dependencies in locked versions, with licences, and has no tests', (t) => {
  const lock = JSON.parse(readFileSync(rootPath('package-lock.json'), 'utf8'))
  for (const name of ['node-ipc', 'event-pubsub', 'js-message', 'js-queue', 'strong-type']) {
    const folder = join(own, 'node_modules', name)
    const { version } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
    t.is(version, lock.packages[`node_modules/${name}`].version)
    t.true(existsSync(join(folder, 'licence')) || existsSync(join(folder, 'licence.md')), name)
  }
  t.deepEqual(readdirSync(join(own, 'dist')).toSorted(), ['commonjs', 'module'])
  t.true(tarballBytes < 3_300_000, `${tarballBytes} bytes`)
})

test('the package has each page that a message names', (t) => {
  const code = readdirSync(join(own, 'dist/module'))
    .filter((name) => name.endsWith('.js'))
    .map((name) => readFileSync(join(own, 'dist/module', name), 'utf8'))
  const named = new Set(code.join('').match(/docs\/[\w/-]+\.md/g))
  t.true(named.has('docs/reference/installing.md'))
  for (const page of named) t.true(existsSync(join(own, page)), page)
})

test('every link of every packed page leads to a packed file, and to a heading of it', (t) => {
  const links = readdirSync(own, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md') && !name.startsWith('node_modules'))
    .flatMap((page) => linksOf(page, readPage(page, own)).map((link) => ({ page, ...link })))
  t.true(links.some(({ file }) => file.startsWith('docs/api/')))
  t.deepEqual(
    links.filter((link) => isBrokenIn(own, link)),
    [],
  )
})

test('the packed manifest has no script that npm asks a user to approve, and the checkout keeps its own', async (t) => {
  const dir = temporaryDirectory(t)
  for (const file of ['package.json', '.build/pack.js', '.build/shared.js'])
    cpSync(rootPath(file), join(dir, file))
  writeFileSync(join(dir, '.build/prepare.js'), '')
  const { filename } = await pack(dir, dir)
  const { stdout } = await run('tar', ['-xzOf', filename, 'package/package.json'], { cwd: dir })
  const scripts = Object.keys(JSON.parse(stdout).scripts)
  t.deepEqual(
    scripts.filter((name) => /^(prepare|(pre|post)?install)$/.test(name)),
    [],
  )
  t.true(readFileSync(join(dir, 'package.json')).equals(readFileSync(rootPath('package.json'))))
})

test('the package has the examples that the manual says to copy', async (t) => {
  for (const name of ['s3-archive.ts', 'opentelemetry/spans.ts'])
    t.true(existsSync(join(own, 'examples', name)), name)
  cpSync(join(own, 'dist/module/examples/s3-archive.mjs'), join(project, 's3-archive.mjs'))
  write('s3.mjs', "import { s3Archive } from './s3-archive.mjs'; console.log(typeof s3Archive)")
  t.is(await said('s3.mjs'), 'function')
})

test('an ES module imports it and joins', async (t) => {
  t.is(await said('module.mjs'), 'joined')
})

test('a CommonJS file requires it and joins, also where Node cannot require ES modules', async (t) => {
  t.is(await said('commonjs.cjs'), 'joined')
  t.is(await said('--no-experimental-require-module', 'commonjs.cjs'), 'joined')
})

test('each entry point finds the files that it reads or starts', async (t) => {
  t.is(await said('parts.mjs'), '200 true true')
  t.is(await said('--no-experimental-require-module', 'parts.cjs'), '200 true true')
  const { stdout } = await run(process.execPath, [join(own, manifest.bin.vivarium), '--version'])
  t.is(stdout.trim(), manifest.version)
})

test('an error is printed with the name of its class', async (t) => {
  write(
    'error.mjs',
    `import { ZooKeeperError } from 'vivarium'\nconsole.log(new ZooKeeperError('NO_NODE', 'gone'))`,
  )
  t.regex(await said('error.mjs'), /^ZooKeeperError: gone\n/)
})

test('each adapter loads by import and by require, or says that its peer is missing', async (t) => {
  const dir = otherProject(t)
  writeFileSync(join(dir, 'adapters.cjs'), ADAPTERS)
  const loaded = async (): Promise<string> => {
    const args = ['--no-experimental-require-module', 'adapters.cjs']
    return (await run(process.execPath, args, { cwd: dir })).stdout.trim().replaceAll('\n', ', ')
  }
  t.is(
    await loaded(),
    'RateLimitStore, INSTALLATION, createStore, KeyvStore, ThrottlerStore, INSTALLATION',
  )
  for (const name of Object.keys(manifest.peerDependencies)) lend(name, dir)
  t.is(
    await loaded(),
    'RateLimitStore, SessionStore, createStore, KeyvStore, ThrottlerStore, createAdapter',
  )
})

test('TypeScript finds its types with each setting for modules', async (t) => {
  for (const [files, ...options] of [...NEW_SETTINGS, ...SETTINGS]) {
    t.is(await compile(...COMPILER_OPTIONS, ...options, ...files), '', options.join(' '))
  }
})

test('the whole API compiles with default and with strict options', async (t) => {
  const files = ['whole-api.mts', 'inferred.mts', 'misused.mts']
  for (const options of EXTREMES) {
    const flags = options.split(' ').filter(Boolean)
    t.is(await compile('--noEmit', ...flags, ...files), '', options)
  }
})

test('each entry point compiles with the oldest and the newest types of Node', async (t) => {
  const entries = Object.keys(manifest.exports).filter((entry) => !entry.endsWith('.json'))
  const program = entries.map((entry, n) => `export * as e${n} from 'vivarium${entry.slice(1)}'\n`)
  for (const types of ['@types/node', 'types-node-26']) {
    const dir = temporaryDirectory(t)
    cpSync(own, join(dir, 'node_modules/vivarium'), { recursive: true })
    lend(types, dir, '@types/node')
    const files = ['entries.mts', 'entries.cts']
    for (const file of files) writeFileSync(join(dir, file), program.join(''))
    t.is(await compileIn(dir, ...COMPILER_OPTIONS, '--module', 'nodenext', ...files), '', types)
  }
})

test('the declarations of internal classes are not published', (t) => {
  const lib = join(own, 'dist/module')
  const names = readdirSync(lib, { recursive: true, encoding: 'utf8' })
  const code = names.filter((name) => name.endsWith('.d.ts')).map((name) => codeOf(join(lib, name)))
  const classes = code.join('').match(/(?<=class )\w+/g) ?? []
  const known = new Set(['Session', 'SessionCore', 'ReplicaThread', 'Tree'])
  t.deepEqual(
    classes.filter((name) => known.has(name)),
    ['Session'],
  )
})

test('the main declarations need no types that are missing after the installation', (t) => {
  const lib = join(own, 'dist/module')
  const found = reachable(lib, 'index.d.ts')
  t.true(found.size > 10)
  for (const name of found) {
    for (const [, from = ''] of codeOf(join(lib, name)).matchAll(/from '([^']+)'/g)) {
      t.regex(from, /^(node:|\.\.?\/)/, name)
    }
  }
})

test('the package has only the declaration files that an entry point reaches', (t) => {
  const lib = join(own, 'dist/commonjs')
  const found = new Set<string>()
  for (const { require: path } of Object.values<{ require?: string }>(manifest.exports))
    if (path) reachable(lib, relative(lib, join(own, path.replace(/js$/, 'd.ts'))), found)
  const shipped = readdirSync(lib, { recursive: true, encoding: 'utf8' })
  t.deepEqual(shipped.filter((name) => name.endsWith('.d.ts')).toSorted(), [...found].toSorted())
})

/** A declaration file without its comments, whose examples have imports too. */
function codeOf(path: string): string {
  return withoutComments(readFileSync(path, 'utf8'))
}

/** The declaration files that are reachable from `entry`. */
function reachable(lib: string, entry: string, found: Set<string> = new Set()): Set<string> {
  if (found.has(entry)) return found
  found.add(entry)
  const text = codeOf(join(lib, entry))
  for (const [, from = ''] of text.matchAll(/(?:from|import\()\s*'(\.[^']+)\.js'/g)) {
    reachable(lib, join(dirname(entry), `${from}.d.ts`), found)
  }
  return found
}

test('a missing part of the installation is named, with a solution', async (t) => {
  const bundled = otherProject(t)
  rmSync(join(bundled, 'node_modules/vivarium/dist/module/shell/thread/replica-thread.bundle.cjs'))
  const expected = /^INSTALLATION .*replica-thread\.bundle\.cjs.*--external:vivarium/
  t.regex(await attempt(bundled), expected)
  t.regex(
    await attempt(otherProject(t, SQLITE_PACKAGE)),
    /^INSTALLATION .*better-sqlite3.*--omit=optional/,
  )
})

test('a command without SQLite blames the installation, and not the directory', async (t) => {
  const dir = temporaryDirectory(t)
  await run(process.execPath, ['module.mjs', dir], { cwd: project })
  const command = join(
    otherProject(t, SQLITE_PACKAGE),
    'node_modules/vivarium',
    manifest.bin.vivarium,
  )
  const error = await t.throwsAsync(run(process.execPath, [command, 'inspect', '--dir', dir]))
  t.regex(error.message, /^vivarium: INSTALLATION: Node .* needs better-sqlite3.*--omit=optional/m)
})

test('an addon without a binary is named, with a solution', async (t) => {
  const dir = otherProject(t, SQLITE_PACKAGE)
  const folder = `node_modules/${SQLITE_PACKAGE}`
  cpSync(rootPath(folder), join(dir, folder), {
    recursive: true,
    filter: (path) => !/better-sqlite3(-13)?[\\/](build|deps|prebuilds)/.test(path),
  })
  for (const name of ['bindings', 'file-uri-to-path']) lend(name, dir)
  const advice = SQLITE_PACKAGE.endsWith('13')
    ? 'npm run build-release'
    : 'npm rebuild better-sqlite3'
  t.regex(await attempt(dir), new RegExp(`^INSTALLATION .*${advice}`, 's'))
})

test('tools without support for `exports` find a file and types for each entry point', (t) => {
  const entries = Object.keys(manifest.exports).filter((entry) => !entry.endsWith('.json'))
  const { '*': types } = manifest.typesVersions
  for (const entry of entries) {
    const [path] = entry === '.' ? [manifest.types] : types[entry.slice(2)]
    t.true(existsSync(join(own, path)), entry)
  }
  t.true(existsSync(join(own, manifest.main)))
})

for (const format of ['esm', 'cjs'] as const) {
  test(`in a bundle (${format}), join fails with the advice to mark the package as external`, async (t) => {
    const outfile = join(project, `bundle-${format}/main.${format === 'esm' ? 'mjs' : 'cjs'}`)
    const entryPoints = [join(project, 'module.mjs')]
    await build({ entryPoints, outfile, format, bundle: true, platform: 'node', logLevel: 'error' })
    t.regex(await said(outfile), /^INSTALLATION .*--external:vivarium/)
  })

  test(`in a bundle (${format}), open gives that advice too, also beside other entry points`, async (t) => {
    const outfile = join(temporaryDirectory(t), `main.${format === 'esm' ? 'mjs' : 'cjs'}`)
    const contents = `
      import { open } from 'vivarium'
      export { admin } from 'vivarium/admin'
      export { serve } from 'vivarium/gateway'
      open(process.argv[2]).catch((error) => console.log(error.code, error.message))`
    const stdin = { contents, resolveDir: project }
    await build({ stdin, outfile, format, bundle: true, platform: 'node', logLevel: 'error' })
    t.regex(await said(outfile), /^INSTALLATION .*--external:vivarium/)
  })
}
