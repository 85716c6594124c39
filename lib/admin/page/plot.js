/** Plots of the last minutes, as SVG. */
import { drawing, element } from './elements.js'
import { rate } from './words.js'

const WIDTH = 300
const HEIGHT = 60

/**
 * @param {string} label
 * @param {readonly (number | undefined)[]} values Oldest first; `undefined` leaves a gap.
 * @param {number} span The number of values that fill the width. A plot with fewer values is
 *   aligned to the right.
 */
export function sparkline(label, values, span) {
  const known = values.filter((value) => value !== undefined)
  const max = Math.max(1, ...known)
  /** @param {number} index */
  const x = (index) => ((span - values.length + index) / Math.max(1, span - 1)) * WIDTH
  /** @param {number} value */
  const y = (value) => HEIGHT - 2 - (value / max) * (HEIGHT - 6)
  const lines = runs(values).map((run) => {
    const points = run.map(({ index, value }) => `${x(index).toFixed(1)},${y(value).toFixed(1)}`)
    const [from, to] = [x(run[0].index), x(run[run.length - 1].index)].map((at) => at.toFixed(1))
    return [
      drawing('polygon', { points: `${from},${HEIGHT} ${points.join(' ')} ${to},${HEIGHT}` }),
      drawing('polyline', { points: points.join(' ') }),
    ]
  })
  const summary = known.length === 0 ? 'unknown' : `now ${rate(known.at(-1))}, at most ${rate(max)}`
  return drawing(
    'svg',
    {
      class: 'plot',
      viewBox: `0 0 ${WIDTH} ${HEIGHT}`,
      preserveAspectRatio: 'none',
      role: 'img',
      'aria-label': `${label}: ${summary}`,
    },
    lines,
  )
}

/**
 * Shows the latest value as a number, with a plot of all values beside it.
 *
 * @param {string} label
 * @param {readonly (number | undefined)[]} values
 * @param {number} span
 */
export function measured(label, values, span, now = values.at(-1)) {
  return element(
    'div',
    { class: 'measured' },
    element('span', { class: 'number' }, rate(now)),
    now === undefined ? undefined : sparkline(label, values, span),
  )
}

/**
 * Splits the values at each `undefined` into runs of consecutive values.
 *
 * @param {readonly (number | undefined)[]} values
 */
function runs(values) {
  const found = []
  let run
  for (const [index, value] of values.entries()) {
    if (value === undefined) run = undefined
    else if (run === undefined) found.push((run = [{ index, value }]))
    else run.push({ index, value })
  }
  return found
}
