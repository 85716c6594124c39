/** Groups the errors of items. Errors that differ only in numbers and ids are one group. */
import { patternOf } from '../../recipes/queue/managing/error-pattern.js'
import { excerpt } from './records.js'

const LINE_LENGTH = 200

export type ErrorGroup = {
  readonly count: number
  readonly lastAt: Date | undefined
  /** `*` stands for the words that may differ. */
  readonly error: string
}

export class ErrorGroups {
  readonly #groups = new Map<string, ErrorGroup>()

  add(error: string, lastAt: Date | undefined): void {
    const [line, pattern] = formsOf(error)
    const { count, error: shown } = this.#groups.get(pattern) ?? { count: 0, error: line }
    this.#groups.set(pattern, { count: count + 1, lastAt, error: shown === line ? line : pattern })
  }

  largestFirst(): ErrorGroup[] {
    return [...this.#groups.values()].sort((left, right) => right.count - left.count)
  }
}

/** True if the error contains the text, as it is stored or as its group shows it. */
export function hasText(error: string, text: string): boolean {
  // `404` must not choose `HTTP 503 for order 404`.
  const statuses = /^[3-5]\d\d$/.test(text) ? patternOf(error).match(/\d+/g) : null
  if (statuses !== null) return statuses.includes(text)
  return contains(error, text) || formsOf(error).some((form) => contains(form, text))
}

/** A number counts only as a whole word. Otherwise `503` would also choose the error of `order-15030`. */
function contains(whole: string, text: string): boolean {
  for (let at = whole.indexOf(text); at >= 0; at = whole.indexOf(text, at + 1)) {
    const before = /^\d/.test(text) ? whole.charAt(at - 1) : ''
    const after = /\d$/.test(text) ? whole.charAt(at + text.length) : ''
    if (!/[\w@-]/.test(before + after)) return true
  }
  return false
}

function formsOf(error: string): [line: string, pattern: string] {
  return [excerpt(error, LINE_LENGTH), excerpt(patternOf(error), LINE_LENGTH)]
}
