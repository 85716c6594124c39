/**
 * Finds the public declarations for which an editor shows no description, or which lack a required
 * example.
 */
import { join, relative, sep } from 'node:path'
import { publishedApi } from './published-api.js'
import type { Declaration } from './published-api.js'

const MEMBER =
  /^( +)(?:(?:abstract|static|readonly|get|set) )*([\w$]+|'[^']+'|\[Symbol\.\w+\])\??[:(<]/
/** A doc comment that has text before its first tag. */
const DESCRIPTION = /^\/\*\*\s*[^\s@*]/
/**
 * A line that opens an object type in the result of a function. The function's comment describes
 * that.
 */
const RESULT = /\): (?:\w+<)*\{$/
/** A line that opens an object type, and adds it to a named type. */
const INTERSECTION = /(\w+) & \{$/

/** A declaration, or a member at any depth. Each overload is one. */
export interface Item {
  /** The names from the declaration down to the member. */
  readonly names: readonly string[]
  readonly comment: string
  /**
   * The types whose member of this name has the comment that an editor shows if this one has none.
   */
  readonly bases: readonly string[]
}

/**
 * Returns a line such as `lib/open/shared.ts Shared.queue` for each missing description, and the
 * same with ` @example` for each missing example. Members of a type that no entry point exports
 * need comments too, but that type itself does not.
 *
 * @param root The folder of a package that has been built.
 */
export function undocumented(root: string): string[] {
  const { entries, reachable } = publishedApi(root)
  const exported = new Set(
    [...entries.values()].flatMap((all) => Array.from(all.values(), (one) => one.declaration)),
  )
  const recipes = [...(entries.get('vivarium/recipes')?.values() ?? [])]
    .filter(({ isType }) => !isType)
    .map(({ declaration }) => declaration)
  const missing = new Set<string>()
  for (const [declaration, text] of reachable) {
    // Such a constant is only the source of a type, as the table of error codes is.
    if (!exported.has(declaration) && /^const /m.test(text)) continue
    const path = relative(join(root, 'dist/commonjs'), declaration.file.path)
    const source = `lib/${path.replaceAll(sep, '/').replace(/d\.ts$/, 'ts')}`
    const items = itemsOf(declaration.name, text)
    for (const item of items) {
      const name = item.names.join('.')
      const isMember = item.names.length > 1
      if ((isMember || exported.has(declaration)) && !isDescribed(item, declaration))
        missing.add(`${source} ${name}`)
      const needsExample =
        /^(open|Shared\.(?!zk$).*)$/.test(name) || (!isMember && recipes.includes(declaration))
      const overloads = items.filter(({ names }) => names.join('.') === name)
      if (needsExample && !overloads.some(({ comment }) => comment.includes(' @example ')))
        missing.add(`${source} ${name} @example`)
    }
  }
  return [...missing].sort()
}

function isDescribed({ names, comment, bases }: Item, { file }: Declaration): boolean {
  if (comment !== '') return DESCRIPTION.test(comment)
  const name = names.at(-1) ?? ''
  return name !== 'constructor' && bases.some((base) => describes(file.find(base), name))
}

/** Tells whether the type has a description for the member, perhaps from one of its own bases. */
function describes(type: Declaration | undefined, member: string): boolean {
  if (type === undefined) return false
  const items = itemsOf(type.name, type.text)
  const own = items.find(({ names }) => names.length === 2 && names[1] === member)
  return isDescribed(own ?? { names: [member], comment: '', bases: items[0]?.bases ?? [] }, type)
}

/** Returns the declaration itself, followed by its members. */
export function itemsOf(name: string, text: string): Item[] {
  const items: Item[] = []
  /** For each level of indentation, the names of its latest item and its latest line. */
  const names = [name]
  const lines: string[] = []
  let comment = ''
  for (const line of text.trimEnd().split('\n')) {
    if (line.trimStart().startsWith('/**')) {
      comment = line.trim()
      continue
    }
    const depth = line.search(/\S/) / 4
    lines[depth] = line
    const member = MEMBER.exec(line)?.[2]
    if (member !== undefined) names[depth] = member
    if (/^\w/.test(line)) items.push({ names: [name], comment, bases: basesOf(line) })
    else if (member !== undefined && !isDescribedElsewhere(line, lines.slice(0, depth))) {
      const bases = basesOf(lines[depth - 1] ?? '')
      items.push({ names: names.slice(0, depth + 1), comment, bases })
    }
    comment = ''
  }
  return items
}

/**
 * True for a setter, which shares the comment of its getter, and for a part of a function's result.
 */
function isDescribedElsewhere(line: string, enclosing: readonly string[]): boolean {
  return /^ +set \w/.test(line) || enclosing.some((outer) => RESULT.test(outer))
}

/** The names of the types whose members the object type of this line inherits. */
function basesOf(line: string): string[] {
  if (!/^(abstract |class |interface )/.test(line)) return INTERSECTION.exec(line)?.slice(1) ?? []
  // `Partial<Omit<A, 'b'>>` keeps the comments of `A`.
  let bare = line.replaceAll('=>', '').replaceAll(/\b(?:Omit|Partial|Pick|Readonly)</g, '')
  while (/<[^<>]*>/.test(bare)) bare = bare.replaceAll(/<[^<>]*>/g, '')
  return Array.from(bare.matchAll(/(?:extends|implements|,) (\w+)/g), ([, base = '']) => base)
}
