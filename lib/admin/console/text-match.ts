/**
 * Matches an operator's search text against paths and data. The stored form often differs from what
 * the operator types: names are percent-encoded or hashed, and texts in data are escaped as JSON.
 */
import { shortName } from '../../app/api/short-name.js'
import { candidatesOf } from '../shown-text.js'

const NAME_ESCAPE = /%(?:u([\dA-F]{4})|([\dA-F]{2}))/g
/**
 * An input field turns a pasted line break into a space. So a space between words matches any white
 * space, even if escaped as JSON.
 */
const WHITE_SPACE = String.raw`(?:\s|\\{1,2}[nrt]){1,1000}`

/**
 * Returns a predicate that accepts a path or a name if it contains the text, before or after
 * decoding, or contains the text's hash.
 */
export function pathMatcher(text: string, letterCase: 'exact' | 'any'): (path: string) => boolean {
  if (text === '') return () => true
  const folded = (one: string): string => (letterCase === 'any' ? one.toLowerCase() : one)
  const parts = partsOf(text).map(folded)
  const hashes = candidatesOf(text).map((candidate) => shortName(candidate, 0))
  const has = (path: string): boolean => parts.some((part) => path.includes(part))
  return (path) => {
    if (has(folded(path))) return true
    if (!path.includes('%')) return false
    return has(folded(decoded(path))) || hashes.some((hash) => path.includes(hash))
  }
}

/**
 * Returns a case-insensitive RegExp that finds the text as it is, JSON-escaped, or escaped twice: a
 * store's values are JSON within JSON.
 */
export function dataPattern(text: string): RegExp {
  const forms = partsOf(text).flatMap((part) => {
    const words = part.split(/(?<=\S)\s+(?=\S)/)
    return [words, words.map(inJson), words.map((word) => inJson(inJson(word)))]
  })
  const sources = forms.map((words) => words.map(literal).join(WHITE_SPACE))
  return new RegExp([...new Set(sources)].join('|'), 'i')
}

/**
 * Returns the texts to search for: each candidate (../shown-text.ts), also without the `…` with
 * which a table truncates a long text.
 */
function partsOf(text: string): string[] {
  const candidates = candidatesOf(text)
  const starts = candidates.map((candidate) => candidate.replace(/…$/, ''))
  return [...new Set([...candidates, ...starts])].filter((part) => part !== '')
}

function decoded(path: string): string {
  return path.replaceAll(NAME_ESCAPE, (_, long?: string, short?: string) =>
    String.fromCharCode(Number.parseInt(long ?? short ?? '', 16)),
  )
}

function inJson(text: string): string {
  return JSON.stringify(text).slice(1, -1)
}

function literal(text: string): string {
  return text.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&')
}
