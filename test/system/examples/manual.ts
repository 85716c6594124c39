/** The programs of the manual that end with the comment `// prints: …`. */
import { mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { pages, readPage } from '../../repository/pages.js'
import { rootPath, temporaryDirectory } from '../../support.js'
import type { Scope } from '../../support.js'

export interface ShownProgram {
  /** The page and the heading. */
  readonly title: string
  readonly code: string
  /** One line of its output; `…` stands for any text. */
  readonly prints: string
}

function programsOf(page: string, fence: RegExp, comment: RegExp): ShownProgram[] {
  return readPage(page)
    .split(/^(?=#+ )/m)
    .flatMap((section) =>
      [...section.matchAll(fence)].flatMap(([, code = '']) => {
        const prints = comment.exec(code)?.[1]
        const title = `${page} ${section.slice(0, section.indexOf('\n'))}`
        return prints === undefined ? [] : [{ title, code, prints }]
      }),
    )
}

export const PROGRAMS: readonly ShownProgram[] = pages().flatMap((page) =>
  programsOf(page, /```js\n([^]*?)```/g, /^\/\/ prints: (.*)$/m),
)

/** The first example in the reference of each recipe, in TypeScript. */
export const RECIPE_PROGRAMS: readonly ShownProgram[] = pages()
  .filter((page) => page.startsWith('docs/api/vivarium/recipes/classes/'))
  .flatMap((page) => programsOf(page, /```ts\n([^]*?)```/g, /\/\/ prints: (.*)$/m).slice(0, 1))

/** Matches the line of output that a comment `// prints: …` announces. */
export function patternOf(prints: string): RegExp {
  const escaped = prints.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&')
  return new RegExp(`^${escaped.replaceAll('…', '.+')}$`)
}

/** Returns a new folder in which this package and Node's types are installed. */
export function project(scope: Scope): string {
  const dir = temporaryDirectory(scope)
  mkdirSync(join(dir, 'node_modules'))
  symlinkSync(rootPath(), join(dir, 'node_modules/vivarium'), 'junction')
  symlinkSync(rootPath('node_modules/@types'), join(dir, 'node_modules/@types'), 'junction')
  return dir
}
