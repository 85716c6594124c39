/**
 * A planted bug replaces text in the compiled library, so a rename can make it stale. The runs that
 * plant the bugs are long, and CI starts none of them. These tests only check that each bug can
 * still be planted.
 */
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import test from 'ava'
import { PLANTED as IN_RECIPES } from '../parts/recipes/property/planted-list.js'
import { PLANTED as IN_EXPLORER } from '../simulation/explore/planted-list.js'
import { PLANTED as IN_FAILOVER } from '../simulation/failover/planted-list.js'
import { PLANTED as IN_SCRIPTS } from '../simulation/golden/planted-list.js'
import { PLANTED as IN_PLATFORM } from '../simulation/platform/planted-list.js'
import { MUTANTS } from '../simulation/sim/mutants/mutant-list.js'
import type { Mutant } from '../simulation/sim/mutants/mutant-list.js'
import { PLANTED as IN_SUPERVISOR } from '../simulation/supervisor/planted-list.js'
import { rootPath, temporaryDirectory } from '../support.js'
import { withCompiler } from '../systems.js'

const LIB = new URL('../../lib/', import.meta.url)

/** The edits of each bug, with file names below `lib/`. */
function plantedBugs(): { name: string; changes: readonly Pick<Mutant, 'file' | 'edits'>[] }[] {
  const mutants = new Set([
    ...MUTANTS,
    ...IN_PLATFORM,
    ...IN_FAILOVER,
    ...IN_SCRIPTS.map(({ mutant }) => mutant),
  ])
  return [
    ...[...mutants].map((each) => ({ ...each, changes: each.also ? [each, each.also] : [each] })),
    ...IN_RECIPES.map(({ name, file, edits }) => {
      return { name, changes: [{ file: `recipes/${file}`, edits }] }
    }),
    ...IN_EXPLORER,
    ...IN_SUPERVISOR.map((each) => ({ name: each.bug, changes: [each] })),
  ]
}

const stale: string[] = []
/** Each file that a bug changes, with the bug in it. */
const PLANTED = plantedBugs().flatMap(({ name, changes }) => {
  const texts = new Map<string, string>()
  for (const { file, edits } of changes) {
    for (const [from, to] of edits) {
      const parts = (texts.get(file) ?? readFileSync(new URL(file, LIB), 'utf8')).split(from)
      if (parts.length !== 2) stale.push(`${name} in ${file}: ${from}`)
      texts.set(file, parts.join(to))
    }
  }
  return Array.from(texts.values(), (text) => ({ name, text }))
})

test('the text that each planted bug replaces occurs exactly once in the compiled library', (t) => {
  t.deepEqual(stale, [])
})

// A bug that uses an old name only throws, so it counts as caught although no checker has noticed
// it.
test('each method that a planted bug calls exists in the library or in the language', (t) => {
  const library = readdirSync(LIB, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.js'))
    .map((file) => readFileSync(join(fileURLToPath(LIB), file), 'utf8'))
    .join('\n')
  const missing = plantedBugs().flatMap(({ name, changes }) =>
    changes
      .flatMap(({ edits }) => edits.flatMap(([, to]) => to.match(/(?<=[^.]\.)\w+\(/g) ?? []))
      .filter((call) => !(call.slice(0, -1) in Array.prototype) && !library.includes(call))
      .map((call) => `${name}: ${call})`),
  )
  t.deepEqual(missing, [])
})

withCompiler('each variable that a planted bug uses is defined', (t) => {
  const cwd = temporaryDirectory(t)
  for (const [index, { name, text }] of PLANTED.entries())
    writeFileSync(join(cwd, `${name.replaceAll(/\W/g, '-')}-${index}.mjs`), text)
  const config = {
    env: { node: true },
    categories: { correctness: 'off' },
    rules: { 'no-undef': 'error' },
  }
  writeFileSync(join(cwd, '.oxlintrc.json'), JSON.stringify(config))
  const args = [rootPath('node_modules/oxlint/bin/oxlint'), '--format', 'unix']
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd, encoding: 'utf8' })
  t.is(status, 0, stdout + stderr)
})
