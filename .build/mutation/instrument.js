/** Builds a copy of the checkout in which Stryker has put each possible mutant behind a switch. */
import { Instrumenter } from '@stryker-mutator/instrumenter'
import { transformSync } from 'esbuild'
import { execFileSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { root, runNode } from '../shared.js'

const MUTATED =
  /^lib\/((cluster|open|recipes|app\/shutdown|app\/archive)\/.*|core\/replica\/start-rule)\.ts$/
/** Debug lines and assertions are no behaviour of a correct program. */
const UNMUTATED_CALL = /^(log|debug|log[A-Z]\w*|assert)$/

const silent = { debug() {}, info() {}, warn() {}, isDebugEnabled: () => false }
const ignorer = {
  shouldIgnore({ node }) {
    const callee = node.type === 'CallExpression' ? node.callee : undefined
    const name = callee?.name ?? callee?.object?.name ?? ''
    return UNMUTATED_CALL.test(name) ? name : undefined
  },
}

/** Returns the mutants and the test files. A change of mutated code discards all measurements. */
export async function prepareCopy(dir) {
  const files = execFileSync('git', ['ls-files', '-zco', '--exclude-standard'], { cwd: root })
    .toString()
    .split('\0')
    .filter((file) => file !== '' && existsSync(join(root, file)))
    .toSorted()
  const changed = files.filter(
    (file) =>
      !existsSync(join(dir, file)) ||
      !readFileSync(join(dir, file)).equals(readFileSync(join(root, file))),
  )
  const list = join(dir, 'measured/mutants.json')
  if (changed.some((file) => MUTATED.test(file)))
    rmSync(dirname(list), { recursive: true, force: true })
  for (const file of changed) cpSync(join(root, file), join(dir, file))
  if (!existsSync(join(dir, 'node_modules')))
    symlinkSync(join(root, 'node_modules'), join(dir, 'node_modules'))
  if (!existsSync(list)) {
    const mutated = files.filter((file) => MUTATED.test(file))
    const mutants = await instrument(mutated, join(dir, 'measured'))
    writeFileSync(list, JSON.stringify(mutants))
  }
  runNode(['-e', "import('./.build/output.js').then((each) => each.updateModules())"], dir)
  cpSync(join(dir, 'measured/lib'), join(dir, 'dist/lib'), { recursive: true })
  runNode(['.build/transpile.js'], dir)
  const testFiles = files.filter((file) => /^test\/.*\.test\.ts$/.test(file))
  return { mutants: JSON.parse(readFileSync(list, 'utf8')), testFiles }
}

async function instrument(names, to) {
  const { files, mutants } = await new Instrumenter(silent).instrument(
    names.map((name) => ({ name, content: readFileSync(join(root, name), 'utf8'), mutate: true })),
    { plugins: null, excludedMutations: [], ignorers: [ignorer], noHeader: true },
  )
  cpSync(join(root, '.build/mutation/switch.js'), join(to, 'lib/switch.js'))
  for (const { name, content } of files) {
    // Stryker's own switches would keep the coverage of a child process in its memory.
    const switched = content
      .replaceAll(/stryMutAct_\w+\("(\d+)"\)/g, '(ACTIVE_MUTANT === $1)')
      .replaceAll(/stryCov_\w+\(("(\d+)"[^)]*)\)/g, (_, all, first) => {
        return `reachMutants(${first}, '${all.replaceAll(/[^\d,]/g, '')}')`
      })
    const path = relative(dirname(name), 'lib/switch.js')
    const source = `import { ACTIVE_MUTANT, reachMutants } from '${path}'\n${switched}`
    const output = join(to, name.replace(/\.ts$/, '.js'))
    mkdirSync(dirname(output), { recursive: true })
    writeFileSync(output, transformSync(source, { loader: 'ts', target: 'es2023' }).code)
  }
  return mutants
    .filter(({ status }) => status !== 'Ignored')
    .map(({ id, fileName, location, replacement }) => {
      return { id: Number(id), file: fileName, ...location, replacement }
    })
}
