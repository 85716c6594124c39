// Checks the cells of tables in docs/ that name tests: a file in backticks, followed by titles in
// quotation marks.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root: string = fileURLToPath(new URL('../../../', import.meta.url))

/** Each file that a cell names, with the titles that follow it up to the next file. */
function namedIn(tests: string): { readonly file: string; readonly titles: readonly string[] }[] {
  return [...tests.matchAll(/`([^`]+)`([^`]*)/g)].map(([, file = '', rest = '']) => {
    return { file, titles: [...rest.matchAll(/“([^”]+)”/g)].map(([, title = '']) => title) }
  })
}

/** Returns the errors of a cell; empty if it is valid. */
export function faultsOf(tests: string, textOf: (file: string) => string | undefined): string[] {
  const named = namedIn(tests)
  if (named.length === 0) return ['no test is named']
  return named.flatMap(({ file, titles }) => {
    const text = textOf(file)
    if (text === undefined) return [`${file} does not exist`]
    if (file.endsWith('.txt')) return []
    if (titles.length === 0) return [`no test of ${file} is named`]
    return titles
      .filter((title) => !text.includes(title))
      .map((title) => `${file} has no “${title}”`)
  })
}

export function textOf(file: string): string | undefined {
  const path = join(root, file)
  return existsSync(path) ? readFileSync(path, 'utf8') : undefined
}
