// docs/api/ has everything that the package declares. `npm run docs -- check` only compares it with
// the generator's output, so it misses what the generator leaves out. report.test.ts checks that
// the declared values are those of the run time.
import test from 'ava'
import { basename } from 'node:path'
import { ERRNO } from '../../../lib/core/protocol/error-code.js'
import { linksOf, pages, readPage } from '../pages.js'
import { rootPath } from '../../support.js'
import { publishedApi, withoutComments } from './published-api.js'
import type { Declaration } from './published-api.js'
import { itemsOf } from './undocumented.js'

const ADVICE = 'run `npm run docs -- api`. If that does not help, the generator leaves these out'

const { entries, reachable } = publishedApi(rootPath())
const EXPORTS = [...entries.values()].flatMap((exports) => [...exports])
const PAGES = pages().filter((page) => page.startsWith('docs/api/'))

/**
 * A type without a page, such as a base class, must show its members on the pages of the types that
 * use it.
 */
function pagesOf(declaration: Declaration): string[] {
  const found: string[] = []
  const types = new Set([declaration])
  // The loop also visits the types that it adds.
  for (const type of types) {
    const alias = EXPORTS.find(([, each]) => each.declaration === type)?.[0]
    const own = PAGES.filter((page) => basename(page, '.md') === (alias ?? type.name))
    found.push(...own)
    if (own.length > 0) continue
    const name = new RegExp(`\\b${type.name}\\b`)
    for (const [user, text] of reachable)
      if (user.file.find(type.name) === type && name.test(withoutComments(text))) types.add(user)
  }
  return found
}

test('the index of each entry point links to a page for each of its exports', (t) => {
  t.true(entries.get('vivarium')?.has('open'))
  const missing = [...entries].flatMap(([entry, exports]) => {
    const index = `docs/api/${entry}/README.md`
    const linked = linksOf(index, readPage(index)).map(({ file }) => file)
    return [...exports]
      .filter(([, { declaration }]) => !pagesOf(declaration).some((page) => linked.includes(page)))
      .map(([name]) => `${entry} ${name}`)
  })
  t.deepEqual(missing, [], ADVICE)
})

test('the API reference shows every method, property, option and event', (t) => {
  const isShown = new Map<string, boolean>()
  for (const [declaration, text] of reachable) {
    const members = itemsOf(declaration.name, text).slice(1)
    if (members.length === 0) continue
    const code = pagesOf(declaration)
      .flatMap((page) => readPage(page).match(/^```ts\n[^]*?^```/gm) ?? [])
      .join('\n')
    const shown = new Set(code.match(/[\w$]+(?=["\]]?\??[:(<])/g))
    for (const { names } of members) {
      const [name = ''] = /[\w$]+(?=['\]]?$)/.exec(names.at(-1) ?? '') ?? []
      if (name !== 'constructor') isShown.set(names.join('.'), shown.has(name))
    }
  }
  for (const name of ['SharedQueue.put', 'OpenOptions.connect', 'StoreEvents.change'])
    t.true(isShown.has(name), name)
  t.deepEqual(
    [...isShown.keys()].filter((name) => isShown.get(name) === false),
    [],
    ADVICE,
  )
})

test('the API reference explains every error code, and shows its number', (t) => {
  const page = readPage('docs/api/vivarium/type-aliases/ErrorCode.md')
  const codes = page.matchAll(/^readonly (\w+): (-\d+);\n```\n\n[^#\n]/gm)
  const listed = Array.from(codes, ([, code, errno]) => [code, Number(errno)])
  t.deepEqual(Object.fromEntries(listed), { ...ERRNO }, ADVICE)
})
