/**
 * Matches an operator's search text against paths and data. The stored form often differs from what
 * the operator types: names are percent-encoded or hashed, and texts in data are escaped as JSON.
 */
import { shortName } from '../../app/api/short-name.js'
import { typedCandidatesOf } from '../shown-text.js'

const NAME_ESCAPE = /%(?:u([\dA-F]{4})|([\dA-F]{2}))/g
/**
 * An input field turns a pasted line break into a space. So a space between words matches any white
 * space, even if escaped as JSON.
 */
const WHITE_SPACE = String.raw`(?:\s|\\{1,2}[nrt])`
/** The Data panel indents JSON, so white space beside these characters may not be stored. */
const PUNCTUATION = /^[[\]{}:,]$/
const TOKEN = /^\s+|\s+$|[[\]{}:,]|[^\s[\]{}:,]+/g
const NOT_ASCII = /[^\0-\x7f]/g
/** The escapes of a longer text would make the RegExp slow to compile, and then too large. */
const ESCAPED_LENGTH_MAX = 300
/** Only this many tokens of a text are compared, because V8 takes seconds to compile thousands. */
const TOKENS_MAX = 300

/**
 * Returns a predicate that accepts a path or a name if it contains the text, before or after
 * decoding and in any letter case, or contains the text's hash.
 */
export function pathMatcher(text: string): (path: string) => boolean {
  if (text.trim() === '') return () => true
  const folded = (one: string): string => one.toLowerCase()
  const parts = partsOf(text).map(folded)
  const hashes = typedCandidatesOf(text).map((candidate) => shortName(candidate, 0))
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
  const forms: ((token: string) => string)[] = [
    literal,
    (token) => literal(inJson(token)),
    (token) => literal(inJson(inJson(token))),
  ]
  if (text.length <= ESCAPED_LENGTH_MAX)
    forms.push(
      ...forms.map((form) => (token: string) => form(token).replaceAll(NOT_ASCII, escapeOf)),
    )
  const sources = partsOf(text).flatMap((part) => forms.map((form) => sourceOf(part, form)))
  return new RegExp([...new Set(sources)].join('|'), 'i')
}

function sourceOf(text: string, form: (token: string) => string): string {
  let source = ''
  let [last, end] = ['', 0]
  for (const { 0: token, index } of [...text.matchAll(TOKEN)].slice(0, TOKENS_MAX)) {
    const least = PUNCTUATION.test(last) || PUNCTUATION.test(token) ? 0 : 1
    source += (index > end ? `${WHITE_SPACE}{${least},1000}` : '') + form(token)
    ;[last, end] = [token, index + token.length]
  }
  return source
}

/** Matches the escape that Python's JSON, for example, stores for a character, in either case. */
function escapeOf(character: string): string {
  const cases = new Set([character, character.toLowerCase(), character.toUpperCase()])
  const codes = [...cases]
    .filter((one) => one.length === 1)
    .map((one) => one.charCodeAt(0).toString(16).padStart(4, '0'))
  return String.raw`\\{1,2}u(?:${codes.join('|')})`
}

/**
 * Returns the texts to search for: each candidate (../shown-text.ts), also without the `…` with
 * which a table truncates a long text.
 */
function partsOf(text: string): string[] {
  const candidates = typedCandidatesOf(text)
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
