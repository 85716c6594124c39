// The lint rules that hold the architecture up, each proved by a planted fault: a project of faulty
// files is written into a temporary directory and linted with this repository's own configuration.
import test from 'ava'
import { execFile } from 'node:child_process'
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { slashed } from '../support.js'
import { withCompiler } from '../systems.js'

const root = fileURLToPath(new URL('../../../', import.meta.url))

const PURE = ['base', 'protocol', 'zab', 'tree', 'replica'].map((name) => `core/${name}`)

/** Imports between folders, and what each may take: values, only types, or nothing. */
const ARROWS: readonly (readonly [from: string, to: string, allowed: string])[] = [
  ['core/replica', 'core/zab', 'values'],
  ['core/replica/leader', 'core/replica', 'values'],
  ['core/zab', 'core/replica', 'nothing'],
  ['core/zab', 'core/tree', 'nothing'],
  ['core/replica', 'shell/wire', 'nothing'],
  ['shell/wire', 'core/protocol', 'values'],
  ['shell/wire', 'core/tree', 'types'],
  ['shell/host', 'shell/thread', 'nothing'],
  ['shell/thread', 'app/api', 'nothing'],
  ['app/view', 'core/replica', 'types'],
  ['app/session', 'app/view', 'nothing'],
  ['app/join', 'recipes', 'nothing'],
  ['recipes/locks', 'app/session', 'values'],
  ['recipes/locks', 'app/view', 'nothing'],
  ['gateway', 'shell/storage', 'nothing'],
  ['cli', 'gateway', 'values'],
]

const GLOBALS = 'eslint(no-restricted-globals)'
const IMPORTS = 'layers(downwards)'
const PROPERTIES = 'eslint(no-restricted-properties)'
const INSTANCEOF = 'unicorn(no-instanceof-builtins)'
const ASYNC = 'oxc(no-async-await)'

/** One faulty line and the rule that must catch it. */
interface Fault {
  readonly name: string
  readonly source: string
  readonly rule: string
}

/** Code that is forbidden in the pure half. */
const IMPURITIES: readonly Fault[] = [
  { name: 'date', source: 'export const at: number = Date.now()', rule: GLOBALS },
  { name: 'new-date', source: 'export const at: object = new Date()', rule: GLOBALS },
  { name: 'performance', source: 'export const at: number = performance.now()', rule: GLOBALS },
  { name: 'global-this', source: 'export const at: number = globalThis.Date.now()', rule: GLOBALS },
  { name: 'timeout', source: 'setTimeout(() => {}, 1)', rule: GLOBALS },
  { name: 'interval', source: 'setInterval(() => {}, 1)', rule: GLOBALS },
  { name: 'immediate', source: 'setImmediate(() => {})', rule: GLOBALS },
  { name: 'microtask', source: 'queueMicrotask(() => {})', rule: GLOBALS },
  { name: 'promise', source: 'export const done: object = Promise.resolve()', rule: GLOBALS },
  { name: 'process', source: 'export const pid: number = process.pid', rule: GLOBALS },
  { name: 'console', source: "console.log('here')", rule: GLOBALS },
  { name: 'crypto', source: 'export const id: string = crypto.randomUUID()', rule: GLOBALS },
  { name: 'buffer', source: 'export const bytes: Uint8Array = Buffer.alloc(1)', rule: GLOBALS },
  { name: 'dice', source: 'export const roll: number = Math.random()', rule: PROPERTIES },
  { name: 'taken-dice', source: 'export const { random } = Math', rule: PROPERTIES },
  { name: 'async', source: 'export async function act(): Promise<void> {}', rule: ASYNC },
  { name: 'async-arrow', source: 'export const act: object = async () => {}', rule: ASYNC },
  { name: 'node', source: "import 'node:fs'", rule: IMPORTS },
  {
    name: 'node-type',
    source: "import type { Stats } from 'node:fs'\nexport type S = Stats",
    rule: IMPORTS,
  },
  { name: 'builtin', source: "import 'fs'", rule: IMPORTS },
  { name: 'package', source: "import 'debug'", rule: IMPORTS },
  { name: 'detour', source: "import './../../app/session/sample.js'", rule: IMPORTS },
]

const LONG_FUNCTION = `export function long(): void {\n${'  long()\n'.repeat(69)}}`
const LONG_FILE = 'export {}\n'.repeat(401)
const HALF_SWITCH = `type Role = { readonly kind: 'looking' } | { readonly kind: 'leading' }
export function name(role: Role): void {
  switch (role.kind) {
    case 'looking':
  }
}`
const FLOATING = `export async function act(): Promise<void> {}\nact()`
const TYPE_CHECKED = 'typescript'

const CAST = 'String(1 as never)\n'
const CASTS = 'casts(no-as-never)'

/** The table of older casts in the faulty project. */
const OLD_CASTS = {
  'test/casts/same.ts': 2,
  'test/casts/more.ts': 1,
  'test/casts/fewer.ts': 2,
  'test/casts/none.ts': 1,
  'test/casts/deleted.ts': 1,
}

/** Faults of one kind each, with the file that holds them. */
const OTHERS: readonly (Fault & { readonly file: string })[] = [
  {
    name: 'a function of 71 lines',
    file: 'lib/core/zab/long-function.ts',
    source: LONG_FUNCTION,
    rule: 'eslint(max-lines-per-function)',
  },
  {
    name: 'a file of 401 lines of code',
    file: 'lib/core/zab/long-file.ts',
    source: LONG_FILE,
    rule: 'eslint(max-lines)',
  },
  {
    name: 'a promise nobody awaits',
    file: 'lib/shell/host/floating.ts',
    source: FLOATING,
    rule: `${TYPE_CHECKED}(no-floating-promises)`,
  },
  {
    name: 'a switch that forgets a member',
    file: 'lib/core/tree/half.ts',
    source: HALF_SWITCH,
    rule: `${TYPE_CHECKED}(switch-exhaustiveness-check)`,
  },
  {
    name: 'any',
    file: 'lib/shell/host/any.ts',
    source: 'export const value: any = 1',
    rule: `${TYPE_CHECKED}(no-explicit-any)`,
  },
  ...[
    { name: '`as never` in the library', file: 'lib/shell/host/cast.ts', source: CAST },
    { name: '`as never` in a test', file: 'test/casts/new.ts', source: CAST },
    { name: '`<never>`', file: 'test/casts/angle.ts', source: 'String(<never>1)' },
    { name: '`as (never)`', file: 'test/casts/wrapped.ts', source: 'String(1 as (\nnever))' },
    { name: '`as never` beside an older one', file: 'test/casts/more.ts', source: CAST + CAST },
    { name: 'an allowance of casts that is too high', file: 'test/casts/fewer.ts', source: CAST },
    {
      name: 'an allowance for a file without casts',
      file: 'test/casts/none.ts',
      source: 'String(1)',
    },
  ].map((fault) => ({ ...fault, rule: CASTS })),
  {
    name: 'ts-ignore',
    file: 'lib/shell/host/ignore.ts',
    source: '// @ts-ignore\nexport const a: string = 1',
    rule: `${TYPE_CHECKED}(ban-ts-comment)`,
  },
  {
    name: 'a cycle within a folder',
    file: 'lib/shell/host/circle.ts',
    source: "import './circle-back.js'",
    rule: 'import(no-cycle)',
  },
  {
    name: 'the other half of the cycle',
    file: 'lib/shell/host/circle-back.ts',
    source: "import './circle.js'",
    rule: 'import(no-cycle)',
  },
  {
    name: 'a barrel that is no public entry point',
    file: 'lib/shell/host/barrel.ts',
    source: "export * from './sample.js'",
    rule: 'oxc(no-barrel-file)',
  },
  {
    name: 'instanceof of what another realm may have made',
    file: 'lib/recipes/realm.ts',
    source: 'export const isError = (value: unknown): boolean => value instanceof Error',
    rule: INSTANCEOF,
  },
  {
    name: 'instanceof of a signal, which jsdom has a class of its own for',
    file: 'lib/app/session/realm.ts',
    source: 'export const isSignal = (value: unknown): boolean => value instanceof AbortSignal',
    rule: INSTANCEOF,
  },
  ...[
    'try { JSON.parse("") } catch {}',
    'Promise.resolve().catch(() => 1)',
    'Promise.resolve().then(String, (_) => 1)',
    'await Promise.allSettled([])',
  ].map((source, at) => ({
    name: `an unnamed error in ${source}`,
    file: `lib/recipes/unnamed-${at}.ts`,
    source,
    rule: 'errors(named-catch)',
  })),
  ...['shell/host', 'admin', 'cli'].map((folder) => ({
    name: `an unnamed error in lib/${folder}`,
    file: `lib/${folder}/unnamed.ts`,
    source: 'try { JSON.parse("") } catch {}',
    rule: 'errors(named-catch)',
  })),
  {
    name: 'a wide comment',
    file: 'lib/recipes/wide.ts',
    source: `//${' word'.repeat(20)}\nexport {}`,
    rule: 'comments(width)',
  },
  {
    name: 'the end of the host',
    file: 'lib/shell/host/exit.ts',
    source: 'process.exit(1)',
    rule: PROPERTIES,
  },
  {
    name: 'printing',
    file: 'lib/shell/host/print.ts',
    source: "console.log('here')",
    rule: 'eslint(no-console)',
  },
  {
    name: 'a clock in wire',
    file: 'lib/shell/wire/clock.ts',
    source: 'export const at: number = Date.now()',
    rule: GLOBALS,
  },
  {
    name: 'Node in wire',
    file: 'lib/shell/wire/node.ts',
    source: "import 'node:fs'",
    rule: IMPORTS,
  },
  {
    name: 'a clock in a view',
    file: 'lib/app/session/clock.ts',
    source: 'export const at: number = performance.now()',
    rule: GLOBALS,
  },
  {
    name: 'a timer in a view',
    file: 'lib/app/session/timer.ts',
    source: 'setTimeout(() => {}, 1)',
    rule: GLOBALS,
  },
  {
    name: 'Node in recipes',
    file: 'lib/recipes/node.ts',
    source: "import 'node:fs'",
    rule: IMPORTS,
  },
  {
    name: 'SQLite outside storage',
    file: 'lib/shell/host/sqlite.ts',
    source: "import 'better-sqlite3'",
    rule: IMPORTS,
  },
  {
    name: 'node-ipc outside transport',
    file: 'lib/shell/host/ipc.ts',
    source: "import 'node-ipc'",
    rule: IMPORTS,
  },
  {
    name: 'msgpackr outside wire',
    file: 'lib/shell/storage/msgpack.ts',
    source: "import 'msgpackr'",
    rule: IMPORTS,
  },
  {
    name: 'a type hidden beside a value',
    file: 'lib/shell/wire/mixed.ts',
    source:
      "import { sample, type Sample } from '../../core/zab/sample.js'\nexport const d: Sample = sample",
    rule: IMPORTS,
  },
  {
    name: 'a value re-exported',
    file: 'lib/shell/wire/again.ts',
    source: "export { sample } from '../../core/zab/sample.js'",
    rule: IMPORTS,
  },
  {
    name: 'an import at run time',
    file: 'lib/core/zab/later.ts',
    source: "export const later: object = import('../../app/session/sample.js')",
    rule: IMPORTS,
  },
  {
    name: 'the public entry point from inside',
    file: 'lib/app/session/inward.ts',
    source: "import '../../index.js'",
    rule: IMPORTS,
  },
  {
    name: 'a folder without a place',
    file: 'lib/new/file.ts',
    source: "import 'node:fs'",
    rule: IMPORTS,
  },
  {
    name: 'a test imported by the library',
    file: 'lib/shell/host/test.ts',
    source: "import '../../../test/sample.js'",
    rule: IMPORTS,
  },
]

/** Code that must stay allowed. */
const ALLOWED: Readonly<Record<string, string>> = {
  'lib/index.ts': "export * from './app/session/sample.js'",
  'lib/recipes/index.ts': "export * from './sample.js'",
  'lib/shell/wire/packs.ts': "import 'msgpackr/pack'",
  'lib/shell/storage/stores.ts': "import 'better-sqlite3'\nimport 'node:fs'",
  'lib/shell/transport/links.ts': "import 'node-ipc'\nimport 'node:net'",
  'lib/shell/host/clock.ts': 'export const at: number = performance.now()',
  'lib/shell/host/own-class.ts':
    'class Own {}\nexport const isOwn = (value: unknown): boolean => value instanceof Own',
  'lib/cli/print.ts': "console.log('here')\nprocess.exit(1)",
  'lib/core/zab/waits.ts': `export function waits(): void {\n${'  long()\n'.repeat(68)}}`,
  'test/casts/same.ts': CAST + CAST,
  'test/casts/no-cast.ts': "export const endless = new Promise<never>(() => 'was never sent')",
  'test/zab/any.ts':
    "import '../../lib/core/zab/sample.js'\nimport '../../lib/app/session/sample.js'\nimport 'node:fs'",
}

/** Rules reported per file of the faulty project. */
type Report = ReadonlyMap<string, ReadonlySet<string>>

let project = ''
let report: Report = new Map()

test.before(async () => {
  project = mkdtempSync(join(tmpdir(), 'vivarium-lint-'))
  symlinkSync(join(root, 'node_modules'), join(project, 'node_modules'), 'junction')
  const rules = ['layers', 'errors', 'comments', 'casts'].map((name) => `.build/${name}.js`)
  for (const name of [
    '.oxlintrc.json',
    '.oxfmtrc.json',
    ...rules,
    'tsconfig.json',
    'package.json',
  ]) {
    mkdirSync(dirname(join(project, name)), { recursive: true })
    copyFileSync(join(root, name), join(project, name))
  }
  plantAll()
  report = await lint()
})

test.after.always(() => rmSync(project, { recursive: true, force: true }))

for (const [from, to, allowed] of ARROWS) {
  withCompiler(`${from} may import ${allowed} of ${to}`, (t) => {
    t.deepEqual(rulesOf(fileOf('value', from, to)), allowed === 'values' ? [] : [IMPORTS])
    t.deepEqual(rulesOf(fileOf('type', from, to)), allowed === 'nothing' ? [IMPORTS] : [])
  })
}

for (const folder of PURE) {
  withCompiler(`${folder} may not use clocks, randomness, async or Node`, (t) => {
    for (const { name, rule } of IMPURITIES) {
      t.true(rulesOf(`lib/${folder}/impure-${name}.ts`).includes(rule), `${name}: ${rule}`)
    }
  })
}

for (const { name, file, rule } of OTHERS) {
  withCompiler(`refused: ${name}`, (t) => {
    t.true(rulesOf(file).includes(rule), `${file} is reported by ${rule}`)
  })
}

withCompiler('refused: an allowance of casts for a deleted file', (t) => {
  t.deepEqual(rulesOf('.build/casts.js'), [CASTS])
})

withCompiler('the linter does not report allowed code', (t) => {
  for (const file of Object.keys(ALLOWED)) t.deepEqual(rulesOf(file), [], file)
})

function rulesOf(file: string): string[] {
  return [...(report.get(file) ?? [])]
}

function plantAll(): void {
  const sample =
    'export interface Sample {\n  readonly open: boolean\n}\nexport const sample: Sample = { open: true }'
  for (const [from, to] of ARROWS) {
    for (const folder of [from, to]) plant(`lib/${folder}/sample.ts`, sample)
    plantImports(from, to)
  }
  for (const folder of PURE) {
    for (const { name, source } of IMPURITIES) plant(`lib/${folder}/impure-${name}.ts`, source)
  }
  plant('.build/as-never.json', JSON.stringify(OLD_CASTS))
  for (const { file, source } of OTHERS) plant(file, source)
  for (const [file, source] of Object.entries(ALLOWED)) plant(file, source)
}

function fileOf(kind: 'value' | 'type', from: string, to: string): string {
  return `lib/${from}/${kind}-of-${to.replaceAll('/', '-')}.ts`
}

function plantImports(from: string, to: string): void {
  const sample = `${slashed(relative(from, to))}/sample.js`
  plant(
    fileOf('value', from, to),
    `import { sample } from '${sample}'\nexport const isOpen: boolean = sample.open`,
  )
  plant(
    fileOf('type', from, to),
    `import type { Sample } from '${sample}'\nexport type Alias = Sample`,
  )
}

function plant(file: string, source: string): void {
  const path = join(project, file)
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, `${source}\n`)
}

interface Diagnostic {
  readonly filename: string
  readonly code: string
}

/** Lints the faulty project as `npm run lint` lints this one. */
async function lint(): Promise<Report> {
  const script = join(root, 'node_modules/oxlint/bin/oxlint')
  const output = await new Promise<string>((resolve, reject) => {
    const options = { cwd: project, maxBuffer: 64 * 1024 * 1024 }
    execFile(
      process.execPath,
      [script, '--type-aware', '--format=json'],
      options,
      (error, stdout) => {
        // Exit code 1 is expected. Output that is not JSON is an error.
        if (stdout.startsWith('{')) resolve(stdout)
        else reject(new Error(`oxlint did not run: ${stdout}`, { cause: error }))
      },
    )
  })
  const { diagnostics } = JSON.parse(output) as { diagnostics: Diagnostic[] }
  const rules = new Map<string, Set<string>>()
  for (const { filename, code } of diagnostics) {
    const file = slashed(filename)
    rules.set(file, (rules.get(file) ?? new Set()).add(code))
  }
  return rules
}
