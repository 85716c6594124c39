/** The files that the manual's pages on testing show, word for word. */
import { readFileSync } from 'node:fs'

const PAGES = ['guide/testing.md', 'reference/testing-your-application.md'].map((page) =>
  readFileSync(new URL(`../../../../docs/${page}`, import.meta.url), 'utf8'),
)

/** The block of code that begins with the comment `// name`. */
export function shownFile(name: string): string {
  const blocks = PAGES.join('').matchAll(/```js\n([^]*?)```/g)
  for (const [, code = ''] of blocks) if (code.startsWith(`// ${name}\n`)) return code
  throw new Error(`the pages show no ${name}`)
}

/**
 * The test from the page, for another runner. Only the import of `test` and `afterEach` differs.
 */
export function testFor(imports: string): string {
  const shown = shownFile('office.test.js')
  const line = "import test, { afterEach } from 'node:test'"
  if (!shown.includes(line)) throw new Error('the shown test imports node:test otherwise')
  return shown.replace(line, imports)
}

/** Titles of the shown tests. */
export function titles(): string[] {
  return [...shownFile('office.test.js').matchAll(/^test\('(.*)', async/gm)].map(
    ([, title = '']) => title,
  )
}
