/**
 * Finds the bugs that a change of the library has outdated, without running them. A bug that uses
 * an old name only throws, and would seem caught although no checker has noticed it.
 */
import { spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Bug } from './bug.js'
import { editedFiles, LIBRARY } from './edits.js'

const OXLINT = fileURLToPath(new URL('../../../node_modules/oxlint/bin/oxlint', import.meta.url))
const LINT_CONFIG = {
  env: { node: true },
  categories: { correctness: 'off' },
  rules: { 'no-undef': 'error' },
}

/**
 * Returns one line for each missing text, unknown property and undefined variable.
 *
 * @param folder Is created, and gets the edited files.
 */
export function staleEdits(bugs: readonly Bug[], folder: string): string[] {
  const words = wordsOfLibrary()
  const problems: string[] = []
  mkdirSync(folder)
  for (const bug of bugs) {
    for (const property of propertiesReadBy(bug)) {
      if (!words.has(property)) problems.push(`${bug.name}: unknown property ${property}`)
    }
    try {
      for (const [file, text] of editedFiles(bug))
        writeFileSync(join(folder, `${bug.name}.${basename(file, '.js')}.mjs`), text)
    } catch (error) {
      problems.push(`${bug.name}: ${(error as Error).message}`)
    }
  }
  return [...problems, ...undefinedVariablesIn(folder)]
}

function wordsOfLibrary(): Set<string> {
  const words = readdirSync(LIBRARY, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.js'))
    .flatMap((file) => readFileSync(new URL(file, LIBRARY), 'utf8').match(/#?\w+/g) ?? [])
  return new Set([...words, ...Object.getOwnPropertyNames(Array.prototype)])
}

/** Leaves out a property that the bug assigns, which may be its own. */
function propertiesReadBy({ edits }: Bug): string[] {
  const code = edits.map(([, , to]) => to).join('\n')
  const properties = code.match(/(?<=[^.]\.)#?[a-z]\w*/gi) ?? []
  return properties.filter((property) => !code.includes(`.${property} = `))
}

function undefinedVariablesIn(cwd: string): string[] {
  writeFileSync(join(cwd, '.oxlintrc.json'), JSON.stringify(LINT_CONFIG))
  const args = [OXLINT, '--format', 'unix']
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd, encoding: 'utf8' })
  return status === 0 ? [] : [stdout + stderr]
}
