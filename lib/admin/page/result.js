/** The line at the bottom of the window that tells how the last action has ended. */
import { part, replace } from './elements.js'

/** @import { Child } from './elements.js' */

const RESULT_MS = 10_000

/** @type {ReturnType<typeof setTimeout> | undefined} */
let timer

/**
 * Shows the result of an action for `RESULT_MS`. Without arguments, clears the line.
 *
 * @param {...Child} text
 */
export function showResult(...text) {
  showFailure(text)
  part('#result').classList.remove('bad')
  timer = setTimeout(() => replace(part('#result')), RESULT_MS)
}

/**
 * A failure stays until the next action, or until another view is opened.
 *
 * @param {...Child} text
 */
export function showFailure(...text) {
  clearTimeout(timer)
  part('#result').classList.add('bad')
  replace(part('#result'), text)
}
