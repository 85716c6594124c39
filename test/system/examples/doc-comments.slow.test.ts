// Each `@example` of a doc comment works when pasted: it compiles in strict TypeScript, prints what
// it says, and ends by itself. EXAMPLES_IN=lib/open/ selects the files whose path begins so. Commas
// separate several such prefixes.
import test from 'ava'
import { execFile } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join, sep } from 'node:path'
import { promisify } from 'node:util'
import { rootPath, withoutSlowWarnings } from '../../support.js'
import { withCompiler } from '../../systems.js'
import { patternOf, project } from './manual.js'

const PROCESSES_MAX = 2
const EXAMPLE_MS_MAX = 60_000
const COMPILER_FLAGS =
  `--strict --exactOptionalPropertyTypes --noUncheckedIndexedAccess --skipLibCheck
  --module nodenext --target es2022 --lib es2023,esnext.disposable --types node`.split(/\s+/)

interface Example {
  /** The source file and the line of the tag. */
  readonly place: string
  /** The name of its file in the test's project, without the extension. */
  readonly name: string
  /** `undefined` if no fenced `ts` block follows the tag. */
  readonly code: string | undefined
}

const prefixes = (process.env['EXAMPLES_IN'] ?? 'lib/').split(',')
const EXAMPLES = readdirSync(rootPath('lib'), { recursive: true, encoding: 'utf8' })
  .map((name) => `lib/${name.replaceAll(sep, '/')}`)
  .filter((file) => file.endsWith('.ts') && prefixes.some((prefix) => file.startsWith(prefix)))
  .flatMap(examplesIn)

function examplesIn(file: string): Example[] {
  const text = readFileSync(rootPath(file), 'utf8')
  return Array.from(text.matchAll(/(?<=\s)@example\b/g), ({ index }) => {
    const place = `${file}:${text.slice(0, index).split('\n').length}`
    const rest = text.slice(index, text.indexOf('*/', index)).replaceAll(/^ *\* ?/gm, '')
    const code = /^.*\n```ts\n([^]*?)^```$/my.exec(rest)?.[1]
    return { place, name: place.replaceAll(/\W/g, '-'), code }
  })
}

/** Lends the project those packages of this checkout that the code imports, such as express. */
function installImports(code: string, dir: string): void {
  for (const [, name = ''] of code.matchAll(/(?:from|import) '((?:@[\w-]+\/)?[\w.-]+)['/]/g)) {
    const link = join(dir, 'node_modules', name)
    if (existsSync(link) || name.startsWith('.')) continue
    mkdirSync(dirname(link), { recursive: true })
    symlinkSync(rootPath(`node_modules/${name}`), link, 'junction')
  }
}

/**
 * Runs Node without the variables `VIVARIUM_…` of the shell, which could send `open` to a real
 * ensemble.
 */
async function node(
  args: readonly string[],
  cwd: string,
): Promise<{ stdout: string; stderr: string; code?: number | null; killed?: boolean }> {
  const variables = Object.entries(process.env).filter(([name]) => !/^VIVARIUM_(?!TEST)/.test(name))
  const env = Object.fromEntries(variables)
  const options = { cwd, env, timeout: EXAMPLE_MS_MAX, killSignal: 'SIGKILL' } as const
  return promisify(execFile)(process.execPath, args, options).catch((error) => error)
}

/** Runs a compiled example in a new working directory, and returns what went wrong. */
async function failureOf({ name, code = '' }: Example, dir: string): Promise<string | undefined> {
  const cwd = join(dir, name)
  mkdirSync(cwd)
  const { stdout, stderr, ...end } = await node([join(dir, `${name}.mjs`)], cwd)
  const output = `Its output:\n${stdout}${stderr}`
  if (end.killed === true) return `does not end by itself. ${output}`
  if (end.code !== undefined) return `fails. ${output}`
  if (/Warning/.test(withoutSlowWarnings(stderr))) return `causes a warning. ${output}`
  let lines = stdout.split(/\r?\n/)
  for (const [, expected = ''] of code.matchAll(/\/\/ prints: (.*)$/gm)) {
    const at = lines.findIndex((line) => patternOf(expected).test(line))
    if (at === -1) return `does not print "${expected}" at that point. ${output}`
    lines = lines.slice(at + 1)
  }
  return undefined
}

test('each example is a fenced ts block that imports the package', (t) => {
  t.not(EXAMPLES.length, 0, `no @example is in ${prefixes.join(', ')}`)
  const incomplete = EXAMPLES.filter(({ code = '' }) => !/ from 'vivarium['/]/.test(code))
  t.deepEqual(
    incomplete.map(({ place }) => place),
    [],
  )
})

withCompiler('each example compiles, prints what it says, and ends by itself', async (t) => {
  t.timeout(600_000)
  const dir = project(t)
  for (const { name, code = '' } of EXAMPLES) {
    writeFileSync(join(dir, `${name}.mts`), code)
    installImports(code, dir)
  }
  const files = EXAMPLES.map(({ name }) => `${name}.mts`)
  const compiler = rootPath('node_modules/typescript/bin/tsc')
  const compiled = await node([compiler, ...COMPILER_FLAGS, ...files], dir)
  t.is(compiled.code, undefined, compiled.stdout + compiled.stderr)

  const failures: string[] = []
  const remaining = EXAMPLES.values()
  const runRemaining = async (): Promise<void> => {
    for (const example of remaining) {
      const failure = await failureOf(example, dir)
      if (failure !== undefined) failures.push(`The example at ${example.place} ${failure}`)
    }
  }
  await Promise.all(Array.from({ length: PROCESSES_MAX }, runRemaining))
  t.is(failures.length, 0, failures.join('\n'))
  t.log(`${EXAMPLES.length} examples`)
})
