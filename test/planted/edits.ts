/** Applies the edits of a bug to the text of the compiled library. */
import { readFileSync } from 'node:fs'
import type { Bug } from './bug.js'

export const LIBRARY: URL = new URL('../../lib/', import.meta.url)

/**
 * Returns the new text of each file that the bug changes.
 *
 * @throws If a text to replace does not occur exactly once.
 */
export function editedFiles({ edits }: Bug): Map<string, string> {
  const texts = new Map<string, string>()
  for (const [file, from, to] of edits) {
    const text = texts.get(file) ?? readFileSync(new URL(file, LIBRARY), 'utf8')
    const parts = text.split(patternOf(from))
    if (parts.length !== 2) throw new Error(`found ${parts.length - 1} times in ${file}: ${from}`)
    texts.set(file, parts.join(to))
  }
  return texts
}

function patternOf(text: string): RegExp {
  const escaped = text.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&')
  return new RegExp(escaped.replaceAll(/\s+/g, '\\s+'))
}
