/** Finds a text in paths and data, although names are stored with escapes or as a hash, and other texts as JSON. */
import { shortName } from '../../app/api/short-name.js'
import { readingsOf } from '../shown-text.js'

const NAME_ESCAPE = /%(?:u([\dA-F]{4})|([\dA-F]{2}))/g
/** An input field turns a pasted line break into a blank. So blanks between words match any white space, also in JSON. */
const BLANKS = String.raw`(?:\s|\\{1,2}[nrt]){1,1000}`

/** Returns a test for a path or a name. It passes if the text is a part of it, as it is stored or as it was given. */
export function pathMatcher(text: string, letterCase: 'exact' | 'any'): (path: string) => boolean {
  if (text === '') return () => true
  const folded = (one: string): string => (letterCase === 'any' ? one.toLowerCase() : one)
  const parts = partsOf(text).map(folded)
  const hashes = readingsOf(text).map((reading) => shortName(reading, 0))
  const has = (path: string): boolean => parts.some((part) => path.includes(part))
  return (path) => {
    if (has(folded(path))) return true
    if (!path.includes('%')) return false
    return has(folded(decoded(path))) || hashes.some((hash) => path.includes(hash))
  }
}

/** Returns an expression that finds the text in data, in any letter case. A store's values are JSON within JSON. */
export function dataPattern(text: string): RegExp {
  const forms = partsOf(text).flatMap((part) => {
    const words = part.split(/(?<=\S)\s+(?=\S)/)
    return [words, words.map(inJson), words.map((word) => inJson(inJson(word)))]
  })
  const sources = forms.map((words) => words.map(literal).join(BLANKS))
  return new RegExp([...new Set(sources)].join('|'), 'i')
}

/** A table ends a long text with `…`. */
function partsOf(text: string): string[] {
  const readings = readingsOf(text)
  const starts = readings.map((reading) => reading.replace(/…$/, ''))
  return [...new Set([...readings, ...starts])].filter((part) => part !== '')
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
