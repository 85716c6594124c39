/** Formats numbers and times for display. */
import { element } from './elements.js'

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

export function setServerTime(at) {
  // `at` is the time of the replica's last report, so it lags a little. Only a large difference counts as clock skew.
  const difference = at - Date.now()
  aheadMs = Math.abs(difference) > 5 * SECOND_MS ? difference : 0
}

export function count(value) {
  return value === undefined ? '–' : whole.format(value)
}

export function rate(value) {
  return value === undefined ? '–' : short.format(value)
}

export function plural(value, one, many = `${one}s`) {
  return `${count(value)} ${value === 1 ? one : many}`
}

export function size(bytes) {
  let value = bytes
  let unit = 0
  while (value >= 1024 && unit < UNITS.length - 1) {
    value /= 1024
    unit += 1
  }
  return `${short.format(value)} ${unit === 0 && bytes === 1 ? 'byte' : UNITS[unit]}`
}

export function duration(ms) {
  for (const [unit, length] of STEPS) {
    if (ms < length) continue
    const value = Math.floor(ms / length)
    return `${whole.format(value)} ${unit}${unit === 'day' && value !== 1 ? 's' : ''}`
  }
  return '0 s'
}

/** Returns an element that shows the time elapsed since `at`. The timer below keeps it up to date. */
export function since(at) {
  const date = new Date(at)
  const properties = { datetime: date.toISOString(), title: date.toLocaleString(), 'data-at': at }
  return element('time', properties, duration(Date.now() + aheadMs - at))
}

setInterval(() => {
  for (const time of document.querySelectorAll('time[data-at]')) {
    const text = duration(Date.now() + aheadMs - Number(time.dataset.at))
    if (time.textContent !== text) time.textContent = text
  }
}, SECOND_MS)
