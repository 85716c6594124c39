/** The data of a znode: as text, as indented JSON, or byte by byte. */
import { actionButton } from './actions.js'
import { readData } from './api.js'
import { element, replace } from './elements.js'
import { indent } from './json-text.js'
import { size } from './words.js'

/** @import { Znode } from '../console/page-types.js' */
/** @import { Refresh } from './main.js' */

const ROW = 16
const NARROW = matchMedia('(max-width: 600px)')
/** Data with control characters other than white space is shown as bytes by default. */
const CONTROLS = /[^\P{Cc}\s]/u

/**
 * The format that the user chose last (Text, JSON or Bytes). It also applies to the znodes that are
 * shown next.
 */
let chosen = ''

/**
 * @param {Znode} znode
 * @param {Refresh} refresh
 */
export function dataPanel({ path, data }, refresh) {
  const forms = formsOf(data)
  const names = Object.keys(forms)
  const output = element('pre', { tabindex: '0', 'aria-label': 'Data', 'data-key': `data ${path}` })
  /** @param {string} name */
  const show = (name) => {
    output.classList.toggle('bytes', name === 'Bytes')
    replace(output, forms[name]())
  }
  const initial = names.includes(chosen) ? chosen : names[0]
  const choices = names.map((name) =>
    element(
      'label',
      {},
      element('input', {
        type: 'radio',
        name: 'form',
        checked: name === initial,
        'data-key': `form ${name}`,
        onchange: () => {
          chosen = name
          show(name)
        },
      }),
      name,
    ),
  )
  show(initial)
  const note = data.isCut ? `the first 64 KiB of ${size(data.bytes)}` : size(data.bytes)
  return [
    element(
      'div',
      { class: 'row' },
      element('h2', {}, 'Data'),
      element('span', { class: data.isCut ? 'badge warn' : 'quiet' }, note),
      names.length > 1 &&
        element('span', { class: 'choices', role: 'group', 'aria-label': 'Show as' }, choices),
    ),
    data.bytes === 0 ? element('p', { class: 'quiet' }, `${path} has no data.`) : output,
    data.isCut &&
      element(
        'p',
        { class: 'buttons' },
        actionButton('Save all of it', path, () => save(path), refresh),
      ),
  ]
}

/**
 * Downloads the complete data of the znode as a file.
 *
 * @param {string} path
 */
async function save(path) {
  const href = URL.createObjectURL(new Blob([await readData(path)]))
  element('a', { href, download: path.slice(path.lastIndexOf('/') + 1) }).click()
  URL.revokeObjectURL(href)
}

/**
 * Returns a render function for each format that fits the data. The first format is the default.
 *
 * @param {Znode['data']} data
 * @returns {Record<string, () => string>}
 */
function formsOf({ text, base64 = '', bytes }) {
  if (bytes === 0) return { Text: () => '' }
  const Bytes = () =>
    hexadecimal(text === undefined ? decode(base64) : new TextEncoder().encode(text))
  if (text === undefined) return { Bytes }
  const Text = () => text
  if (CONTROLS.test(text)) return { Bytes, Text }
  const indented = indent(text)
  return indented === undefined ? { Text, Bytes } : { JSON: () => indented, Text, Bytes }
}

/** @param {string} base64 */
function decode(base64) {
  return Uint8Array.from(atob(base64), (unit) => unit.charCodeAt(0))
}

/** @param {Uint8Array} bytes */
function hexadecimal(bytes) {
  const row = NARROW.matches ? ROW / 2 : ROW
  const lines = []
  for (let start = 0; start < bytes.length; start += row) {
    const part = [...bytes.subarray(start, start + row)]
    const hex = part.map((byte) => byte.toString(16).padStart(2, '0')).join(' ')
    const text = part.map((byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '·'))
    const offset = start.toString(16).padStart(4, '0')
    lines.push(`${offset}  ${hex.padEnd(3 * row)} ${text.join('')}`)
  }
  return lines.join('\n')
}
