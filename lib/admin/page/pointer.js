/**
 * Makes a click hit what the operator has aimed at. A refresh leaves the link or button under the
 * pointer in its place, and a double click counts once.
 */
import { keyOf, part, partsOf } from './elements.js'

const TARGETS = '#content :is(a, button, summary)'
/** A button that has taken the place of another ignores clicks for a person's reaction time. */
const REACTION_MS = 500

/** @type {PointerEvent | undefined} */
let pointer
let newcomer = { key: '', at: -Infinity }

function target() {
  const found = pointer && document.elementFromPoint(pointer.clientX, pointer.clientY)
  return /** @type {HTMLElement | undefined} */ (found?.closest(TARGETS) ?? undefined)
}

/**
 * Changes the page, and then scrolls it so that the target under the pointer has not moved.
 *
 * @param {() => void} change
 */
export function keepUnderPointer(change) {
  const before = target()
  const [key, top] = [before && keyOf(before), before?.getBoundingClientRect().top ?? 0]
  change()
  const [{ style }, body] = [part('main'), document.body.style]
  style.marginTop = body.minHeight = ''
  const same = partsOf(document, TARGETS).find((one) => keyOf(one) === key)
  const shift = same === undefined ? 0 : same.getBoundingClientRect().top - top
  if (Math.abs(shift) >= 1) {
    // The page needs space to be scrolled beyond its ends.
    const wanted = scrollY + shift
    style.marginTop = `${Math.max(-wanted, 0)}px`
    body.minHeight = `${wanted + innerHeight}px`
    scrollTo(scrollX, wanted)
  }
  const after = target()
  // Pause and Resume have the same key.
  if (before && after && (keyOf(after) !== key || after.textContent !== before.textContent))
    newcomer = { key: keyOf(after), at: performance.now() }
}

/** Call this when another view opens. */
export function forgetPointer() {
  pointer = undefined
}

for (const type of ['pointermove', 'pointerdown'])
  addEventListener(type, (event) => (pointer = /** @type {PointerEvent} */ (event)))

addEventListener(
  'click',
  (event) => {
    const button = /** @type {Element} */ (event.target).closest('button')
    // `detail` counts the clicks in a row, and is 0 for a key.
    if (button === null || event.detail === 0) return
    const isNew = keyOf(button) === newcomer.key && performance.now() - newcomer.at < REACTION_MS
    if (event.detail === 1 && !isNew) return
    event.preventDefault()
    event.stopPropagation()
  },
  { capture: true },
)
