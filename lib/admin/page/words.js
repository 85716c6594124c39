/** Formats numbers and times for display. */
import { element, partsOf } from './elements.js'

/** @type {[unit: string, ms: number][]} */
const STEPS = [
  ['day', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1000],
]
const UNITS = ['bytes', 'KiB', 'MiB', 'GiB']
const SECOND_MS = 1000

const whole = new Intl.NumberFormat('en')
const short = new Intl.NumberFormat('en', { maximumFractionDigits: 1 })

/** The server's clock minus this browser's clock. */
let aheadMs = 0

/** @param {number} at */
export function setServerTime(at) {
  // `at` is the time of the replica's last report, so it lags a little. Only a large difference
  // counts as clock skew.
  const difference = at - Date.now()
  aheadMs = Math.abs(difference) > 5 * SECOND_MS ? difference : 0
}

/** @param {number | undefined} value */
export function count(value) {
  return value === undefined ? '–' : whole.format(value)
}

/** @param {number | undefined} value */
export function rate(value) {
  return value === undefined ? '–' : short.format(value)
}

/**
 * @param {number | undefined} value
 * @param {string} one
 */
export function plural(value, one, many = `${one}s`) {
  return `${count(value)} ${value === 1 ? one : many}`
}

/** @param {number} bytes */
export function size(bytes) {
  let value = bytes
  let unit = 0
  while (value >= 1024 && unit < UNITS.length - 1) {
    value /= 1024
    unit += 1
  }
  return `${short.format(value)} ${unit === 0 && bytes === 1 ? 'byte' : UNITS[unit]}`
}

/** @param {number} ms */
export function duration(ms) {
  for (const [unit, length] of STEPS) {
    if (ms < length) continue
    const value = Math.floor(ms / length)
    return `${whole.format(value)} ${unit}${unit === 'day' && value !== 1 ? 's' : ''}`
  }
  return '0 s'
}

/**
 * Like `duration`, in the largest unit that needs no rounding.
 *
 * @param {number} ms
 */
export function exactDuration(ms) {
  const [unit, length] = STEPS.find((step) => ms % step[1] === 0) ?? ['ms', 1]
  return unit === 'day' ? plural(ms / length, unit) : `${count(ms / length)} ${unit}`
}

/**
 * Returns an element that shows the time elapsed since `at`. The timer below keeps it up to date.
 *
 * @param {number} at
 */
export function since(at) {
  return timeElement(at, 'since')
}

/**
 * Like `since`, with the words "in 5 min" or "5 min ago".
 *
 * @param {number} at
 */
export function when(at) {
  return timeElement(at, 'when')
}

/** @param {number} at */
export function isPast(at, byMs = 0) {
  return Date.now() + aheadMs > at + byMs
}

/**
 * Like `when`, after the local date and time of a time zone.
 *
 * @param {number} at
 * @param {string} timeZone
 */
export function inZone(at, timeZone) {
  return [clockTime(at, timeZone), ' ', element('span', { class: 'quiet' }, '(', when(at), ')')]
}

/**
 * @param {number} at
 * @param {string} timeZone
 */
function clockTime(at, timeZone) {
  /** @type {Intl.DateTimeFormatOptions} */
  const format = { dateStyle: 'medium', timeStyle: 'medium', hourCycle: 'h23' }
  try {
    return new Date(at).toLocaleString('en', { ...format, timeZone })
  } catch {
    // This browser does not know the zone.
    return new Date(at).toISOString()
  }
}

/**
 * @param {number} at
 * @param {'since' | 'when'} form
 */
function timeElement(at, form) {
  const date = new Date(at)
  const properties = { datetime: date.toJSON(), title: date.toLocaleString() }
  return element('time', { ...properties, 'data-at': at, 'data-form': form }, timeText(at, form))
}

/**
 * @param {number} at
 * @param {string | undefined} form
 */
function timeText(at, form) {
  const elapsedMs = Date.now() + aheadMs - at
  if (form === 'since') return duration(elapsedMs)
  return elapsedMs < 0 ? `in ${duration(-elapsedMs)}` : `${duration(elapsedMs)} ago`
}

setInterval(() => {
  for (const time of partsOf(document, 'time[data-at]')) {
    const text = timeText(Number(time.dataset.at), time.dataset.form)
    if (time.textContent !== text) time.textContent = text
  }
}, SECOND_MS)
