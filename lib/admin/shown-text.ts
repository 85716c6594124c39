/**
 * Lets an operator paste a name, id or key exactly as the console or the `vivarium` command
 * displays it. Both escape or quote some texts, so a pasted text is ambiguous. This file lists the
 * stored texts that it may stand for, the *candidates*.
 */
import { escaped } from '../core/base/brief.js'
import { ignore } from '../app/api/ignored-errors.js'

/**
 * Reverses the escape sequences that the `vivarium` command prints in tables. Other backslashes are
 * kept.
 */
export function unescaped(text: string): string {
  return text.replaceAll(/\\n|\\u([\da-f]{4})/g, (escape, digits?: string) => {
    const character = digits === undefined ? '\n' : String.fromCharCode(Number.parseInt(digits, 16))
    return escaped(character) === escape ? character : escape
  })
}

/**
 * Matches the texts that the console shows in JSON quotes (page/queue-items.js): empty, with outer
 * white space, or with control characters.
 */
const QUOTED = /^$|^\s|\s$|\p{Cc}/u

/**
 * Returns the candidates for a pasted text: the text itself, and then the other texts that would be
 * displayed like it.
 */
export function candidatesOf(text: string): string[] {
  return [...new Set([text, unescaped(text), unquoted(text)])]
}

/** Like `candidatesOf`, for a field of the console. White space around the text may be a slip. */
export function typedCandidatesOf(text: string): string[] {
  return [...new Set([...candidatesOf(text), ...candidatesOf(text.trim() || text)])]
}

/** Returns a predicate for the names that a filter of the console selects, in any letter case. */
export function nameMatcher(text: string): (name: string | undefined) => boolean {
  const names = new Set(typedCandidatesOf(text).map((name) => name.toLowerCase()))
  return (name) => name !== undefined && names.has(name.toLowerCase())
}

/**
 * Returns the first candidate for a pasted name, id or key that passes `exists`, or the text itself
 * if none does.
 */
export async function storedTextOf(
  text: string,
  exists: (candidate: string) => Promise<boolean> | boolean,
): Promise<string> {
  const candidates = candidatesOf(text)
  if (candidates.length > 1)
    for (const candidate of candidates) if (await exists(candidate)) return candidate
  return text
}

function unquoted(text: string): string {
  if (!text.startsWith('"')) return text
  try {
    const inner = JSON.parse(text) as string
    return QUOTED.test(inner) ? inner : text
  } catch (error) {
    ignore(error, 'parse a quoted text', 'SyntaxError')
    return text
  }
}
