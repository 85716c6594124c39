/** Builds a copy of the checkout in which Stryker has put mutants behind switches. */
import { Instrumenter } from '@stryker-mutator/instrumenter'
import { transformSync } from 'esbuild'
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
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

const MUTATED = /^lib\/.*(?<!\.d)\.ts$/
/** More switches would make the library too slow for its tests. */
const SWITCHES_MAX = 4000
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

/**
 * Returns mutants of the files whose paths begin with one of `places`, and the test files. Other
 * places, or a change of the library, discard all measurements.
 */
export async function prepareCopy(dir, places) {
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
  const list = join(dir, `measured/mutants-${hashOf(places.join())}.json`)
  if (!existsSync(list) || changed.some((file) => MUTATED.test(file))) {
    rmSync(dirname(list), { recursive: true, force: true })
    rmSync(join(dir, 'dist'), { recursive: true, force: true })
  }
  for (const file of changed) cpSync(join(root, file), join(dir, file))
  if (!existsSync(join(dir, 'node_modules')))
    symlinkSync(join(root, 'node_modules'), join(dir, 'node_modules'))
  if (!existsSync(list)) {
    const mutated = files.filter(
      (file) => MUTATED.test(file) && places.some((place) => file.startsWith(place)),
    )
    const mutants = await instrument(mutated, join(dir, 'measured'))
    writeFileSync(list, JSON.stringify(mutants))
  }
  runNode(['-e', "import('./.build/output.js').then((each) => each.updateModules())"], dir)
  cpSync(join(dir, 'measured/lib'), join(dir, 'dist/lib'), { recursive: true })
  runNode(['.build/transpile.js'], dir)
  const testFiles = files.filter((file) => /^test\/.*(?<!\.long)\.test\.ts$/.test(file))
  return { mutants: JSON.parse(readFileSync(list, 'utf8')), testFiles }
}

/** Returns the first `count` mutants of a random order, which depends only on the seed. */
export function draw(mutants, seed, count) {
  return mutants
    .map((mutant) => ({ mutant, lot: hashOf(`${seed} ${mutant.id}`) }))
    .sort((one, other) => one.lot - other.lot)
    .slice(0, count)
    .map(({ mutant }) => mutant)
}

function hashOf(text) {
  return createHash('sha1').update(text).digest().readUInt32BE()
}

async function instrument(names, to) {
  const { files, mutants } = await new Instrumenter(silent).instrument(
    names.map((name) => ({ name, content: readFileSync(join(root, name), 'utf8'), mutate: true })),
    { plugins: null, excludedMutations: [], ignorers: [ignorer], noHeader: true },
  )
  const possible = mutants.filter(({ status }) => status !== 'Ignored')
  const switched = draw(possible, 'switches', SWITCHES_MAX)
  console.log(`${switched.length} of ${possible.length} possible mutants get a switch`)
  const ids = new Set(switched.map(({ id }) => id))
  cpSync(join(root, '.build/mutation/switch.js'), join(to, 'lib/switch.js'))
  for (const { name, content } of files) {
    // Stryker's own switches would keep the coverage of a child process in its memory.
    const code = content
      .replaceAll(/stryMutAct_\w+\("(\d+)"\)/g, (_, id) => {
        return ids.has(id) ? `(ACTIVE_MUTANT === ${id})` : 'false'
      })
      .replaceAll(/stryCov_\w+\(("\d+"[^)]*)\)/g, (_, all) => {
        const reached = all.match(/\d+/g).filter((id) => ids.has(id))
        return reached.length > 0 ? `reachMutants(${reached[0]}, '${reached.join()}')` : '0'
      })
    const path = relative(dirname(name), 'lib/switch.js')
    // The import comes last, because a file may begin with `#!`.
    const source = `${code}\nimport { ACTIVE_MUTANT, reachMutants } from './${path}'`
    const output = join(to, name.replace(/\.ts$/, '.js'))
    mkdirSync(dirname(output), { recursive: true })
    const options = { loader: 'ts', target: 'es2023', minifySyntax: true }
    writeFileSync(output, transformSync(source, options).code)
  }
  return switched.map(({ id, fileName, location, replacement }) => {
    return { id: Number(id), file: fileName, ...location, replacement }
  })
}
