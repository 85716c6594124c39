/**
 * Groups the error messages of failed queue items by their likely cause. The console and the
 * command `vivarium queue` both use this file.
 *
 * A *variable word* contains a digit or `@`, or is `*`. Errors are *similar* if they differ only in
 * such words. No spelling tells an id from an error code, but there are many ids and few codes. So
 * an error's *pattern* has `*` wherever similar errors have many different words, as in
 * `order * has failed with 503`.
 */
import { inSlices } from './slices.js'

const WORD = /\*|[\w@-]+(?:\.[\w@-]+)*/g
const VARIABLE = /[\d@*]/
/** More different words than this at one place are ids. */
const CODES_MAX = 10

/** An error, split into its variable words and the rest. */
export interface SplitError {
  /** The error with `*` for each of the `words`. */
  readonly shape: string
  readonly words: readonly string[]
}

/** The items whose errors have one pattern. */
export type ErrorLine = {
  /** The number of items. */
  readonly count: number
  /** The exact error. If `distinct` is above 1, `*` stands for the words that differ. */
  readonly error: string
  /**
   * The number of different errors that the line stands for. If there are several, `example` is one
   * of them.
   */
  readonly distinct: number
  readonly example: string | undefined
  /** The latest of the times that were added with these errors. */
  readonly lastAt: Date | undefined
}

export function splitError(error: string): SplitError {
  const words: string[] = []
  const shape = error.replaceAll(WORD, (word) => {
    if (!VARIABLE.test(word)) return word
    words.push(word)
    return '*'
  })
  return { shape, words }
}

/** Call `add` for all errors before the first `patternOf`. */
export class ErrorPatterns {
  /** The different words at each place, by shape. */
  readonly #places = new Map<string, Set<string>[]>()

  add({ shape, words }: SplitError): void {
    // A pattern without a letter, such as `*` for `ORA-00060`, would show nothing.
    if (words.length === 0 || !/\p{L}/u.test(shape)) return
    const places = this.#places.get(shape) ?? words.map(() => new Set<string>())
    this.#places.set(shape, places)
    for (const [at, seen] of places.entries()) if (seen.size <= CODES_MAX) seen.add(words[at]!)
  }

  patternOf({ shape, words }: SplitError): string {
    const places = this.#places.get(shape)
    const isId = (at: number): boolean => (places?.[at]?.size ?? 0) > CODES_MAX
    let at = -1
    return shape.replaceAll('*', () => (isId(++at) ? '*' : words[at]!))
  }
}

/** Counts the errors of items, and lists them by pattern. */
export class ErrorList {
  readonly #errors = new Map<string, Pick<ErrorLine, 'count' | 'lastAt'>>()
  readonly #patterns = new ErrorPatterns()

  has(error: string): boolean {
    return this.#errors.has(error)
  }

  add(error: string, at?: Date): void {
    const known = this.#errors.get(error)
    if (known === undefined) this.#patterns.add(splitError(error))
    this.#errors.set(error, { count: 1 + (known?.count ?? 0), lastAt: later(at, known?.lastAt) })
  }

  /** Resolves with one line for each pattern, the most frequent first. */
  async lines(): Promise<ErrorLine[]> {
    const lines = new Map<string, ErrorLine>()
    await inSlices(this.#errors, ([error, { count, lastAt }]) => {
      const pattern = this.#patterns.patternOf(splitError(error))
      const known = lines.get(pattern)
      lines.set(pattern, {
        count: count + (known?.count ?? 0),
        error: known === undefined ? error : pattern,
        distinct: 1 + (known?.distinct ?? 0),
        example: known && (known.example ?? known.error),
        lastAt: later(lastAt, known?.lastAt),
      })
    })
    return [...lines.values()].sort((left, right) => right.count - left.count)
  }
}

/**
 * True if `text` equals the whole error, except that it may have `*` in place of variable words.
 *
 * @param shown Formats a fixed part of the error in the way that `text` was formatted, for example
 *   by escaping it.
 */
export function fitsPattern(error: string, text: string, shown: (part: string) => string): boolean {
  const { shape, words } = splitError(error)
  const fixed = shape.split('*').map(shown)
  let at = 0
  const skip = (part: string): boolean => {
    if (!text.startsWith(part, at)) return false
    at += part.length
    return true
  }
  const fitsWord = (word: string, index: number): boolean =>
    skip(fixed[index]!) && (skip(word) || skip('*'))
  return words.every(fitsWord) && text.slice(at) === fixed.at(-1)
}

function later(left: Date | undefined, right: Date | undefined): Date | undefined {
  return left === undefined || (right !== undefined && right > left) ? right : left
}
