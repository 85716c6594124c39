/**
 * Groups the error messages of failed queue items by their likely cause: messages that differ only
 * in numbers, ids and mail addresses belong together. The console and the command `vivarium queue`
 * both use this file.
 *
 * A *variable word* is a word that contains a digit or `@`, or is `*`. A *pattern* is a whole
 * message with `*` in place of variable words, such as `order * not found`. A word's *position* is
 * its index among the variable words of its message.
 */

const WORD = /\*|[\w@-]+(?:\.[\w@-]+)*/g
const VARIABLE = /[\d@*]/
/** An HTTP or SMTP status code. */
const STATUS = /^[3-5]\d\d$/
const CODE = /^[\w.-]{1,10}$/
const BEFORE_CODE = /(?:code|status|errno|error)["':= ]{1,4}$/i
const BEFORE_CODE_LENGTH = 10
/**
 * If similar errors have more different codes than this at one position, the words are ids that
 * happen to look like codes.
 */
const CODES_MAX = 50
/**
 * `errorLinesOf` lists similar errors separately if they have at most this many different words at
 * a position.
 */
const LISTED_WORDS_MAX = 20

/**
 * Matches a status code with the text that marks it as one, as in `HTTP 503` or `404 Not Found`, in
 * the capture group. Any other word is matched whole, so that no status is found inside it.
 */
const STATUS_OR_WORD =
  /((?:^|(?:HTTP|[Ss]tatus|[Cc]ode|answer(?:s|ed)|return(?:s|ed)|with|got):? |: )[3-5]\d\d\b|[3-5]\d\d(?= [A-Z]))|[\w@-]+(?:\.[\w@-]+)*/g
/** The start of an error names its cause, so only this much is searched for a status. */
const SEARCHED_LENGTH = 400

/**
 * A text, split at its variable words. `fixed` has the parts before, between and after the `words`;
 * a part may be empty.
 */
interface Parts {
  readonly fixed: readonly string[]
  readonly words: readonly string[]
}

/** One line of the list of errors that an operator sees before deleting items. */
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
}

/**
 * Returns the error with `*` for each variable word, except for words that look like a status code
 * or an error code.
 */
export function patternOf(error: string): string {
  const parts = partsOf(error)
  return textOf(parts, (word, at) => {
    const before = parts.fixed[at]!.slice(-BEFORE_CODE_LENGTH)
    return STATUS.test(word) || (CODE.test(word) && BEFORE_CODE.test(before))
  })
}

/** Returns the numbers that the text around them marks as status codes, unlike `order 404`. */
export function statusesOf(error: string): string[] {
  const matches = [...error.slice(0, SEARCHED_LENGTH).matchAll(STATUS_OR_WORD)]
  return matches.flatMap(([, status]) => status?.slice(-3) ?? [])
}

/**
 * Finds the positions at which similar texts have many different words. Call `add` for all texts
 * before the first `merged`.
 */
class WordPositions {
  readonly #wordsMax: number
  /**
   * The words seen at each position, keyed by the text without its variable words. Status codes are
   * counted separately, so that many other words at a position cannot hide a status code.
   */
  readonly #positions = new Map<string, (readonly [others: Set<string>, statuses: Set<string>])[]>()

  constructor(wordsMax: number) {
    this.#wordsMax = wordsMax
  }

  add(text: string): void {
    const { fixed, words } = partsOf(text)
    if (words.length === 0) return
    const shape = fixed.join('*')
    const positions =
      this.#positions.get(shape) ?? words.map(() => [new Set<string>(), new Set<string>()] as const)
    this.#positions.set(shape, positions)
    for (const [at, word] of words.entries()) {
      const seen = positions[at]![STATUS.test(word) ? 1 : 0]
      if (seen.size <= this.#wordsMax) seen.add(word)
    }
  }

  /**
   * Returns the text with `*` at the positions that have too many different words. A status that
   * `statusesOf` finds is always kept.
   */
  merged(text: string): string {
    const parts = partsOf(text)
    const positions = this.#positions.get(parts.fixed.join('*'))
    return textOf(parts, (word, at) => {
      const isStatus = STATUS.test(word)
      if ((positions?.[at]?.[isStatus ? 1 : 0].size ?? 0) <= this.#wordsMax) return true
      if (!isStatus) return false
      const before = (at > 0 ? '*' : '') + parts.fixed[at]!.slice(-BEFORE_CODE_LENGTH)
      return statusesOf(before + word + parts.fixed[at + 1]!.slice(0, 2)).includes(word)
    })
  }
}

/**
 * Turns the results of `patternOf` into the patterns of error groups. `patternOf` keeps the number
 * in `order 404`, because it looks like a status code. If many such numbers occur at that position,
 * `merged` gives `order *`, as for all other orders.
 */
export class GroupPatterns extends WordPositions {
  constructor() {
    super(CODES_MAX)
  }
}

/**
 * Lists all errors for an operator who is about to delete their items, the most frequent first. A
 * line stands for several errors only if they differ in nothing but ids, so one rare code among
 * thousands of errors has its own line.
 *
 * @param counts The number of items with each error.
 * @param each Visits all entries. The console passes a function that lets the event loop run.
 */
export async function errorLinesOf(
  counts: ReadonlyMap<string, number>,
  each: <T>(items: Iterable<T>, visit: (item: T) => void) => Promise<void> | void = visitAll,
): Promise<ErrorLine[]> {
  const groups = new GroupPatterns()
  const entries: { error: string; count: number; pattern: string }[] = []
  await each(counts, ([error, count]) => {
    const pattern = patternOf(error)
    groups.add(pattern)
    entries.push({ error, count, pattern })
  })
  const positionsByGroup = new Map<string, WordPositions>()
  await each(entries, (entry) => {
    entry.pattern = groups.merged(entry.pattern)
    const positions = positionsByGroup.get(entry.pattern) ?? new WordPositions(LISTED_WORDS_MAX)
    positionsByGroup.set(entry.pattern, positions)
    positions.add(entry.error)
  })
  const lines = new Map<string, ErrorLine>()
  await each(entries, ({ error, count, pattern }) => {
    const merged = positionsByGroup.get(pattern)!.merged(error)
    // A line without a word, such as `*` for `ORA-00060`, would show nothing.
    const text = /\p{L}/u.test(merged) ? merged : error
    const known = lines.get(text)
    lines.set(text, {
      count: count + (known?.count ?? 0),
      error: known === undefined ? error : text,
      distinct: 1 + (known?.distinct ?? 0),
      example: known && (known.example ?? known.error),
    })
  })
  return [...lines.values()].sort((left, right) => right.count - left.count)
}

/**
 * True if `text` equals the whole error, except that it may have `*` in place of variable words.
 *
 * @param group The pattern of the error's group. A `*` does not match a word that this pattern
 *   keeps. If `undefined`, a `*` matches any variable word.
 * @param shown Formats a fixed part of the error in the way that `text` was formatted, for example
 *   by escaping it.
 */
export function fitsPattern(
  error: string,
  text: string,
  group: string | undefined,
  shown: (part: string) => string,
): boolean {
  const { fixed, words } = partsOf(error)
  const kept = group === undefined ? undefined : partsOf(group).words
  let at = 0
  const skip = (part: string): boolean => {
    if (!text.startsWith(part, at)) return false
    at += part.length
    return true
  }
  const fitsWord = (word: string, index: number): boolean =>
    skip(shown(fixed[index]!)) && (skip(word) || ((kept?.[index] ?? '*') === '*' && skip('*')))
  return words.every(fitsWord) && text.slice(at) === shown(fixed.at(-1)!)
}

function visitAll<T>(items: Iterable<T>, visit: (item: T) => void): void {
  for (const item of items) visit(item)
}

function partsOf(text: string): Parts {
  const fixed: string[] = []
  const words: string[] = []
  let end = 0
  for (const { 0: word, index } of text.matchAll(WORD)) {
    if (!VARIABLE.test(word)) continue
    fixed.push(text.slice(end, index))
    words.push(word)
    end = index + word.length
  }
  fixed.push(text.slice(end))
  return { fixed, words }
}

function textOf({ fixed, words }: Parts, isKept: (word: string, at: number) => boolean): string {
  const rest = words.map((word, at) => (isKept(word, at) ? word : '*') + fixed[at + 1]!)
  return [fixed[0], ...rest].join('')
}
